package sharedvolume

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/netio/peer"
	"kaas/obs"
)

// The delays between attempts with a broker that does not answer.
const (
	firstRetry   = 200 * time.Millisecond
	longestRetry = 30 * time.Second
)

// Joiner is a broker that has just entered itself into the assignment.
type Joiner struct {
	Mount *ProofMount
	Peers *peer.Node
	Log   assignment.Log
	// Dir is its incarnation's directory below the volume's root.
	Dir string
	// Earlier are the incarnations that were live before its entry. The log orders the entries, so
	// each pair of brokers has one proof, and a failure turns away only the later of the two.
	Earlier []*assignment.Incarnation
	Logger  *slog.Logger
	// Failed gets the result of a proof that fails at a later attempt than the first.
	Failed func(error)
}

// Join makes one attempt with each earlier broker, and returns errStaleFence if the volume fails one.
// A broker that does not answer may be dead, with only this one left to declare it so. It is
// therefore tried again in the background, until it leaves the cluster or lifetime ends.
func (j Joiner) Join(ctx, lifetime context.Context) error {
	results := make(chan error, len(j.Earlier))
	for _, other := range j.Earlier {
		go j.proveWith(lifetime, other, results)
	}
	var failure error
	for range j.Earlier {
		select {
		case err := <-results:
			if errors.Is(err, errStaleFence) {
				failure = err
			}
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return failure
}

// proveWith sends the result of its first attempt to first.
func (j Joiner) proveWith(ctx context.Context, other *assignment.Incarnation, first chan<- error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		j.awaitDeparture(ctx, other)
		cancel()
	}()
	err := j.attempt(ctx, other)
	first <- err
	backoff := clock.Backoff{First: firstRetry, Max: longestRetry}
	warnings := obs.Limited{Every: time.Minute}
	for err != nil && !errors.Is(err, errStaleFence) && clock.Sleep(ctx, backoff.Next()) {
		warnings.Warn(j.Logger, "the fence is not proved with another broker yet; retrying",
			"node", other.NodeID, "error", err)
		err = j.attempt(ctx, other)
		if errors.Is(err, errStaleFence) && ctx.Err() == nil {
			j.Failed(err)
		}
	}
}

// attempt returns nil if there is nothing more to prove with this process of the other broker.
func (j Joiner) attempt(ctx context.Context, other *assignment.Incarnation) error {
	if j.Mount.files.Local && other.Local { // they share a page cache
		return nil
	}
	err := ProveFence(ctx, j.Dir, remoteSide(j.Peers, other), ProofSide{Name: "this broker", Do: j.Mount.Do})
	switch {
	case err == nil:
		j.Logger.Info("the fence is proved with another broker",
			"node", other.NodeID, "reopens", j.Mount.Reopens())
	case peer.IsNotServed(err) && !errors.Is(err, errStaleFence):
		j.Logger.Warn("a broker of an older release cannot prove the fence; it does when it is upgraded",
			"node", other.NodeID)
		return nil
	}
	return err
}

// awaitDeparture returns when the other process has left. Its successor makes its own proofs.
func (j Joiner) awaitDeparture(ctx context.Context, other *assignment.Incarnation) {
	for {
		state := j.Log.Current()
		if now := state.Incarnations[other.ID]; !now.Live() || now.PeerAddress != other.PeerAddress {
			return
		}
		select {
		case <-j.Log.Changed(state.Version):
		case <-ctx.Done():
			return
		}
	}
}
