//go:build linux

package filestore

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
)

// resourceJournalSpecBytes bounds the copy of a spec that a journal line has.
const resourceJournalSpecBytes = 64 << 10

// index knows what each file holds, which file each resource comes from, and who has which name and
// topic id. It keeps the catalog and the journal in step with that. Owner: Store.writeMu.
type index struct {
	*environment
	catalog *catalog
	journal *journal

	// files are by path.
	files map[string]*resourceFile
	// waiting has the files with manifests that are not loaded, by path.
	waiting map[string]*waitingFile
	// places has the same keys as the catalog.
	places map[resourceKey]*placement
	// ids says who holds a topic id in its status.
	ids map[meta.UUID]resourceKey
	// retired holds ids of topics that have gone; the journal has them, too.
	retired map[meta.UUID]departure
	// claims counts the resources that claim a name (claimOf), those of the batch under
	// way included.
	claims map[string]int
	// holding: the directory is gone, nothing is deleted or written.
	holding bool
	// unsettled: what files hold is to be compared with the resources although no
	// file has changed.
	unsettled bool
}

// resourceFile is what the last look at a file found.
type resourceFile struct {
	hints hints // of a file that cannot be parsed

	sizeBytes, modifiedMs int64
	sum                   uint64 // fileSum
	documents             []parsedDocument
	positions             map[resourceKey]int // of documents; built by index
	broken                error               // not nil: documents are those of the last good content
	irregular             bool                // a named pipe or the like, never read
	readFailed            bool                // it is read again though size and time are the same
	readOnly              error               // why it is not written; nil: it may be
	vanished              error               // why it is held though it is gone; nil: it is there

	// goodBytes is the size of the last good content when that ended with a newline,
	// else 0.
	goodBytes int64
	identity  string // fileIdentity
	// lines are lineSums of the last good content; nil when only the journal knows it.
	lines []uint64
	// unordered: documents come from the journal, which does not know their places.
	unordered bool
	// candidate is valid content that takes resources away in a way that nobody may
	// have meant; broken says so. It comes into force when other files hold them.
	candidate      []parsedDocument
	candidateBytes int64
	candidateLines []uint64
	lossLogged     string // what of that was logged
	reported       bool   // a line said that a document of it is ignored
}

// placement says which file a resource comes from.
type placement struct {
	path         string
	missingSince time.Time // zero: it is there
	kept         error     // why it stays although its file is gone
	fromFile     bool      // it was found in a file, not created by a request
	applied      applied
	keys         *userKeys // of a user whose file is read-only
}

// applied is what the last apply of a resource compared. While all of it stays the same,
// another one would change nothing.
type applied struct {
	parsed, current meta.Object
	broken          error
}

func newIndex(e *environment, c *catalog, j *journal) *index {
	x := &index{
		environment: e, catalog: c, journal: j,
		files: map[string]*resourceFile{}, waiting: map[string]*waitingFile{}, places: map[resourceKey]*placement{},
		ids: map[meta.UUID]resourceKey{}, retired: map[meta.UUID]departure{}, claims: map[string]int{},
	}
	for _, entry := range j.retired {
		x.retire(entry.departure())
	}
	return x
}

func (x *index) writable() error {
	if x.holding || !x.journal.present() {
		return fmt.Errorf("the resources directory %s is gone or can't be read; put it back: %w", x.options.Dir, meta.ErrUnavailable)
	}
	return nil
}

func (x *index) hold(err error) {
	if !x.holding {
		x.logger.Error("the resources directory can't be read; resources stay as they are until it is back", "dir", x.options.Dir, "error", err)
	}
	x.holding = true
}

func (x *index) anyMissing() bool {
	for _, place := range x.places {
		if !place.missingSince.IsZero() && place.kept == nil {
			return true
		}
	}
	return false
}

// publish makes an object the current one. kept: its file says the same and is
// durable.
func (x *index) publish(event meta.EventType, object meta.Object, kept bool) meta.Object {
	key := keyOf(object)
	x.claimName(object, +1)
	before := x.catalog.put(event, object)
	x.claimName(before, -1)
	if topic, ok := object.(*meta.KafkaTopic); ok && !topic.Status.TopicID.IsZero() {
		x.noteNewID(before, topic)
		x.ids[topic.Status.TopicID] = key
	}
	x.remember(object, kept)
	return object
}

// unpublish removes an object.
func (x *index) unpublish(key resourceKey, how departure) {
	delete(x.places, key)
	object := x.catalog.remove(key)
	x.claimName(object, -1)
	if err := x.noteDeparture(key, object, how); err != nil {
		x.logger.Warn("the resource journal can't be written", "resource", key.String(), "error", err)
	}
}

// retire keeps the id of a deleted topic from coming back with a file that was
// saved with its status: clients would take the new topic for the old one.
func (x *index) retire(id meta.UUID, how departure) {
	if len(x.retired) >= limits.RetiredTopicIDs {
		clear(x.retired)
	}
	x.retired[id] = how
}

// flushJournal ends whatever put lines into the journal.
func (x *index) flushJournal() {
	x.forgetDeparted()
	if err := x.journal.flush(); err != nil {
		x.logger.Warn("the resource journal can't be written; the next write recreates it", "error", err)
	}
}

// remember makes the journal's entry of an object.
func (x *index) remember(object meta.Object, kept bool) {
	if object.ResourceKind() == meta.KindSecret {
		return // no copy of a password, nor a hash that is quick to try
	}
	metadata := object.Meta()
	spec, status, err := encodeSpecStatus(object)
	if err == nil {
		entry := &journalEntry{
			Kind: object.ResourceKind(), Name: metadata.Name, UID: metadata.UID,
			FirstSeen: metadata.CreationTimestamp, Generation: metadata.Generation,
			SpecHash: hashText(spec), Status: status, Labels: metadata.Labels, Annotations: metadata.Annotations,
		}
		if place := x.places[keyOf(object)]; place != nil {
			entry.Path, entry.Keys = x.journal.relative(place.path), place.keys
			if file := x.files[place.path]; file != nil {
				entry.FileBytes, entry.ReadOnly = file.goodBytes, file.readOnly != nil
			}
		}
		if len(spec) <= resourceJournalSpecBytes && !hasConfigPassword(object) {
			entry.Spec = spec
		}
		err = x.journal.put(entry, kept)
	}
	if err != nil {
		x.logger.Warn("the resource journal can't be written", "resource", keyOf(object).String(), "error", err)
	}
}

func hashText(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:12])
}

// outlineOf returns the outline of a user whose file has the ACLs that are in force, or nil.
func (x *index) outlineOf(key resourceKey) *aclOutline {
	file := x.files[x.places[key].path]
	at := file.index(key)
	if at < 0 {
		return nil
	}
	outline := file.documents[at].acls
	if outline == nil || outline.inJSON.Text != string(authorizationOf(x.catalog.current(key))) {
		return nil
	}
	return outline
}
