package sharedvolume

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"path/filepath"
)

// The fence proof tests what fencing relies on: a block that one mount has overwritten is seen by
// the very next check on another. Brokers run it when they join, and so does kaas doctor volume.
//
// The proof uses a probe file that is created, read and overwritten as a fence is.
// docs/dev/cluster.md says what follows from each result.

// rounds is how many writes in a row must be seen. A cache can expire during one by chance.
const rounds = 8

// probePrefix makes the clean-up of an incarnation remove the probes that a crash has left.
const probePrefix = "fence.probe-"

// errStaleFence says that the volume has failed the proof. Any other error leaves the question open.
var errStaleFence = errors.New("the fence does not work on this volume")

// ProofAction is what a ProofStep asks for. The values are part of the protocol between brokers.
type ProofAction string

const (
	actionCreate ProofAction = "create" // create the probe with round 0, and open it
	actionWrite  ProofAction = "write"  // overwrite the other side's probe with a round
	actionCheck  ProofAction = "check"  // read the probe and compare it with a round
	actionReopen ProofAction = "reopen" // from now on, reopen probes and the fence for each check
	actionRemove ProofAction = "remove" // close and remove the probe
)

// ProofStep is one request to a side.
type ProofStep struct {
	Action ProofAction `json:"action"`
	// File is the path of the probe below the volume's root.
	File  string `json:"file"`
	Round int    `json:"round"`
}

// ProofOutcome is the answer to a check.
type ProofOutcome struct {
	Seen     bool `json:"seen"`
	Reopened bool `json:"reopened"`
}

// ProofSide is a mount in this process or in another.
type ProofSide struct {
	// Name is for messages.
	Name string
	Do   func(context.Context, ProofStep) (ProofOutcome, error)
}

// ProveFence tests both directions, with probes in the directory dir below the volume's root. A side
// whose open descriptor misses a write changes to reopening, and is tested again.
func ProveFence(ctx context.Context, dir string, a, b ProofSide) error {
	if err := proveDirection(ctx, dir, a, b); err != nil {
		return err
	}
	return proveDirection(ctx, dir, b, a)
}

func proveDirection(ctx context.Context, dir string, reader, writer ProofSide) error {
	file := filepath.Join(dir, probePrefix+rand.Text())
	if _, err := reader.Do(ctx, ProofStep{Action: actionCreate, File: file}); err != nil {
		return err
	}
	outcome, err := runRounds(ctx, file, 1, reader, writer)
	if err == nil && !outcome.Seen && !outcome.Reopened {
		_, err = reader.Do(ctx, ProofStep{Action: actionReopen, File: file})
		if err == nil {
			outcome, err = runRounds(ctx, file, 1+rounds, reader, writer)
		}
	}
	if err == nil && !outcome.Seen {
		err = fmt.Errorf("%w: %s read old data after %s had overwritten and synced a file, even "+
			"with O_DIRECT and a new descriptor, so a deposed leader could acknowledge records that "+
			"are then lost; turn off the read caches of the mounts (on GlusterFS, "+
			"performance.quick-read), or run one broker", errStaleFence, reader.Name, writer.Name)
	}
	_, removeErr := reader.Do(ctx, ProofStep{Action: actionRemove, File: file})
	return errors.Join(err, removeErr)
}

// runRounds stops at the first write that is missed. Each check fills the reader's caches for the
// next round. A check is never repeated, because the fence gets no second look either.
func runRounds(ctx context.Context, file string, first int, reader, writer ProofSide) (ProofOutcome, error) {
	outcome, err := reader.Do(ctx, ProofStep{Action: actionCheck, File: file})
	if err != nil {
		return outcome, err
	}
	for round := first; round < first+rounds; round++ {
		if _, err := writer.Do(ctx, ProofStep{actionWrite, file, round}); err != nil {
			return outcome, err
		}
		outcome, err = reader.Do(ctx, ProofStep{actionCheck, file, round})
		if err != nil || !outcome.Seen {
			break
		}
	}
	return outcome, err
}
