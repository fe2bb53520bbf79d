package sharedvolume

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/stalefs"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/netio/peer"
)

// prover is what a broker has when it joins.
type prover struct {
	*Incarnation
	pool   *Pool
	peers  *peer.Node
	failed chan error
}

// enterUnserved starts an incarnation that answers proofs as a release without them does.
func enterUnserved(t *testing.T, mount string, node int32) *prover {
	t.Helper()
	p := &prover{pool: openPool(t, Options{Dirs: []string{mount}}), failed: make(chan error, 1)}
	var err error
	p.peers, err = peer.Listen(peer.Options{
		Key: p.pool.PeerKey(), NodeID: node, Address: "127.0.0.1:0", Logger: slog.New(slog.DiscardHandler),
	})
	testutil.Must(t, err)
	t.Cleanup(p.peers.Close)
	p.Incarnation, err = p.pool.Start(t.Context(), assignment.Incarnation{NodeID: node, PeerAddress: p.peers.Address()})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, p.Close()) })
	return p
}

func enterProver(t *testing.T, mount string, node int32) *prover {
	t.Helper()
	p := enterUnserved(t, mount, node)
	p.pool.Proofs().Serve(p.peers, node)
	return p
}

func (p *prover) join(t *testing.T) error {
	failed := func(err error) { p.failed <- err }
	return p.pool.Joiner(p.Incarnation, p.peers, failed).Join(t.Context(), t.Context())
}

// depose requires that the leader's first check after the seal fails, so that it acknowledges nothing.
func (p *prover) depose(t *testing.T, leader *prover) {
	t.Helper()
	setPhase(t, p.pool, leader.ID, assignment.Dead)
	testutil.Must(t, leader.Fence.Check())
	testutil.Must(t, p.pool.Seal(leader.ID))
	if err := leader.Fence.Check(); !errors.Is(err, ErrSealed) {
		t.Errorf("the check of incarnation %d after its seal gives %v", leader.ID, err)
	}
}

func TestProofOnTwoMounts(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	first, second := enterProver(t, a, 0), enterProver(t, b, 1)
	here, there := first.pool.Proofs(), second.pool.Proofs()
	reopened := here.Reopens()
	testutil.Must(t, ProveFence(t.Context(), relativeDir(second.ID),
		ProofSide{Do: here.Do}, ProofSide{Do: there.Do}))
	if here.Reopens() != reopened || there.Reopens() != reopened {
		t.Error("a coherent mount has changed to reopening")
	}
}

func TestUnprovedLeaderSeesItsSeal(t *testing.T) {
	t.Parallel()
	for name, cache := range map[string]stalefs.Cache{"until reopened": stalefs.UntilReopened, "timed": stalefs.Timed} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := testutil.MemoryDir(t)
			mount := stalefs.Mount(t, dir, cache)
			leader, neighbour := enterProver(t, mount, 0), enterProver(t, mount, 1)
			testutil.Must(t, neighbour.join(t)) // it passes only because they share a cache
			leader.peers.Close()
			neighbour.peers.Close()
			successor := enterProver(t, stalefs.Mount(t, dir, cache), 2)
			testutil.Must(t, successor.join(t))
			successor.depose(t, leader)
		})
	}
}

// The mounts have a type that kaas trusts, so only the proof can make the brokers reopen.
func TestProofSwitchesRunningBrokers(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	mount := stalefs.MountAs(t, "sshfs", dir, stalefs.UntilReopened)
	first, second := enterProver(t, mount, 0), enterProver(t, mount, 1)
	testutil.Must(t, second.join(t))
	if first.pool.Proofs().Reopens() || second.pool.Proofs().Reopens() {
		t.Fatal("brokers on one mount of a tested type reopen their fences")
	}
	third := enterProver(t, stalefs.MountAs(t, "sshfs", dir, stalefs.UntilReopened), 2)
	testutil.Must(t, third.join(t))
	if names := list(t, third.Dirs[0]); !slices.Equal(names, []string{layout.FenceName, layout.IncomingName}) {
		t.Errorf("the proof has left %v", names)
	}
	for owner, sealer := range map[*prover]*prover{first: third, second: third, third: first} {
		testutil.Must(t, owner.Fence.Check())
		testutil.Must(t, seal(sealer.pool.Home(), owner.ID))
		wantError(t, owner.Fence.Check(), ErrSealed.Error())
	}
}

func TestStaleMountRefusesTheLaterBroker(t *testing.T) {
	t.Parallel()
	for reason, caches := range map[string][2]stalefs.Cache{
		"broker 0 read old data after this broker": {stalefs.Timed, stalefs.None},
		"this broker read old data after broker 0": {stalefs.None, stalefs.Timed},
	} {
		dir := testutil.MemoryDir(t)
		first := enterProver(t, stalefs.Mount(t, dir, caches[0]), 0)
		mount := stalefs.Mount(t, dir, caches[1])
		second := enterProver(t, mount, 1)
		// Both have entered before either proves, as when they start together.
		testutil.Must(t, first.join(t))
		wantError(t, second.join(t), reason)

		setPhase(t, second.pool, second.ID, assignment.Stopped)
		resumed := enterProver(t, mount, 1)
		if !resumed.Resumed {
			t.Error("the incarnation was not resumed")
		}
		wantError(t, resumed.join(t), reason)
		testutil.Must(t, first.Fence.Check())
	}
}

func TestOlderReleaseProvesWhenItIsUpgraded(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	mount := stalefs.Mount(t, dir, stalefs.Timed)
	older := enterUnserved(t, mount, 0)
	testutil.Must(t, enterProver(t, stalefs.Mount(t, dir, stalefs.Timed), 1).join(t))
	setPhase(t, older.pool, older.ID, assignment.Stopped)
	wantError(t, enterProver(t, mount, 0).join(t), "performance.quick-read")
}

func TestFrozenBrokerIsProvedWhenItAnswers(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir := testutil.MemoryDir(t)
	frozen := enterUnserved(t, stalefs.Mount(t, dir, stalefs.Timed), 0)
	frozen.peers.Handle(peer.FenceProof, func([]byte, func([]byte, error)) {
		frozen.pool.Proofs().Serve(frozen.peers, 0) // the first request is never answered
	})
	joiner := enterProver(t, stalefs.Mount(t, dir, stalefs.Timed), 1)
	testutil.Must(t, joiner.join(t))
	select {
	case err := <-joiner.failed:
		wantError(t, err, errStaleFence.Error())
	case <-time.After(time.Minute):
		t.Error("the proof was not repeated")
	}
}

func TestProofWritesOnlyProbes(t *testing.T) {
	p := enterProver(t, t.TempDir(), 0)
	for _, file := range []string{filepath.Join(relativeDir(p.ID), layout.FenceName), "../fence.probe-x"} {
		_, err := p.pool.Proofs().Do(t.Context(), ProofStep{Action: "write", File: file})
		wantError(t, err, "not the name of a probe")
	}
	testutil.Must(t, p.Fence.Check())
}
