package logstore

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// fakeBucket is the archiver, the bucket and the cache in one. Each range is a file of its own.
type fakeBucket struct {
	objects sync.Map // by locator
	uploads atomic.Int64
	reads   atomic.Int64
	pins    atomic.Int64
	fault   atomic.Pointer[error] // of every read
	// delay, if set, gets the end of a Confirm to run.
	delay func(finish func())
}

func (b *fakeBucket) option(o *Options) { o.Remote = b }

func (b *fakeBucket) failWith(err error) {
	if b.fault.Store(nil); err != nil {
		b.fault.Store(&err)
	}
}

// archive uploads the sealed, durable local segments and offers them.
func (b *fakeBucket) archive(t testing.TB, p *Partition) (offered []remotelog.Segment) {
	t.Helper()
	all := p.Segments().All
	for _, g := range all[:len(all)-1] {
		if g.EndOffset.Load() > p.DurableOffset() {
			break
		}
		log := contentOf(t, p.store.fs, g.Path(layout.LogSuffix))[:g.SizeBytes.Load()]
		s := remotelog.Segment{
			BaseOffset: g.BaseOffset, EndOffset: g.EndOffset.Load(), SizeBytes: int64(len(log)), MaxTimestampMs: -1,
			Locator: fmt.Sprint(b.uploads.Add(1)),
		}
		b.objects.Store(s.Locator, log)
		for len(log) > 0 {
			v, rest, err := batch.Next(log)
			succeed(t, err)
			s.EndOffset = v.LastOffset() + 1
			s.Untimed = s.Untimed || segment.IsUntimed(v)
			if log, s.LastHeaderSum = rest, remotelog.HeaderSum(v); v.MaxTimestamp() > s.MaxTimestampMs {
				s.MaxTimestampMs, s.MaxTimestampAt = v.MaxTimestamp(), v.LastOffset()
			}
		}
		offered = append(offered, s)
	}
	p.Tier.SetArchived(offered)
	return offered
}

// evict archives what it can and runs the check of retention.
func (b *fakeBucket) evict(t testing.TB, p *Partition) {
	t.Helper()
	b.archive(t, p)
	p.store.ApplyRetention()
}

func (b *fakeBucket) Read(_ remotelog.Log, segments []remotelog.Segment, offset, limit int64, maxBytes int, minOneBatch bool) (remotelog.Range, error) {
	return b.cut(&segments[0], maxBytes, minOneBatch, func(v batch.View) bool { return v.LastOffset() >= offset && v.BaseOffset() < limit })
}

func (b *fakeBucket) ReadSince(_ remotelog.Log, s *remotelog.Segment, timestampMs, from int64) (remotelog.Range, error) {
	return b.cut(s, 0, true, func(v batch.View) bool { return v.LastOffset() >= from && v.MaxTimestamp() >= timestampMs })
}

func (b *fakeBucket) Confirm(_ remotelog.Log, segments []remotelog.Segment, done func([]remotelog.Segment)) {
	for i, s := range segments {
		if _, ok := b.objects.Load(s.Locator); !ok {
			segments = segments[:i]
			break
		}
	}
	if b.delay != nil {
		b.delay(func() { done(segments) })
	} else {
		done(segments)
	}
}

var errNoObject = errors.New("no such object")

func (b *fakeBucket) cut(s *remotelog.Segment, maxBytes int, minOneBatch bool, wanted func(batch.View) bool) (r remotelog.Range, err error) {
	b.reads.Add(1)
	if fault := b.fault.Load(); fault != nil {
		return r, *fault
	}
	object, ok := b.objects.Load(s.Locator)
	if !ok {
		return r, errNoObject
	}
	for log := object.([]byte); len(log) > 0 && !r.More; {
		var v batch.View
		if v, log, err = batch.Next(log); err != nil {
			return r, err
		}
		if !wanted(v) {
			continue
		}
		if r.More = len(r.Mem)+len(v) > maxBytes && (len(r.Mem) > 0 || !minOneBatch); !r.More {
			r.Mem, r.NextOffset = append(r.Mem, v...), v.LastOffset()+1
		}
	}
	if r.Len = len(r.Mem); r.Len == 0 {
		return r, nil
	}
	if r.FD, err = unix.MemfdCreate("block", unix.MFD_CLOEXEC); err != nil {
		return r, err
	}
	b.pins.Add(1)
	r.Offset, r.Pin = 100, fakePin{b, r.FD}
	_, err = unix.Pwrite(r.FD, r.Mem, r.Offset)
	return r, err
}

type fakePin struct {
	bucket *fakeBucket
	fd     int
}

func (fakePin) ReadFailed() {}

func (p fakePin) Release() {
	if err := unix.Close(p.fd); err != nil {
		panic(err)
	}
	p.bucket.pins.Add(-1)
}

// download is a remotelog.Pending.
type download chan struct{}

func (download) Error() string           { return "downloading" }
func (d download) Done() <-chan struct{} { return d }

// evictSealed makes every sealed segment due, but not the active one.
func evictSealed(c *Config) {
	c.RemoteStorage, c.LocalRetentionBytes, c.RetentionMs, c.FileDeleteDelayMs = true, 1, -1, 0
}
