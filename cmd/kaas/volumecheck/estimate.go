package volumecheck

import (
	"fmt"
	"strings"
	"time"

	"kaas/internal/text"
)

// writeBackBytes is about how much goes through the commit journal between two write-backs of a
// partition.
const writeBackBytes = 64 << 20

// smallBatches estimates the bytes per second that a broker commits through its journal. Each byte
// is written to the journal and later to its log, and each write-back costs some operations for
// every partition that has new records.
func (s speed) smallBatches(partitions int, operationsEach float64) float64 {
	journalSeconds := writeBackBytes / s.bytes
	logSeconds := writeBackBytes / s.largeSyncBytes
	partitionSeconds := float64(partitions) * operationsEach / s.operations
	return writeBackBytes / (journalSeconds + logSeconds + partitionSeconds)
}

// estimate says what the measurements mean for producers. It is empty without any.
func (r *Report) estimate() string {
	s := r.speed
	if s.latency == 0 {
		return ""
	}
	var b strings.Builder
	row := func(load, figure string) { fmt.Fprintf(&b, "  %-51s %s\n", load, figure) }
	b.WriteString("\nestimate for durable produces, in bytes after compression:\n")
	row("least ack latency, without the network", milliseconds(s.latency))
	if s.bytes == 0 {
		return b.String()
	}
	b.WriteString("  batches of about 50 KB and more, written once\n")
	row("  many in flight", megabytes(s.largeSyncBytes)+" MB/s")
	row(fmt.Sprintf("  one of 64 KiB at a time to each of %d partitions", fewWriters), megabytes(s.batchSyncBytes)+" MB/s")
	b.WriteString("  smaller batches, written twice\n")
	for _, partitions := range []int{10, 100, 1000, 10000} {
		figure := megabytes(s.smallBatches(partitions, 2))
		if high := megabytes(s.smallBatches(partitions, 1)); high != figure {
			figure += " to " + high
		}
		row(fmt.Sprintf("  %d active partitions", partitions), figure+" MB/s")
	}
	b.WriteString("\nThese are the volume's limits. CPU or the network may limit a broker earlier, and consumers\n" +
		"that read old records take their share. Burst credit or a write cache can make a short test\n" +
		"look better than a lasting load: compare with the volume's baseline, or raise --duration.\n")
	if r.Network {
		fmt.Fprintf(&b, "A standalone broker has no commit journal on a network volume. It syncs each partition's\n"+
			"file instead, about %.0f times a second in all.\n", s.smallSyncs)
	}
	if r.shared {
		b.WriteString("A broker may have used the volume meanwhile. Then the volume can carry more than this.\n")
	}
	return b.String()
}

func megabytes(bytes float64) string {
	if bytes >= 10e6 {
		return fmt.Sprintf("%.0f", bytes/1e6)
	}
	return fmt.Sprintf("%.2g", bytes/1e6)
}

func milliseconds(d time.Duration) string {
	return text.Rounded(max(d.Seconds()*1000, 0.01), 1000, " ms", " s")
}
