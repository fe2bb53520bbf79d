package goals

import "slices"

// PageTables are all tables of docs/benchmarks.md and docs/reference/benchmarks.md. To publish a new
// figure, add its row here and its scenario to PageParts. A new table also needs the lines
// "<!-- NAME: make bench-docs -->" and "<!-- NAME end -->" in one of the pages.
var PageTables = []PageTable{
	cloudDiskTable, localDiskTable, defaultsTable, oneBrokerTable, clusterTable, bucketTable, shareTable, mirrorTable, firstUseTable,
	stagesTable, linkTable, standbyTable,
}

// The comparisons under the sustained loads. In the first two, both sides give the same guarantee.
var (
	syncedKafka   = Rival{SyncedKafkaSide, "Kafka, synced", "better, both sync", false}
	unsyncedKafka = Rival{"kafka", "Kafka, as shipped", "better, neither syncs", true}
	shippedKafka  = Rival{"kafka", "Kafka, as shipped", "better, only kaas syncs", false}
)

var onlyKafka = []Rival{{"kafka", "Kafka", "better", false}}

// The README concludes from the first of these tables.
var (
	cloudDiskTable = sustainedTable("cloud-disk", ReadmeCloud)
	localDiskTable = sustainedTable("local-disk", ReadmeOwn)
)

func sustainedTable(name, scenario string) PageTable {
	const (
		steady  = "5,000 records/s, 12 partitions"
		wide    = "20,000 records/s, 1,000 partitions"
		batches = "64 KB batches, 4 partitions"
	)
	rows := []PageRow{
		{Load: steady, Label: "median latency", Figure: "steady: ack p50",
			Claim: "lower median latency", Cost: "%.1f times the median latency"},
		{Load: steady, Label: "p99 latency", Figure: "steady: ack p99",
			Claim: "lower p99 latency", Cost: "%.1f times the p99 latency"},
		{Load: steady, Label: "CPU use", Figure: "steady: share of a core",
			Claim: "lower CPU use", Cost: "%.1f times the CPU"},
		{Load: steady, Label: writtenLabel, Figure: "steady: " + DeviceBytes, Unit: bytesUnit,
			Claim: "less disk traffic", Cost: "%.1f times the disk traffic"},
		{Load: wide, Label: "median latency", Figure: "wide: ack p50",
			Claim: "lower latency with 1,000 partitions", Cost: "%.1f times the latency with 1,000 partitions"},
		{Load: wide, Label: "p99 latency", Figure: "wide: ack p99"},
		{Load: wide, Label: "CPU use", Figure: "wide: share of a core"},
		{Load: batches, Label: "throughput", Figure: "batches: throughput",
			Claim: "more throughput", Cost: "%.1f times the time for large batches"},
	}
	for i := range rows {
		rows[i].Scenario = scenario
	}
	return PageTable{Name: name, Rivals: []Rival{syncedKafka, unsyncedKafka}, Rows: rows}
}

const (
	writtenLabel = "written to disk per byte"
	perGBLabel   = "CPU time"

	fourPartitions    = "64 KB batches, 4 partitions"
	sixteenPartitions = "64 KB batches, 16 partitions"
	hundredPartitions = "16 KB batches, 100 partitions"
	tlsLoad           = "TLS, 64 KB batches, read at the tail"
)

// defaultsTable has short runs of both brokers with their default settings. It is also drawn as a plot,
// with a heading for each sequence of rows with the same label.
var defaultsTable = PageTable{Name: "headline", Rivals: onlyKafka, Rows: []PageRow{
	{Load: fourPartitions, Label: "throughput", Scenario: "produce-4", Figure: Throughput, Floor: "raw-durable"},
	{Load: sixteenPartitions, Label: "throughput", Scenario: "produce-16", Figure: Throughput, Floor: "raw-durable"},
	{Load: hundredPartitions, Label: "throughput", Scenario: "produce-100", Figure: Throughput, Floor: "raw-durable"},
	{Load: tlsLoad, Label: "throughput", Scenario: "tls-tail", Figure: Throughput},
	{Load: fourPartitions, Label: writtenLabel, Scenario: "produce-4", Figure: DeviceBytes, Floor: "raw-durable", Unit: bytesUnit},
	{Load: sixteenPartitions, Label: writtenLabel, Scenario: "produce-16", Figure: DeviceBytes, Floor: "raw-durable", Unit: bytesUnit},
	{Load: fourPartitions, Label: perGBLabel, Scenario: "produce-4", Figure: CPUPerGB, Floor: "raw-durable"},
	{Load: sixteenPartitions, Label: perGBLabel, Scenario: "produce-16", Figure: CPUPerGB, Floor: "raw-durable"},
	cpuExampleRow,
	{Load: "lz4 batches, 4 partitions", Label: perGBLabel, Scenario: "produce-lz4", Figure: CPUPerGB, Floor: "raw-durable"},
	{Load: "zstd batches, 4 partitions", Label: perGBLabel, Scenario: "produce-zstd", Figure: CPUPerGB, Floor: "raw-durable"},
	{Load: "8 readers at the tail", Label: perGBLabel, Scenario: "tail-readers", Figure: CPUPerGB, Floor: "raw-loop"},
	{Load: "reading a cached backlog", Label: perGBLabel, Scenario: "backlog", Figure: CPUPerGB, Floor: "raw-loop"},
	{Load: tlsLoad, Label: perGBLabel, Scenario: "tls-tail", Figure: CPUPerGB},
	{Load: "one 100-byte record per request", Label: "served per CPU second", Scenario: "small-requests",
		Figure: "requests per CPU second", Floor: "raw-loop", Unit: requestsUnit},
	{Load: "1,000 records/s", Label: "median latency", Scenario: "ack-latency", Figure: "ack p50", Floor: "bare-fdatasync"},
	{Load: "1,000 records/s", Label: "p99 latency", Scenario: "ack-latency", Figure: "ack p99", Floor: "bare-fdatasync"},
}}

// cpuExampleRow is the row with which the rule for CPU is explained.
var cpuExampleRow = PageRow{Load: hundredPartitions, Label: perGBLabel, Scenario: "produce-100", Figure: CPUPerGB, Floor: "raw-durable"}

var oneBrokerTable = PageTable{Name: "volumes", Rows: []PageRow{
	{Label: "p99 latency of 50 producers with 10,000 records/s in all, 100 partitions, local disk",
		Scenario: "own-producers", Figure: "ack p99"},
	{Label: "CPU use under that load", Scenario: "own-producers", Figure: "share of a core"},
	{Label: "time to recover from a power failure under 20,000 records/s, 1,000 partitions, cloud disk",
		Scenario: "cloud-recovery", Figure: "time to recover"},
	{Label: "time to restart after `kill -9` under that load", Scenario: "cloud-recovery", Figure: RestartTime},
	{Label: "peak throughput of the local disk, without a broker",
		Scenario: "disk", Figure: Throughput, Side: "bare-fdatasync"},
}}

var linkTable = PageTable{Name: "link", Rivals: []Rival{{TunedKafkaSide, "Kafka, tuned", "better", false}}, Rows: []PageRow{
	acrossLink("one franz-go consumer, 2 ms", "link-consumers, franz-go, 2 ms"),
	acrossLink("one librdkafka consumer, 10 ms", "link-consumers, librdkafka, 10 ms"),
	acrossLink("one franz-go consumer, 30 ms", "link-consumers, franz-go, 30 ms"),
	acrossLink("one franz-go consumer with TLS, 2 ms", "link-tls, franz-go, 2 ms"),
	acrossLink("one franz-go consumer with TLS, 70 ms", "link-tls, franz-go, 70 ms"),
	acrossLink("100 producers, 2 ms", "link-producers, 100 producers, 2 ms"),
	acrossLink("100 producers, 70 ms", "link-producers, 100 producers, 70 ms"),
}}

var standbyTable = PageTable{Name: "standby", Rows: []PageRow{
	{Label: "throughput of a standby that catches up, 30 ms", Scenario: "link-standby, 30 ms", Figure: Throughput},
	{Label: "the same from a tuned kaas", Scenario: "link-standby, 30 ms", Figure: Throughput, Side: TunedKaasSide},
}}

func acrossLink(load, scenario string) PageRow {
	return PageRow{Load: load, Label: "throughput", Scenario: scenario, Figure: Throughput}
}

var clusterTable = PageTable{Name: "cluster", Rows: []PageRow{
	{Label: "median pause when a partition of 500 MB moves",
		Scenario: "cluster-moves", Figure: "pause of a planned move p50, large partition"},
	{Label: "p99 of that pause",
		Scenario: "cluster-moves", Figure: "pause of a planned move p99, large partition"},
	{Label: "time to fail over 2,000 of 6,000 partitions after `kill -9`", Scenario: "cluster-failover",
		Figure: "SIGKILL of a broker with 2,000 partitions, to an acknowledged produce on each"},
	{Label: "of that, time to detect the failure", Scenario: "cluster-failover",
		Figure: "SIGKILL of a broker with 2,000 partitions, detection"},
	{Label: "time to fail over if the killed broker is the controller", Scenario: "cluster-failover",
		Figure: "SIGKILL of the controller with 2,000 partitions, to an acknowledged produce on each"},
	{Label: "time to take over 1,000 partitions that were getting 20,000 records/s, after the detection",
		Scenario: "own-takeover", Figure: TakeoverTime},
	{Label: "time to create 1,000 topics", Scenario: "cluster-topics", Figure: "time until served, 1,000 topics"},
	{Label: "time to create 10,000 topics", Scenario: "cluster-topics", Figure: "time until served, 10,000 topics"},
	{Label: "CPU use of three idle brokers", Scenario: "cluster-idle", Figure: "CPU of three idle brokers"},
}}

var bucketTable = PageTable{Name: "bucket", Rows: []PageRow{
	{Label: "p99 age of the newest restorable record, with 1,000 partitions and transactions",
		Scenario: "bucket-cuts", Figure: "age of the newest restorable record, p99"},
	{Label: "requests to the bucket per day, with 1,000 active partitions",
		Scenario: "bucket-cuts", Figure: "requests per day, 1,000 active partitions", Unit: requestsUnit},
	{Label: "throughput of one consumer of tiered records", Scenario: "bucket-read", Figure: "sequential read"},
	{Label: "throughput of four parallel GETs, without a broker",
		Scenario: "bucket-read", Figure: "GETs of 8 MiB, four at a time", Side: "bucket"},
	{Label: "p99 latency of a reader at the tail, alone",
		Scenario: "bucket-read", Figure: "read at the tail alone, p99"},
	{Label: "p99 latency of that reader beside the consumer of tiered records",
		Scenario: "bucket-read", Figure: "read at the tail beside a read from the bucket, p99"},
	{Label: "p99 latency of that reader beside the GETs, in which the broker has no part",
		Scenario: "bucket-read", Figure: "read at the tail beside plain GETs, p99"},
	{Label: "time from a restore to the first read, with 128 MiB tiered",
		Scenario: "bucket-restore", Figure: "restore to serving, 128 MiB tiered"},
	{Label: "time from a restore to the first read, with 1,280 MiB tiered",
		Scenario: "bucket-restore", Figure: "restore to serving, 1,280 MiB tiered"},
}}

var shareTable = PageTable{Name: "share", Rivals: onlyKafka, Rows: []PageRow{
	{Load: "1 consumer", Label: "throughput", Scenario: "share-perf", Figure: "throughput, 1 consumer"},
	{Load: "16 consumers", Label: "throughput", Scenario: "share-perf", Figure: "throughput, 16 consumers"},
	{Load: "1 consumer", Label: "CPU time per record", Scenario: "share-perf", Figure: "CPU per record, 1 consumer"},
	{Load: "16 consumers", Label: "CPU time per record", Scenario: "share-perf", Figure: "CPU per record, 16 consumers"},
}}

var mirrorTable = PageTable{Name: "mirror", Rows: []PageRow{
	{Label: "throughput of a mirror that catches up", Scenario: "mirror-catch-up", Figure: Throughput},
	{Label: "throughput of producing the same batches to kaas",
		Scenario: "mirror-catch-up", Figure: Throughput, Side: "kaas-produce"},
	{Label: "CPU time of a mirror of zstd batches", Scenario: "mirror-cpu", Figure: CPUPerGB},
	{Label: "CPU time of MirrorMaker 2 for the same batches",
		Scenario: "mirror-cpu", Figure: CPUPerGB, Side: "mirrormaker"},
	{Label: "p99 time from the producer to a reader of the copy, 5,000 records/s, 100 partitions",
		Scenario: "mirror-lag", Figure: "lag p99"},
	{Label: "p99 time to a reader of the source", Scenario: "mirror-lag", Figure: "lag p99", Side: "source"},
}}

var firstUseTable = PageTable{Name: "first-use", Rivals: onlyKafka, Rows: []PageRow{
	{Label: "time until a consumer group has read a first record",
		Scenario: "first-use", Figure: "exec to a first record read by a group"},
	{Label: "resident memory after that read", Scenario: "first-use", Figure: "resident memory at the first read"},
	{Label: "time until a first transaction is committed",
		Scenario: "first-use", Figure: "exec to a first committed transaction"},
	{Label: "resident memory after that commit", Scenario: "first-use", Figure: "resident memory at the first commit"},
}}

// The labels in stagesTable from which the capacity of a broker is derived.
const (
	wholeCostLabel    = "whole broker"
	largestShareLabel = "largest share"
)

// stagesTable has the CPU time of each stage under loads that saturate the broker.
var stagesTable = PageTable{Name: "stages", Across: true, Rows: slices.Concat(
	stagesOf("one 100-byte record per request", "busiest, 100 B"),
	stagesOf(hundredPartitions, "busiest, 16 KB"),
	stagesOf("8 producers and 8 consumers, keyed 200-byte records", "busiest, clients"),
)}

func stagesOf(load, scenario string) []PageRow {
	return []PageRow{
		{Load: load, Label: wholeCostLabel, Scenario: scenario, Figure: "CPU of the broker"},
		{Load: load, Label: "event loops", Scenario: scenario, Figure: "CPU of event loops"},
		{Load: load, Label: "commit round", Scenario: scenario, Figure: "CPU of the round"},
		{Load: load, Label: "journal's write", Scenario: scenario, Figure: "CPU of the journal's write"},
		{Load: load, Label: "commit workers", Scenario: scenario, Figure: "CPU of other goroutines of commits"},
		{Load: load, Label: "tail writers", Scenario: scenario, Figure: "CPU of tail writers"},
		{Load: load, Label: largestShareLabel, Scenario: scenario, Figure: LargestShare},
	}
}
