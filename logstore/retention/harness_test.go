package retention_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/clock"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
)

// harness is a store on a volume in memory. Retention runs only when a test calls it.
type harness struct {
	t       *testing.T
	volume  *vfs.Mem
	options logstore.Options
	store   *logstore.Store
}

func start(t *testing.T, change ...func(*logstore.Options)) *harness {
	t.Helper()
	h := &harness{t: t, options: logstore.Options{
		Dirs:            []string{"/data"},
		Logger:          slog.New(slog.DiscardHandler),
		JournalBytes:    -1,
		ProbeIntervalMs: -1,
		InitialDelayMs:  clock.NeverMs,
	}}
	h.mount(vfs.NewRecording())
	for _, c := range change {
		c(&h.options)
	}
	h.open()
	t.Cleanup(func() {
		h.stop()
		testutil.Must(t, h.volume.Close())
	})
	return h
}

// startWithFaults calls before ahead of each operation on the volume.
func startWithFaults(t *testing.T, before func(vfs.Op) error, change ...func(*logstore.Options)) *harness {
	t.Helper()
	faulty := func(o *logstore.Options) { o.FS = &vfs.Faulty{FS: o.FS, Before: before} }
	return start(t, append(change, faulty)...)
}

func (h *harness) mount(volume *vfs.Mem) { h.volume, h.options.FS = volume, volume }

func (h *harness) open() {
	h.t.Helper()
	store, err := logstore.Open(context.Background(), h.options)
	testutil.Must(h.t, err)
	h.store = store
}

func (h *harness) stop() {
	h.t.Helper()
	testutil.Must(h.t, h.store.Close(context.Background()))
}

func (h *harness) restart() {
	h.t.Helper()
	h.stop()
	h.open()
}

// crash starts again from what a killed process would have left.
func (h *harness) crash() {
	h.t.Helper()
	left, err := h.volume.CloneCached()
	testutil.Must(h.t, err)
	h.stop()
	testutil.Must(h.t, h.volume.Close())
	h.mount(left)
	h.open()
}

// awaitJournal commits until the journal takes the records.
func (h *harness) awaitJournal() {
	h.t.Helper()
	p := h.partition("warm", func(c *logstore.Config) { c.RetentionMs = -1 })
	testutil.Await(h.t, "a commit goes through the journal", func() bool {
		return put(h.t, p, records("x")).LastOffset >= p.Synced()
	})
}

func (h *harness) partition(topic string, change ...func(*logstore.Config)) *logstore.Partition {
	h.t.Helper()
	config := logstore.DefaultConfig()
	for _, c := range change {
		c(&config)
	}
	p, err := h.store.Ensure(topic, [16]byte{1}, 0, config)
	testutil.Must(h.t, err)
	return p
}

// records returns a batch from 1970.
func records(values ...string) []byte { return stamped(1000, values...) }

func stamped(timestampMs int64, values ...string) []byte {
	var b batch.Builder
	for _, v := range values {
		b.Append(timestampMs, nil, []byte(v))
	}
	one, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	return one
}

// put appends a batch and waits for its commit.
func put(t *testing.T, p *logstore.Partition, one []byte) logstore.AppendResult {
	t.Helper()
	result, err := p.AppendRecords(one, logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()})
	testutil.Must(t, err)
	committed := make(chan error, 1)
	p.WhenCommitted(result.Waiter(func(err error) { committed <- err }))
	testutil.Must(t, <-committed)
	return result
}

// read returns a copy of the batch that has an offset.
func read(p *logstore.Partition, offset int64) (batch.View, error) {
	request := logstore.ReadRequest{Offset: offset, MaxBytes: 1, MinOneBatch: true, Isolation: logstore.ReadUncommitted}
	s, err := p.Reader().Read(request)
	if err != nil {
		return nil, err
	}
	defer s.Release()
	one := make([]byte, s.Len)
	_, err = p.Reader().CopyIntact(&s, one)
	return one, err
}

// expect compares the values from the log start on.
func expect(t *testing.T, p *logstore.Partition, want ...string) {
	t.Helper()
	var got []string
	for offset := p.LogStartOffset(); offset < p.HighWatermark(); {
		v, err := read(p, offset)
		testutil.Must(t, err)
		it, err := v.Records(1 << 20)
		testutil.Must(t, err)
		for it.Next() {
			if r := it.Record(); r.Offset >= offset {
				got = append(got, string(r.Value))
			}
		}
		it.Close()
		offset = v.LastOffset() + 1
	}
	if !slices.Equal(got, want) {
		t.Fatalf("%s has %v, want %v", p.Topic, got, want)
	}
}
