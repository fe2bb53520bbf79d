package lag

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

func TestReportKeepsTheWorst(t *testing.T) {
	t.Parallel()
	groups := []Group{
		{ID: "busy", Partitions: []Partition{
			{Topic: "a", Partition: 0, Offsets: 500, Seconds: 1},
			{Topic: "a", Partition: 1, Offsets: 400, Seconds: 2},
			{Topic: "a", Partition: 2, Offsets: Unknown, Seconds: Unknown},
			{Topic: "a", Partition: 3, Offsets: 50, Seconds: Unknown},
			{Topic: "b", Partition: 0},
		}},
		{ID: "stuck", Partitions: []Partition{{Topic: "b", Partition: 0, Offsets: 1, Seconds: 900}}},
	}
	var got []string
	Report(groups, 2, func(family string, value float64, labels ...string) {
		got = append(got, fmt.Sprint(strings.TrimPrefix(family, "kaas_group_"), labels, value))
	})
	want := []string{
		"lag_unknown_partitions[] 1", "lag_omitted[topic] 1", "lag_omitted[partition] 3",
		"lag_offsets[busy a] 950", `lag_offsets[stuck b] 1`,
		`lag_seconds[stuck b] 900`, "lag_seconds[busy a] 2",
		"partition_lag_offsets[busy a 0] 500", "partition_lag_offsets[busy a 1] 400",
		`partition_lag_seconds[stuck b 0] 900`, "partition_lag_seconds[busy a 1] 2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestMessages(t *testing.T) {
	t.Parallel()
	positions := []Position{{meta.UUID{1, 15: 2}, 3, 1 << 40}, {meta.UUID{4}, 5, 0}}
	request := encodePositions(positions)
	if got, err := decodePositions(append(request, "a later field"...)); err != nil || !slices.Equal(got, positions) {
		t.Errorf("%v, %v", got, err)
	}
	for size := range request {
		if _, err := decodePositions(request[:size]); err == nil {
			t.Errorf("a request of %d bytes was accepted", size)
		}
	}
	backlogs := []Backlog{{7, 0, 5}, {Unknown, Unknown, 0}}
	if got, err := decodeBacklogs(encodeBacklogs(backlogs), 2); err != nil || !slices.Equal(got, backlogs) {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := decodeBacklogs(encodeBacklogs(backlogs), 1); err == nil {
		t.Error("two answers for one position were accepted")
	}
}

func TestSlowDiskDoesNotHoldUpASnapshot(t *testing.T) {
	t.Parallel()
	log := logWithOneRecord(t)
	r := NewReader(func(_ meta.UUID, partition int32) *logstore.Partition {
		return map[int32]*logstore.Partition{0: log}[partition]
	}, func() time.Time { return time.UnixMilli(5000) }, obs.Discard())
	disk := make(chan struct{})
	var reads atomic.Int64
	r.wait, r.read = time.Millisecond, func(*logstore.Partition, int64) (header, error) {
		reads.Add(1)
		<-disk
		return header{timestampMs: 2000, nextOffset: 1}, nil
	}
	positions := []Position{{Offset: 0}, {Offset: 1}, {Partition: 1}}
	for range 3 {
		if got, want := r.Backlogs(positions), []Backlog{{1, Unknown, 0}, {1, 0, 0}, {Unknown, Unknown, 0}}; !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	close(disk)
	testutil.Await(t, "the age is known", func() bool { return r.Backlogs(positions)[0] == Backlog{1, 3000, 0} })
	if r.Backlogs(positions); reads.Load() != 1 {
		t.Errorf("the header was read %d times", reads.Load())
	}
}

func TestLongRunOfSkippedBatchesIsReadOnce(t *testing.T) {
	t.Parallel()
	log := logWithOneRecord(t)
	r := NewReader(func(meta.UUID, int32) *logstore.Partition { return log }, func() time.Time { return time.UnixMilli(5000) }, obs.Discard())
	const run = lagReads + 1000
	reads := 0
	r.wait, r.read = time.Minute, func(*logstore.Partition, int64) (header, error) {
		reads++
		return header{timestampMs: 2000, skip: reads <= run}, nil
	}
	for _, want := range []int64{Unknown, 3000, 3000} {
		if got := r.Backlogs([]Position{{}})[0].AgeMs; got != want {
			t.Errorf("after %d reads the age is %d, want %d", reads, got, want)
		}
	}
	if reads != run+1 {
		t.Errorf("%d headers were read, want %d", reads, run+1)
	}
}

func logWithOneRecord(t *testing.T) *logstore.Partition {
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{t.TempDir()}, Logger: obs.Discard()})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, store.Close(context.Background())) })
	log, err := store.Ensure("orders", meta.NewUUID(), 0, logstore.DefaultConfig())
	testutil.Must(t, err)
	var builder batch.Builder
	builder.Reset()
	builder.Append(time.Now().UnixMilli(), nil, []byte("x"))
	records, err := builder.Build(nil)
	testutil.Must(t, err)
	_, err = log.AppendRecords(records, logstore.AppendOptions{Origin: logstore.OriginClient})
	testutil.Must(t, err)
	testutil.Await(t, "the record is committed", func() bool { return log.HighWatermark() == 1 })
	return log
}

func TestUncommittedPartitionsAreBounded(t *testing.T) {
	t.Parallel()
	topic := &meta.Topic{Name: "wide"}
	topic.Partitions = slices.Grow(topic.Partitions, 5)[:5]
	for room, want := range map[int]int{0: 0, 3: 3, 4: 4, 9: 4} {
		g := Group{Partitions: []Partition{{Topic: "wide", Partition: 1}}}
		added := g.AddUncommitted(nil, func(string) *meta.Topic { return topic }, room)
		if added != want || len(g.Partitions) != 1+want || g.Cut != (want < 4) {
			t.Errorf("with room for %d, %d were added: %+v", room, added, g)
		}
	}
}
