package trash

import (
	"bytes"
	"cmp"
	"fmt"
	"iter"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/meta"
)

// Item is a topic in the trash, as the rules see it in either mode.
type Item struct {
	ID         meta.UUID
	Name       string
	Partitions int32
	RemovedAt  time.Time
	SizeBytes  int64
	// Keep exempts the topic from expiry, because nobody is known to have removed it.
	Keep bool
	// Lost says that the next resource of this name gets the records.
	Lost bool
	// Restoring is set once a resource has the id again.
	Restoring bool
	// Purging is set if a purge has begun and not finished.
	Purging bool
}

// Item describes the entry.
func (e *Entry) Item() Item {
	return Item{ID: e.ID(), Name: e.Name(), Partitions: e.Partitions(), RemovedAt: e.RemovedAt, SizeBytes: e.SizeBytes, Keep: e.SetAside || e.Keep || e.Declared}
}

// Assigned yields those of a cluster's topics that are in the trash.
func Assigned(topics iter.Seq[*assignment.Topic]) iter.Seq[Item] {
	return func(yield func(Item) bool) {
		for t := range topics {
			if t.Phase != assignment.Trashed {
				continue
			}
			it := Item{ID: t.ID, Name: t.Name, Partitions: int32(len(t.Partitions)), Keep: true}
			if r := t.Removal; r != nil {
				it.RemovedAt, it.SizeBytes = r.At, r.TotalBytes()
				it.Keep, it.Lost, it.Restoring = r.Keep || len(r.Manifest) == 0, r.Lost, !r.RestoringSince.IsZero()
			}
			if !yield(it) {
				return
			}
		}
	}
}

// Expiry is when the topic is purged with this topic.trash.retention.ms; false means never.
func (it Item) Expiry(retentionMs int64) (time.Time, bool) {
	if it.Keep || retentionMs < 0 || retentionMs >= clock.NeverMs {
		return time.Time{}, false
	}
	return it.RemovedAt.Add(clock.FromMillis(retentionMs)), true
}

func oldestFirst(a, b Item) int {
	return cmp.Or(a.RemovedAt.Compare(b.RemovedAt), bytes.Compare(a.ID[:], b.ID[:]))
}

// CheckCreation refuses a new topic whose name belongs to a lost topic. It refuses automatic creation
// for any name in the trash, or a running producer would take the name before the manifest is back.
func CheckCreation(items iter.Seq[Item], name string, automatic bool) (err error) {
	for it := range items {
		switch {
		case it.Name != name:
		case it.Lost:
			return fmt.Errorf("topic %s is in the trash because its resource was lost; apply its manifest, or run kaas trash restore or kaas trash purge", name)
		case automatic && !meta.IsInternalTopicName(name):
			err = fmt.Errorf("topic %s is in the trash; run kaas trash restore or kaas trash purge, or create the topic explicitly", name)
		}
	}
	return err
}
