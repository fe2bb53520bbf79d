package partition

import (
	"fmt"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/logstore/layout"
)

var codecNames = []string{"uncompressed", "gzip", "snappy", "lz4", "zstd"}

// logLines is a batch of about 64 KiB before compression, whose values are JSON log lines cut to size.
func logLines(t testing.TB, codec batch.Compression, valueBytes int) (records []byte, plainBytes int) {
	random := rand.New(rand.NewPCG(1, 2))
	b := batch.Builder{Compression: codec}
	for b.SizeBytes() < 64<<10 {
		var value []byte
		for len(value) < valueBytes {
			value = fmt.Appendf(value, `{"time":"2026-01-02T03:04:%02d.%06dZ","level":"info","service":"checkout-%d","customer":%d,"amountCents":%d}`,
				random.IntN(60), random.IntN(1e6), random.IntN(20), random.IntN(1e5), random.IntN(1e5))
		}
		b.Append(1000+int64(b.Count()/10), nil, value[:valueBytes])
	}
	records, err := b.Build(nil)
	if err != nil {
		t.Fatal(err)
	}
	return records, b.SizeBytes()
}

func clientRules() *batchRules {
	config := layout.Config{SegmentBytes: 1 << 30, MaxMessageBytes: 1 << 20, TimestampBeforeMaxMs: -1, TimestampAfterMaxMs: 3_600_000}
	return &batchRules{Config: &config, FromClient: true}
}

func cpuTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		b.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkValidation reports the CPU seconds of validation, CRC included, per GB before compression and per GB as sent.
func BenchmarkValidation(b *testing.B) {
	for codec, name := range codecNames {
		for _, valueBytes := range []int{100, 1000} {
			b.Run(fmt.Sprintf("%s/%dB", name, valueBytes), func(b *testing.B) {
				records, plainBytes := logLines(b, batch.Compression(codec), valueBytes)
				rules, began := clientRules(), cpuTime(b)
				b.ReportAllocs()
				for b.Loop() {
					if _, err := validateBatches(records, rules, 2000); err != nil {
						b.Fatal(err)
					}
				}
				secondsPerGBatch := (cpuTime(b) - began).Seconds() / float64(b.N) * 1e9
				b.ReportMetric(secondsPerGBatch/float64(plainBytes), "cpu-s/GB-plain")
				b.ReportMetric(secondsPerGBatch/float64(len(records)), "cpu-s/GB-sent")
			})
		}
	}
}
