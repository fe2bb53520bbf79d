package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
)

func rejectedBatch(t *testing.T, codec batch.Compression, records ...batch.Record) []byte {
	t.Helper()
	b := batch.Builder{Compression: codec}
	for _, r := range records {
		b.Append(r.TimestampMs, r.Key, r.Value)
	}
	out, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func TestTimestampsOutOfBoundsNameTheirRecords(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.InMemory = true })
	c := DefaultConfig()
	c.TimestampBeforeMaxMs = 10_000
	p, err := h.s.Ensure("t", topicID, 0, c)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now().UnixMilli()
	records := rejectedBatch(t, batch.Gzip, batch.Record{TimestampMs: now - 60_000}, batch.Record{TimestampMs: now}, batch.Record{TimestampMs: now + 7_200_000})
	_, err = p.AppendRecords(records, AppendOptions{})
	var rejected *RejectedError
	if !errors.Is(err, ErrInvalidTimestamp) || !errors.As(err, &rejected) {
		t.Fatal(err)
	}
	if len(rejected.Records) != 2 || rejected.Records[0].BatchIndex != 0 || rejected.Records[1].BatchIndex != 2 ||
		rejected.Message != "One or more records have been rejected due to invalid timestamp" {
		t.Fatalf("%+v", rejected)
	}
	if p.LogEndOffset() != 0 {
		t.Fatal("the end moved")
	}
}

func TestCompactedTopicsWantKeys(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.InMemory = true })
	c := DefaultConfig()
	c.CleanupCompact = true
	p, err := h.s.Ensure("t", topicID, 0, c)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now().UnixMilli()
	keyed, keyless := batch.Record{TimestampMs: now, Key: []byte{}}, batch.Record{TimestampMs: now}
	for _, codec := range []batch.Compression{batch.None, batch.Zstd} {
		_, err = p.AppendRecords(rejectedBatch(t, codec, keyed, keyless), AppendOptions{})
		var rejected *RejectedError
		if !errors.Is(err, ErrInvalidRecord) || !errors.As(err, &rejected) {
			t.Fatal(err)
		}
		if len(rejected.Records) != 1 || rejected.Records[0].BatchIndex != 1 || !strings.Contains(rejected.Message, "due to 1 record errors") {
			t.Fatalf("%+v", rejected)
		}
		if _, err := p.AppendRecords(rejectedBatch(t, codec, keyed), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	if p.LogEndOffset() != 2 {
		t.Fatalf("end offset %d", p.LogEndOffset())
	}
}

// TestBatchesThatSayABrokerStampedThem: what Kafka 4.4 answers to a producer that sets the timestamp type itself, and what it stores.
func TestBatchesThatSayABrokerStampedThem(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.InMemory = true })
	now := time.Now().UnixMilli()
	stamped := func(codec batch.Compression, largest int64) batch.View {
		v := batch.View(rejectedBatch(t, codec, batch.Record{TimestampMs: now - 5000, Key: []byte("k")}, batch.Record{TimestampMs: now - 4000, Key: []byte("ke"), Value: []byte("val")}))
		v.SetLogAppendTime(largest)
		return v
	}
	of := func(topic string, change func(*Config)) *Partition {
		c := DefaultConfig()
		change(&c)
		p, err := h.s.Ensure(topic, topicID, 0, c)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	create, onAppend := of("create", func(c *Config) { c.TimestampBeforeMaxMs = 60_000 }), of("append", func(c *Config) { c.LogAppendTime = true })
	for _, c := range []struct {
		p       *Partition
		batch   batch.View
		message string // of the first record, "": taken
	}{
		{create, stamped(batch.None, now-3000), ""},
		{create, stamped(batch.None, now-70_000), "is out of range. The timestamp should be within ["},
		{create, stamped(batch.None, -1), "Invalid timestamp type in message DefaultRecord(offset=0, timestamp=-1, key=1 bytes, value=0 bytes). Producer should not set timestamp type to LogAppendTime."},
		{onAppend, stamped(batch.None, now-3000), fmt.Sprintf("Invalid timestamp type in message DefaultRecord(offset=0, timestamp=%d, key=1 bytes, value=0 bytes). Producer should not set timestamp type to LogAppendTime.", now-3000)},
		{onAppend, stamped(batch.Zstd, now-3000), fmt.Sprintf("Invalid timestamp type in message PartialDefaultRecord(offset=0, timestamp=%d, key=1 bytes, value=-1 bytes). Producer should not set timestamp type to LogAppendTime.", now-3000)},
	} {
		r, err := c.p.AppendRecords(c.batch, AppendOptions{})
		var rejected *RejectedError
		switch {
		case c.message == "" && err != nil:
			t.Fatal(err)
		case c.message == "":
			if v := c.batch; v.TimestampType() != batch.CreateTime || v.MaxTimestamp() != now-3000 || v.Validate() != nil || r.LogAppendTimeMs != -1 {
				t.Fatalf("attributes %#x, time %d, appended at %d", v.Attributes(), v.MaxTimestamp(), r.LogAppendTimeMs)
			}
		case !errors.Is(err, ErrInvalidTimestamp) || !errors.As(err, &rejected) || len(rejected.Records) != 2 || !strings.Contains(rejected.Records[0].Message, c.message):
			t.Fatalf("%v %+v, want %q", err, rejected, c.message)
		}
	}
	// Attributes without a meaning stay unless the broker writes them.
	for _, c := range []struct {
		p    *Partition
		want int16
	}{{create, -1<<15 | 0x80}, {onAppend, 0x08}} {
		v := batch.View(rejectedBatch(t, batch.None, batch.Record{TimestampMs: now}))
		v[21], v[22] = 0x80, 0x80
		binary.BigEndian.PutUint32(v[17:], crc32c.Sum(v[21:]))
		if _, err := c.p.AppendRecords(v, AppendOptions{}); err != nil || v.Attributes() != c.want || !v.VerifyCRC() {
			t.Fatalf("%v, attributes %#x, want %#x", err, v.Attributes(), c.want)
		}
	}
}

// TestRecordsOfCompactedTopics are looked into, all of them: the batch is refused for whatever is wrong, and its largest timestamp is theirs.
func TestRecordsOfCompactedTopics(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.InMemory = true })
	c := DefaultConfig()
	c.CleanupCompact, c.TimestampAfterMaxMs = true, 60_000
	p, err := h.s.Ensure("t", topicID, 0, c)
	if err != nil {
		t.Fatal(err)
	}
	now := time.Now().UnixMilli()
	for _, codec := range []batch.Compression{batch.None, batch.Gzip} {
		_, err = p.AppendRecords(rejectedBatch(t, codec, batch.Record{TimestampMs: now + 90_000}, batch.Record{TimestampMs: now + 90_000, Key: []byte("k")}), AppendOptions{})
		var rejected *RejectedError
		if !errors.Is(err, ErrInvalidTimestamp) || !errors.As(err, &rejected) || len(rejected.Records) != 2 ||
			rejected.Records[0].Message != "Compacted topic cannot accept message without key in topic partition t-0" || !strings.HasPrefix(rejected.Records[1].Message, "Timestamp ") {
			t.Fatalf("%v %+v", err, rejected)
		}
		v := batch.View(rejectedBatch(t, codec, batch.Record{TimestampMs: now, Key: []byte("k")}))
		v.SetMaxTimestamp(now + 90_000)
		if _, err := p.AppendRecords(v, AppendOptions{}); err != nil || v.MaxTimestamp() != now || v.Validate() != nil {
			t.Fatalf("%v, largest timestamp %d, want %d", err, v.MaxTimestamp(), now)
		}
		v = batch.View(rejectedBatch(t, codec, batch.Record{TimestampMs: now, Key: []byte("k")}))
		for i := range v[batch.HeaderBytes:] {
			v[batch.HeaderBytes+i] = 0x55
		}
		binary.BigEndian.PutUint32(v[17:], crc32c.Sum(v[21:]))
		if _, err := p.AppendRecords(v, AppendOptions{}); !errors.Is(err, ErrInvalidRecord) {
			t.Fatalf("bytes that are no records: %v", err)
		}
	}
	if p.LogEndOffset() != 2 {
		t.Fatalf("end offset %d", p.LogEndOffset())
	}
}

// A batch that has waited for its verification gets the time of the attempt that succeeds.
func TestCheckedBatchIsAppendedAfterItsVerification(t *testing.T) {
	t.Parallel()
	var nowMs atomic.Int64
	nowMs.Store(1000)
	h := start(t, func(o *Options) {
		o.InMemory = true
		o.Clock = func() time.Time { return time.UnixMilli(nowMs.Load()) }
	})
	p := h.partition("t", func(c *Config) { c.LogAppendTime = true })
	one := produced(7, 0, 0, true, "x")
	checked, err := p.Validator().Check(one, OriginClient, nil)
	testutil.Must(t, err)
	if _, err := p.Append(&checked, &AppendOptions{Verify: true}); !errors.Is(err, ErrUnverified) {
		t.Fatalf("without a guard: %v", err)
	}
	nowMs.Store(2000)
	guard := p.Producers().BeginVerification(7, 0, 0, true)
	r, err := p.Append(&checked, &AppendOptions{Verify: true, Guard: guard})
	testutil.Must(t, err)
	v := batch.View(one)
	testutil.Must(t, v.Validate())
	if v.TimestampType() != batch.LogAppendTime || v.MaxTimestamp() != 2000 || r.LogAppendTimeMs != 2000 {
		t.Errorf("the batch has the timestamp %d, and the result is %+v", v.MaxTimestamp(), r)
	}
}
