package backup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"strings"

	"kaas/archive/bucket"
	"kaas/kube/filestore"
	"kaas/logstore/recovery"
	"kaas/meta"
)

// An evicted segment needs nothing special to stay in the cut: it is a file that has gone although the log
// start has not passed it. This file finds the backups that lack such segments, and the topics that may have them.

const remoteStorageKey = "remote.storage.enable"

// remoteRange is the offsets of a log that are not on the volume. kaas-remote has those from listedFrom to listedTo.
type remoteRange struct{ from, to, listedFrom, listedTo int64 }

func remoteOf(plan *recovery.Plan) remoteRange {
	if !plan.Tiered {
		return remoteRange{}
	}
	return remoteRange{plan.LogStart, plan.LocalStart(), plan.Remote.LogStart, plan.Remote.EndOffset}
}

// remote is for a log that has been read. A recorded start beyond its end cannot be its own.
func (l *partitionLog) remote() remoteRange {
	r := l.head.remote
	if r.from > l.end() {
		r.from = r.listedFrom
	}
	return r
}

// errLacksRemote says that a cut does not name a partition's evicted segments.
var errLacksRemote = errors.New("only in object storage, and this backup lacks them")

// anyMayLackRemote reports whether a partition may have evicted segments that the cut does not name, which
// would look like orphans. Of a tiered partition that cannot be followed, nobody knows.
func (t *term) anyMayLackRemote() bool {
	for _, p := range t.tracked {
		e := p.entry
		if errors.Is(p.failure, errLacksRemote) || e != nil && e.StaleSinceMs != 0 && (e.Tiered || t.tiered[e.TopicID]) {
			return true
		}
	}
	return false
}

// checkHeld returns an error unless an entry, which may be nil, has the range as far as it is at or after start.
// If kaas-remote is lost, any entry with records counts, since it is what the file is rebuilt from.
func (r remoteRange) checkHeld(dir string, e *bucket.Partition, start int64) error {
	from := max(r.from, start)
	if e != nil && len(e.Segments) > 0 {
		from = max(from, e.End())
		r.to = r.listedTo
	}
	if from >= r.to {
		return nil
	}
	return fmt.Errorf("%s has the offsets %d to %d %w. The bucket of object.storage.url is the backup of a "+
		"tiered topic; for another one, back up the directories that kaas restore --copy makes of it", dir, from, r.to-1, errLacksRemote)
}

// isTiered reports whether a restore leaves the log's segments in the bucket. It must not if the topic has just
// turned tiering off: the restored broker would delete them all, also those that the volume had.
func (t *ledger) isTiered(l *partitionLog, start int64) bool {
	if enabled, set := t.tiered[l.topicID]; set {
		return enabled
	}
	return l.remote().to > max(l.remote().from, start)
}

// tieredTopics has remote.storage.enable of the topics that set it, by the file that says so.
type tieredTopics map[string]tieredFile

type tieredFile struct {
	content []byte
	enabled map[meta.UUID]bool
}

// update parses only the files that have changed and mention the key. It returns the values of all.
func (t *tieredTopics) update(files []bucket.File) map[meta.UUID]bool {
	next, enabled := tieredTopics{}, map[meta.UUID]bool{}
	for _, f := range files {
		known, ok := (*t)[f.Path]
		if !ok || !bytes.Equal(known.content, f.Content) {
			if !bytes.Contains(f.Content, []byte(remoteStorageKey)) {
				continue
			}
			known = tieredFile{f.Content, tieredIn(f)}
		}
		next[f.Path] = known
		maps.Copy(enabled, known.enabled)
	}
	*t = next
	return enabled
}

// tieredIn passes over what cannot be read. A restore then downloads a topic that has evicted nothing yet.
func tieredIn(f bucket.File) map[meta.UUID]bool {
	statuses := map[string]meta.KafkaTopicStatus{}
	switch strings.ToLower(filepath.Ext(f.Path)) {
	case ".yaml", ".yml":
		documents, _ := filestore.Inspect(string(f.Content))
		for _, d := range documents {
			if topic, ok := d.Object.(*meta.KafkaTopic); ok {
				statuses[topic.Metadata.Name] = topic.Status
			}
		}
	case "": // the resource journal, which has the status of read-only files
		for line := range bytes.Lines(f.Content) {
			var entry struct {
				Kind     meta.Kind
				Name     string
				ReadOnly bool
				Status   meta.KafkaTopicStatus
			}
			if json.Unmarshal(line, &entry) == nil && entry.Kind == meta.KindTopic {
				if delete(statuses, entry.Name); entry.ReadOnly {
					statuses[entry.Name] = entry.Status
				}
			}
		}
	}
	enabled := map[meta.UUID]bool{}
	for _, s := range statuses {
		if value, set := s.Config[remoteStorageKey]; set {
			enabled[s.TopicID] = strings.EqualFold(strings.TrimSpace(value), "true")
		}
	}
	return enabled
}
