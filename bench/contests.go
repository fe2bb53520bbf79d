package bench

import (
	"fmt"
	"slices"
	"strings"

	"kaas/bench/driver"
)

// contest is one load that both sides run, in turn.
type contest struct {
	name     string
	durable  bool // flush.messages=1 on both sides; else Kafka's default, which never forces
	defaults bool // flush.messages is not set: kaas syncs and Kafka does not
	rereads  int  // of a drain, after the first read of each run
	drain    bool // produce first; only reading is measured
	tls      bool
	storm    bool // small keyed requests; load says only the topic
	bytes    float64
	load     driver.Load
	seconds  int // that it takes by default beside Apache Kafka, on two processors
}

// restRows and latencyRows stand for rows that are no contests when rows are chosen.
const (
	restRows    = "at rest"
	latencyRows = "latency"
)

// chosen keeps the contests whose name holds one of the words, which are separated by semicolons, from the begin of a word of the
// name on: 4 KB is no part of 64 KB. It tells of a name that is none of a contest, too.
func chosen(words string) func(name string) bool {
	wanted := strings.FieldsFunc(words, func(r rune) bool { return r == ';' })
	return func(name string) bool {
		return len(wanted) == 0 || slices.ContainsFunc(wanted, func(word string) bool { return strings.Contains(" "+name, " "+strings.TrimSpace(word)) })
	}
}

// compareRows are the names of all rows.
func compareRows() []string {
	names := []string{restRows, latencyRows}
	for _, c := range contests() {
		names = append(names, c.name)
	}
	return names
}

// contests are those of the comparison's transport.
func (o compareOptions) contests() []contest {
	if o.TLS {
		return tlsContests()
	}
	return contests()
}

// rowNames are the rows that --rows can select.
func (o compareOptions) rowNames() (names []string) {
	if !o.TLS {
		return compareRows()
	}
	for _, c := range tlsContests() {
		names = append(names, c.name)
	}
	return names
}

// checkRows refuses a word that chooses none of the names.
func checkRows(words string, names []string) error {
	for word := range strings.SplitSeq(words, ";") {
		if !slices.ContainsFunc(names, chosen(word)) {
			return fmt.Errorf("--rows %s: allowed are parts of these names, separated by semicolons:\n  %s", word, strings.Join(names, "\n  "))
		}
	}
	return nil
}

// contests are the rows; the shares are of --megabytes.
func contests() []contest {
	single := driver.Load{Partitions: 100, Producers: 100, Consumers: 4, InFlight: 5, Acks: 1, BatchBytes: 200, ValueBytes: 100, MaxPartitionBytes: 1 << 20}
	durable100 := single
	durable100.Acks, durable100.BatchBytes, durable100.ValueBytes = -1, 16<<10, 1<<10
	durableSmall, durableLarge := durable100, durable100
	durableSmall.BatchBytes, durableLarge.BatchBytes = 4<<10, 64<<10
	wide := driver.CostOfAByte(1)
	wide.Partitions = 100
	large := driver.CostOfAByte(1)
	large.BatchBytes = 1_000_000
	middle := driver.CostOfAByte(1)
	middle.BatchBytes = 256 << 10
	only := driver.CostOfAByte(1)
	only.Consumers = 0
	backlog := driver.CostOfAByte(1)
	backlog.Consumers, backlog.MaxBytes = 2, 1<<20
	wideBacklog := backlog
	wideBacklog.Partitions, wideBacklog.MaxBytes = 1000, 50<<20 // the Java consumer's fetch.max.bytes
	lz4, zstd := driver.CostOfAByte(1), driver.CostOfAByte(1)
	lz4.Codec, zstd.Codec = "lz4", "zstd"
	eight := driver.CostOfAByte(1)
	eight.FanOut, eight.Consumers = 8, 1
	small := stormLoad()
	small.Producers = 200
	return []contest{
		{name: "produce and follow, 64 KB batches, 16 partitions", bytes: 1, seconds: 60, load: driver.CostOfAByte(1)},
		{name: "produce and follow, 256 KB batches, 16 partitions", bytes: 1, seconds: 30, load: middle},
		{name: "produce only, 64 KB batches, 16 partitions", bytes: 1, seconds: 33, load: only},
		{name: "produce and follow, 1 MB batches, 16 partitions", bytes: 1, seconds: 28, load: large},
		{name: "produce and follow, 64 KB batches, 100 partitions", bytes: 1, seconds: 42, load: wide},
		{name: "produce and follow, lz4, GB of compressed bytes", bytes: 0.4, seconds: 32, load: lz4},
		{name: "produce and follow, zstd, GB of compressed bytes", bytes: 0.4, seconds: 41, load: zstd},
		{name: "produce and follow, 64 KB batches, 16 partitions, acks=all", durable: true, bytes: 0.4, seconds: 45, load: driver.CostOfAByte(-1)},
		{name: "16 KB batches, 100 partitions and connections, acks=all", durable: true, bytes: 0.6, seconds: 115, load: durable100},
		{name: "4 KB batches, 100 partitions and connections, acks=all", durable: true, bytes: 0.15, seconds: 119, load: durableSmall},
		{name: "64 KB batches, 100 partitions and connections, acks=all", durable: true, bytes: 1, seconds: 80, load: durableLarge},
		{name: "one 100-byte record a batch, 100 partitions and connections", bytes: 0.02, seconds: 43, load: single},
		{name: "storm: 1 to 10 keyed records of 100 B, 200 connections", storm: true, bytes: 0.15, seconds: 57, load: small},
		{name: "read a backlog, 1 MiB fetches on 2 connections", drain: true, bytes: 1, seconds: 12, load: backlog},
		{name: "read a backlog of 1,000 partitions, 50 MiB fetches", drain: true, bytes: 2, seconds: 30, load: wideBacklog},
		{name: "8 readers at the tail", bytes: 0.5, seconds: 44, load: eight},
	}
}

// stable says for both sides of a contest what an acknowledgement means. A rival may have refused to be told.
func (c contest) stable(refused bool) string {
	switch {
	case refused && c.durable:
		return "durable on kaas' side: flush.messages=1, acknowledged after the bytes are on stable storage; the rival refuses flush.messages, and acknowledges as it does by default"
	case refused:
		return "not durable on kaas' side: acknowledged from the page cache; the rival refuses flush.messages, and acknowledges as it does by default"
	case c.durable:
		return "durable on both sides: flush.messages=1, acknowledged after the bytes are on stable storage"
	}
	return "not durable on either side: acknowledged from the page cache"
}
