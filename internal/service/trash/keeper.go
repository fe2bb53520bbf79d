package trash

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"

	"kaas/internal/base/limits"
	"kaas/meta"
)

// trashEvictionPause is the wait after an eviction. Space is freed in the background, and without the wait
// the same shortage would evict further entries.
const trashEvictionPause = 10 * time.Second

// ErrReserved refuses to purge a topic whose resource has come back.
var ErrReserved = errors.New("the topic is being restored")

// Store holds the trash of a broker and carries out what a Keeper decides. Purge and Refuse may put
// their work off, so that a cluster can append many decisions to its log at once. They call done
// afterwards, unless the topic has changed meanwhile and the decision no longer applies.
type Store interface {
	// Items yields the topics in no order. The loop must not call the Store.
	Items() iter.Seq[Item]
	// Requests returns those that wait for an answer.
	Requests() ([]Request, error)
	// Dirs returns the log directories that have partitions of the topic.
	Dirs(Item) ([]string, error)
	// Restore gives the topic a resource. The request stays until the topic has left the trash.
	Restore(ctx context.Context, it Item, replace bool) error
	// Purge destroys the topic, or returns ErrReserved if its resource is on its way.
	Purge(it Item, done func()) error
	// Refuse answers a request with the reason why it is not carried out.
	Refuse(r Request, reason error, done func()) error
}

// Keeper decides what becomes of the topics in a Store. It is not safe for concurrent use.
type Keeper struct {
	// Dir is where PublishRetention writes.
	Dir Dir
	// RetentionMs is topic.trash.retention.ms.
	RetentionMs int64
	LogDirs     []string
	// Usage is logstore.Store.Usage.
	Usage  func(dir string) (totalBytes, usableBytes int64, err error)
	Logger *slog.Logger
	Clock  func() time.Time

	retentionPublished bool
	// evictAfter delays the next eviction, see trashEvictionPause.
	evictAfter time.Time
}

// AnswerRequests carries out or refuses what `kaas trash` has asked for.
func (k *Keeper) AnswerRequests(ctx context.Context, s Store) error {
	requests, err := s.Requests()
	if len(requests) == 0 {
		return err
	}
	items := map[meta.UUID]Item{}
	for it := range s.Items() {
		items[it.ID] = it
	}
	for _, r := range requests {
		var refusal error
		switch it, found := items[r.ID]; {
		case !found:
			refusal = fmt.Errorf("topic id %s is not in the trash", r.ID)
		case r.Action == Purge:
			refusal = k.purge(s, it, "kaas trash purge")
		case !it.Restoring:
			refusal = s.Restore(ctx, it, r.Action == Replace)
		}
		if refusal != nil && ctx.Err() == nil {
			err = errors.Join(err, s.Refuse(r, refusal, func() {
				k.Logger.Warn("a request of kaas trash is refused", "topicId", r.ID.String(), "reason", refusal)
			}))
		}
	}
	return err
}

// Expire purges the topics whose retention has passed, and then the oldest ones on volumes that are
// short of space, until they make up the shortfall. It leaves those that a request waits for.
func (k *Keeper) Expire(s Store) error {
	items := slices.SortedFunc(s.Items(), oldestFirst)
	requests, err := s.Requests()
	if err != nil || len(items) == 0 {
		return err
	}
	short := k.shortfalls()
	for _, it := range items {
		if slices.ContainsFunc(requests, func(r Request) bool { return r.ID == it.ID }) {
			continue
		}
		reason, failure := k.reasonToPurge(s, it, short)
		if reason != "" {
			failure = k.purge(s, it, reason)
		}
		if reason != "" && failure == nil {
			for dir := range short { // all of them, since several log directories may share a file system
				short[dir] -= it.SizeBytes
			}
		} else if failure != nil && !errors.Is(failure, ErrReserved) {
			err = errors.Join(err, fmt.Errorf("topic %s: %w", it.Name, failure))
		}
	}
	return err
}

// reasonToPurge returns "" for a topic that stays.
func (k *Keeper) reasonToPurge(s Store, it Item, short map[string]int64) (string, error) {
	switch expiry, expires := it.Expiry(k.RetentionMs); {
	case it.Purging:
		return "its purge was interrupted", nil
	case expires && !k.Clock().Before(expiry):
		return "topic.trash.retention.ms has passed", nil
	case it.Keep || it.SizeBytes == 0 || len(short) == 0:
		return "", nil
	}
	dirs, err := s.Dirs(it)
	if err != nil || !slices.ContainsFunc(dirs, func(dir string) bool { return short[dir] > 0 }) {
		return "", err
	}
	return "its volume is short of space", nil
}

// Shortfall returns the bytes that a volume lacks. If it is positive, topics in the trash are purged early.
func Shortfall(totalBytes, usableBytes int64) int64 {
	return min(totalBytes/limits.TrashFreeShare, limits.TrashFreeBytes) - usableBytes
}

// shortfalls returns the bytes that log directories lack.
func (k *Keeper) shortfalls() map[string]int64 {
	now, short := k.Clock(), map[string]int64{}
	if now.Before(k.evictAfter) {
		return nil
	}
	for _, dir := range k.LogDirs {
		// An error leaves the directory out: it says nothing about space, and /readyz reports it.
		if total, usable, err := k.Usage(dir); err == nil {
			if lacking := Shortfall(total, usable); lacking > 0 {
				short[dir], k.evictAfter = lacking, now.Add(trashEvictionPause)
			}
		}
	}
	return short
}

func (k *Keeper) purge(s Store, it Item, reason string) error {
	if it.Restoring {
		return ErrReserved
	}
	return s.Purge(it, func() {
		k.Logger.Warn("a topic in the trash is deleted permanently", "topic", it.Name, "topicId", it.ID.String(), "bytes", it.SizeBytes, "reason", reason)
	})
}
