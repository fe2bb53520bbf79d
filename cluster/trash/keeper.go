package trash

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
)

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
	Logger      *slog.Logger
	Clock       func() time.Time

	retentionPublished bool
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

// Expire purges the topics whose retention has passed, except those that a request waits for. A lack of
// space is no reason: the removal of a manifest may be an accident, and has not made the volume fuller.
func (k *Keeper) Expire(s Store) error {
	items := slices.SortedFunc(s.Items(), oldestFirst)
	requests, err := s.Requests()
	if err != nil {
		return err
	}
	for _, it := range items {
		reason := k.reasonToPurge(it)
		if reason == "" || slices.ContainsFunc(requests, func(r Request) bool { return r.ID == it.ID }) {
			continue
		}
		if failure := k.purge(s, it, reason); failure != nil && !errors.Is(failure, ErrReserved) {
			err = errors.Join(err, fmt.Errorf("topic %s: %w", it.Name, failure))
		}
	}
	return err
}

// reasonToPurge returns "" for a topic that stays.
func (k *Keeper) reasonToPurge(it Item) string {
	switch expiry, expires := it.Expiry(k.RetentionMs); {
	case it.Purging:
		return "its purge was interrupted"
	case expires && !k.Clock().Before(expiry):
		return "topic.trash.retention.ms has passed"
	}
	return ""
}

// Shortfall returns the bytes that a volume lacks of the space that a restore into the trash leaves free.
func Shortfall(totalBytes, usableBytes int64) int64 {
	return min(totalBytes/limits.TrashFreeShare, limits.TrashFreeBytes) - usableBytes
}

func (k *Keeper) purge(s Store, it Item, reason string) error {
	if it.Restoring {
		return ErrReserved
	}
	return s.Purge(it, func() {
		k.Logger.Warn("a topic in the trash is deleted permanently", "topic", it.Name, "topicId", it.ID.String(), "bytes", it.SizeBytes, "reason", reason)
	})
}
