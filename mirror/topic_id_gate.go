package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"time"

	"kaas/meta"
)

// A TopicIDGate decides whether a new copy may have the topic id that it has at the source.
//
// Everything else in kaas takes an id for one topic's records: the trash, the notes of deletions,
// the commit journal and the bucket. So an id that this cluster has had is given out again only
// when all of them are done with it. A new id is always safe, and only costs some clients a restart.

// topicIDTimeout is how long a copy waits for its id before it takes a new one.
const topicIDTimeout = time.Minute

// errTopicIDTaken marks a cause that does not end by itself.
var errTopicIDTaken = errors.New("the id is taken")

var errBeingDeleted = errors.New("the earlier topic with its id is still being deleted")

// TopicIDClaim asks for the id of one new copy.
type TopicIDClaim struct {
	Topic      string
	Partitions int32
	// ID is the source's. Decide sets it to zero if the copy must get a new one.
	ID meta.UUID
	// Wait is set by Decide if the topic must not be created yet.
	Wait error
}

// TopicIDHistory is what a mode knows of earlier topics.
type TopicIDHistory interface {
	// check returns an error while something is left of an earlier topic with the id. used says
	// that there was one.
	check(*TopicIDClaim) (used bool, err error)
	// release lets new resources have ids that have passed check.
	release([]meta.UUID) error
}

// TopicIDGate decides about claims. One goroutine at a time may use it.
type TopicIDGate struct {
	Volume TopicIDHistory
	Bucket Bucket
	Logger *slog.Logger

	waits map[meta.UUID]*wait
}

// wait is the state of a claim between two calls.
type wait struct {
	since time.Time
	// volumeFree is when the volume was first seen to have nothing of the id, or zero.
	volumeFree time.Time
}

// Decide fills in the claims.
func (g *TopicIDGate) Decide(ctx context.Context, claims []*TopicIDClaim) {
	if g.waits == nil {
		g.waits = map[meta.UUID]*wait{}
	}
	// Nobody asks again for a topic that the source has deleted meanwhile.
	maps.DeleteFunc(g.waits, func(_ meta.UUID, w *wait) bool { return time.Since(w.since) > time.Hour })

	var free []meta.UUID
	needsCut := false
	for _, c := range claims {
		if c.ID.IsZero() {
			continue
		}
		c.Wait = g.check(c)
		needsCut = needsCut || errors.Is(c.Wait, errInBucket)
		if c.Wait == nil {
			free = append(free, c.ID)
		}
	}
	if needsCut {
		g.Bucket.askForCut(ctx, g.Logger)
	}
	releaseErr := g.Volume.release(free)
	for _, c := range claims {
		if !c.ID.IsZero() {
			g.settle(c, releaseErr)
		}
	}
}

func (g *TopicIDGate) check(c *TopicIDClaim) error {
	w := g.waits[c.ID]
	if w == nil {
		w = &wait{since: time.Now()}
		g.waits[c.ID] = w
	}
	used, err := g.Volume.check(c)
	if err != nil {
		w.volumeFree = time.Time{}
		return err
	}
	if w.volumeFree.IsZero() {
		w.volumeFree = time.Now()
	}
	return g.Bucket.release(c.ID, used, w.volumeFree)
}

func (g *TopicIDGate) settle(c *TopicIDClaim, releaseErr error) {
	if c.Wait == nil {
		c.Wait = releaseErr
	}
	w := g.waits[c.ID]
	if w == nil {
		c.Wait = fmt.Errorf("%w: the source gives it to another topic too", errTopicIDTaken)
	} else if c.Wait != nil && !errors.Is(c.Wait, errTopicIDTaken) && time.Since(w.since) < topicIDTimeout {
		return
	}
	delete(g.waits, c.ID)
	if c.Wait != nil {
		g.Logger.Warn("a copy cannot have the source's topic id, and gets a new one",
			"topic", c.Topic, "sourceTopicId", c.ID.String(), "reason", c.Wait)
		c.ID, c.Wait = meta.ZeroUUID, nil
	}
}
