package tiering

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

// tieredPartition has evicted the offsets below 10.
type tieredPartition struct {
	config   layout.Config
	archived []remotelog.Segment
	lost     error
	rebuilt  *remotelog.File
	// relocated has the number of segments of each Relocate, and relocateErr is its result.
	relocated   []int
	relocateErr error
}

func (*tieredPartition) Tiers() remotelog.Tiers { return remotelog.Tiers{LocalStartOffset: 10} }
func (p *tieredPartition) Enabled() bool        { return p.config.RemoteStorage }
func (p *tieredPartition) CopyDisabled() bool   { return p.config.RemoteCopyDisable }
func (p *tieredPartition) RemoteLost() error    { return p.lost }

func (p *tieredPartition) SetArchived(segments []remotelog.Segment) {
	if segments == nil || !p.config.RemoteCopyDisable {
		p.archived = segments
	}
}

func (p *tieredPartition) RebuildRemote(f *remotelog.File) error {
	p.rebuilt, p.lost = f, nil
	return nil
}

// polled is a poller that is stepped by hand. Its cut has segment objects up to offset 20, and an open tail.
type polled struct {
	Poller
	t         *testing.T
	log       bytes.Buffer
	partition tieredPartition
	now       time.Time
	polls     int
	newest    *bucket.Cut
	err       error
}

func newPolled(t *testing.T) *polled {
	p := &polled{t: t, now: time.Now()}
	p.partition.config.RemoteStorage = true
	object := []bucket.Extent{{Object: bucket.ObjectID{Kind: bucket.KindSegment}}}
	p.newest = &bucket.Cut{Partitions: []*bucket.Partition{{Name: "t-0", TopicID: [16]byte{1}, LogStart: 3, Segments: []*bucket.Segment{
		{End: 10, Extents: object, TableBytes: 1, Aborted: []index.AbortedTxn{{FirstOffset: 4, LastOffset: 5}}},
		{Base: 10, End: 20, Extents: object, TableBytes: 1, Aborted: []index.AbortedTxn{{FirstOffset: 14, LastOffset: 15}}},
		{Base: 20, End: 30},
	}}}}
	p.Poller = Poller{
		Partitions: slices.Values([]Partition{{Topic: "t", TopicID: [16]byte{1}, Tier: &p.partition}}),
		Interval:   time.Second, Logger: slog.New(slog.NewTextHandler(&p.log, nil)),
		Own: func() (*bucket.Cut, bool) { return nil, false },
		Follow: func() Source {
			return func(context.Context) (*bucket.Cut, error) { p.polls++; return p.newest, p.err }
		},
	}
	return p
}

// want runs a step for each of a number of intervals, and checks the polls so far and the segments that may be evicted.
func (p *polled) want(intervals, polls, evictable int) {
	p.t.Helper()
	for range intervals {
		p.step(p.t.Context(), p.now)
		p.now = p.now.Add(p.Interval)
	}
	if got := p.partition.archived; p.polls != polls || len(got) != evictable || evictable > 0 && got[0].BaseOffset != 10 {
		p.t.Errorf("%d polls and the segments %+v, want %d polls and %d segments", p.polls, got, polls, evictable)
	}
}

func TestPollerRebuildsALostListAlsoWithoutTiering(t *testing.T) {
	p := newPolled(t)
	p.partition.config.RemoteStorage, p.partition.lost = false, errors.New("lost")
	p.want(10, 1, 0)
	if f := p.partition.rebuilt; f == nil || f.LogStart != 3 || len(f.Segments) != 1 || len(f.Aborted) != 1 || f.TopicID != [16]byte{1} {
		t.Errorf("rebuilt from %+v", f)
	}
}

func TestPollerAsksOnlyForTieredPartitions(t *testing.T) {
	p := newPolled(t)
	c := &p.partition.config
	c.RemoteStorage = false
	p.want(10, 0, 0)
	c.RemoteStorage, c.RemoteCopyDisable = true, true
	p.want(2*tierPollIntervals, 2, 0)
	c.RemoteCopyDisable = false
	p.want(1, 3, 1)
}

func TestPollerTakesTheCutOfItsOwnArchiver(t *testing.T) {
	p := newPolled(t)
	own := p.newest
	p.Own = func() (*bucket.Cut, bool) { return own, true }
	p.want(10, 0, 1)
	own = nil
	p.want(10, 0, 0)
}

func TestPollerWithdrawsWhileTheBucketFails(t *testing.T) {
	p := newPolled(t)
	const poll = tierPollIntervals
	p.want(poll, 1, 1)
	p.err = errors.New("timeout")
	p.want(3*poll, 4, 0)
	p.err = bucket.ErrRefused
	p.want(3*poll, 7, 0)
	if log := p.log.String(); strings.Count(log, "\n") != 2 {
		t.Errorf("the log is %q", log)
	}
	p.err = nil
	p.want(poll, 8, 1)
}

func TestPollerIgnoresOtherPartitionsOfTheSameName(t *testing.T) {
	p := newPolled(t)
	recreated, setAside := *p.newest.Partitions[0], *p.newest.Partitions[0]
	recreated.TopicID, setAside.Name = [16]byte{2}, "t-0.01000000000000000000000000000000-stray"
	p.newest = &bucket.Cut{Partitions: []*bucket.Partition{&recreated, &setAside}}
	p.want(1, 1, 0)
}

func (p *tieredPartition) Relocate(segments []remotelog.Segment) error {
	p.relocated = append(p.relocated, len(segments))
	return p.relocateErr
}

func TestPollerRelocatesOnceInEachTerm(t *testing.T) {
	p := newPolled(t)
	p.Own = func() (*bucket.Cut, bool) { return p.newest, true }
	p.newest.ID.Term.Counter++
	p.want(3, 0, 1)
	p.newest.ID.Term.Counter++
	p.partition.relocateErr = errors.New("full")
	p.want(1, 0, 1)
	p.partition.relocateErr = nil
	if p.want(3, 0, 1); !slices.Equal(p.partition.relocated, []int{2, 2, 2}) {
		t.Errorf("relocated %v", p.partition.relocated)
	}
}

func TestPollerRelocatesAfterARepair(t *testing.T) {
	p := newPolled(t)
	p.Own = func() (*bucket.Cut, bool) { return p.newest, true }
	p.newest.ID.Term.Counter++
	p.want(2, 0, 1)
	entry := *p.newest.Partitions[0]
	repaired := *entry.Segments[0]
	repaired.Extents = []bucket.Extent{{Object: bucket.ObjectID{Kind: bucket.KindSegment, Number: 9}}}
	entry.Segments = append([]*bucket.Segment{&repaired}, entry.Segments[1:]...)
	p.newest.Partitions[0] = &entry
	p.want(2, 0, 1)
	if len(p.partition.relocated) != 2 {
		t.Errorf("relocated %v", p.partition.relocated)
	}
}
