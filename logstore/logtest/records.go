package logtest

import (
	"slices"
	"testing"

	"kaas/codec/batch"
	"kaas/logstore"
)

// Records returns a batch from 1970.
func Records(values ...string) []byte { return Stamped(1000, values...) }

// Stamped returns a batch whose records have one timestamp.
func Stamped(timestampMs int64, values ...string) []byte {
	return build(batch.Builder{}, timestampMs, values)
}

// Produced returns a batch of an idempotent producer.
func Produced(id int64, epoch int16, sequence int32, transactional bool, values ...string) []byte {
	b := batch.Builder{
		HasProducer:   true,
		ProducerID:    id,
		ProducerEpoch: epoch,
		BaseSequence:  sequence,
		Transactional: transactional,
	}
	return build(b, 1000, values)
}

func build(b batch.Builder, timestampMs int64, values []string) []byte {
	for _, v := range values {
		b.Append(timestampMs, nil, []byte(v))
	}
	one, err := b.Build(nil)
	if err != nil {
		panic(err)
	}
	return one
}

// Put appends a batch and waits for its commit.
func Put(t testing.TB, p *logstore.Partition, one []byte) logstore.AppendResult {
	t.Helper()
	return PutWith(t, p, one, logstore.AppendOptions{LeaderEpoch: p.LeaderEpoch()})
}

// PutWith is Put with other options.
func PutWith(t testing.TB, p *logstore.Partition, one []byte, o logstore.AppendOptions) logstore.AppendResult {
	t.Helper()
	result, err := p.AppendRecords(one, o)
	must(t, err)
	must(t, Await(p, result))
	return result
}

// Await waits for the commit of an append.
func Await(p *logstore.Partition, result logstore.AppendResult) error {
	committed := make(chan error, 1)
	p.WhenCommitted(result.Waiter(func(err error) { committed <- err }))
	return <-committed
}

// Read returns a copy of the batch that has an offset.
func Read(p *logstore.Partition, offset int64) (batch.View, error) {
	s, err := p.Reader().Read(logstore.ReadRequest{
		Offset:      offset,
		MaxBytes:    1,
		MinOneBatch: true,
		Isolation:   logstore.ReadUncommitted,
	})
	if err != nil {
		return nil, err
	}
	defer s.Release()
	one := make([]byte, s.Len)
	_, err = p.Reader().CopyIntact(&s, one)
	return one, err
}

// Values returns the values from the log start on.
func Values(t testing.TB, p *logstore.Partition) (values []string) {
	t.Helper()
	for offset := p.LogStartOffset(); offset < p.HighWatermark(); {
		v, err := Read(p, offset)
		must(t, err)
		must(t, v.Validate())
		it, err := v.Records(1 << 20)
		must(t, err)
		for it.Next() {
			if r := it.Record(); r.Offset >= offset {
				values = append(values, string(r.Value))
			}
		}
		it.Close()
		offset = v.LastOffset() + 1
	}
	return values
}

// Expect compares the values from the log start on.
func Expect(t testing.TB, p *logstore.Partition, want ...string) {
	t.Helper()
	if got := Values(t, p); !slices.Equal(got, want) {
		t.Fatalf("%s has %v, want %v", p.Topic, got, want)
	}
}
