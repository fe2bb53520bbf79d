package undo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/trash"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore/layout"
	"kaas/meta"
	"kaas/obs"
)

// choice is the topic that is taken from a cut.
type choice struct {
	name         string
	oldID, newID meta.UUID
	partitions   int32
	trashed      bool // at the cut
	// internal are the coordinators' partitions, which have the topic's offsets, transactions and share state.
	internal []*bucket.Partition
}

func errInternal(name string) error {
	return fmt.Errorf("%s belongs to all topics and cannot be restored alone; a topic brings its committed offsets with it", name)
}

// find looks for a name or an id. A name means the topic that was served, or else the last one that entered the trash.
func (c *choice) find(cut *bucket.Cut, wanted string) (found bool) {
	var removedAt time.Time
	inTrash := map[meta.UUID]bool{}
	for _, f := range cut.Files {
		var e trash.Entry
		if filepath.Dir(f.Path) != layout.TrashName || json.Unmarshal(f.Content, &e) != nil || e.Topic == nil || filepath.Base(f.Path) != e.FileName() {
			continue
		}
		if inTrash[e.ID()] = true; (e.Name() == wanted || e.ID().String() == wanted) && (!found || e.RemovedAt.After(removedAt)) {
			c.name, c.oldID, removedAt, found = e.Name(), e.ID(), e.RemovedAt, true
		}
	}
	for _, p := range cut.Partitions {
		if name, _, ok := layout.ParsePartitionDir(p.Name); ok && !inTrash[p.TopicID] && !p.TopicID.IsZero() && (name == wanted || p.TopicID.String() == wanted) {
			c.name, c.oldID = name, p.TopicID
			return true
		}
	}
	for _, p := range cut.Partitions { // the backup has kept it when a newer topic took its name
		if stem, stray := layout.ParseStrayDir(p.Name); stray && !found && p.TopicID.String() == wanted {
			c.name, _, _ = layout.ParsePartitionDir(stem)
			c.oldID = p.TopicID
			return true
		}
	}
	c.trashed = found
	return found
}

// choose returns the part of a cut that the topic needs, with the topic's new id.
func (c *choice) choose(cut *bucket.Cut, wanted string) (*bucket.Cut, error) {
	if !c.find(cut, wanted) {
		return nil, fmt.Errorf("the backup of %s has no topic %.300q; with a bucket, choose a time at which it existed with --at, and see --list for the times", backup.FormatTime(cut.Time), wanted)
	} else if err := meta.ValidateTopicName(c.name); err != nil {
		return nil, err
	} else if meta.IsInternalTopicName(c.name) {
		return nil, errInternal(c.name)
	}
	part := *cut
	part.Partitions = nil
	seen := map[int32]string{}
	for _, p := range cut.Partitions {
		if name, _, ok := layout.ParsePartitionDir(p.Name); ok && meta.IsInternalTopicName(name) {
			c.internal = append(c.internal, p)
		} else if p.TopicID == c.oldID {
			if other := seen[p.Index]; other != "" || p.Index >= limits.MaxPartitionsPerBroker {
				return nil, fmt.Errorf("%s cannot be partition %d of topic %s, or is not the only one; restore everything elsewhere with --copy", p.Name, p.Index, c.name)
			}
			renamed := *p
			renamed.Name, renamed.TopicID = layout.PartitionDir(c.name, p.Index), c.newID
			part.Partitions, c.partitions, seen[p.Index] = append(part.Partitions, &renamed), max(c.partitions, p.Index+1), p.Name
		}
	}
	if len(part.Partitions) == 0 {
		return nil, fmt.Errorf("the backup of %s has no partition of topic %s; choose another time with --at", backup.FormatTime(cut.Time), c.name)
	}
	part.Partitions = append(part.Partitions, c.internal...)
	slices.SortFunc(part.Partitions, func(a, b *bucket.Partition) int { return strings.Compare(a.Name, b.Name) })
	part.Files = slices.DeleteFunc(slices.Clone(cut.Files), func(f bucket.File) bool {
		return filepath.Dir(f.Path) == layout.TrashName && !strings.HasPrefix(filepath.Base(f.Path), c.oldID.String())
	})
	return &part, nil
}

// describe returns the topic's entry, without its size.
func (c *choice) describe(ctx context.Context, dir string, offsets []meta.CommittedOffset, warnings io.Writer) (*trash.Entry, error) {
	trashed, err := trash.Dir{FS: vfs.OS, Path: filepath.Join(dir, layout.TrashName)}.List()
	if err != nil {
		return nil, err
	}
	e := trash.NewEntry(nil, time.Now(), 0, offsets)
	if len(trashed) > 0 { // of two offsets for one partition, a restore keeps the first
		e.Topic, e.SetAside, e.Offsets = trashed[0].Topic, trashed[0].SetAside, slices.Concat(trashed[0].Offsets, e.Offsets)
	} else if e.Topic, err = c.readResource(ctx, dir); err != nil {
		return nil, err
	} else if e.Topic == nil {
		fmt.Fprintf(warnings, "warning: the backup has no resource for topic %s, so it gets one that keeps every record\n", c.name)
		e.Topic, e.SetAside = trash.NewSetAsideEntry(c.name, c.oldID, c.partitions, e.RemovedAt, 0).Topic, true
	}
	e.Keep, e.Topic = true, trash.Displaced(e.Topic).Copy()
	m, status := &e.Topic.Metadata, &e.Topic.Status
	*m = meta.ObjectMeta{Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
	delete(m.Annotations, meta.TopicIDAnnotation)
	status.TopicID, status.PartitionCount = c.newID, max(status.PartitionCount, c.partitions)
	if status.TopicName != c.name || status.PartitionCount > limits.MaxPartitionsPerBroker {
		return nil, fmt.Errorf("the backup's resource for topic %s is for topic %.300q with %d partitions", c.name, status.TopicName, status.PartitionCount)
	}
	for index := range status.PartitionCount {
		if _, err := vfs.OS.Stat(filepath.Join(dir, layout.PartitionDir(c.name, index))); err != nil {
			fmt.Fprintf(warnings, "warning: the backup has no partition %d of topic %s, so it starts empty\n", index, c.name)
		}
	}
	return e, nil
}

// readResource reads the resources as a broker does, because a status may be only in their journal.
func (c *choice) readResource(ctx context.Context, dir string) (*meta.KafkaTopic, error) {
	files, err := filestore.Open(filestore.Options{Dir: filepath.Join(dir, layout.ResourcesName), Logger: obs.Discard(), NoNotify: true})
	if err != nil {
		return nil, err
	}
	objects, _, err := files.List(ctx, meta.KindTopic)
	if err := errors.Join(err, files.Close()); err != nil {
		return nil, err
	}
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok && topic.Status.TopicID == c.oldID {
			return topic, nil
		}
	}
	return nil, nil
}
