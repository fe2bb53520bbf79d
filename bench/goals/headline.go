package goals

import (
	"fmt"
	"slices"
	"strings"
)

// A figure of the headline has a row for each side, and ratios whose names end in these suffixes.
const (
	ToKafka = ", ratio to kafka"
	ToFloor = ", ratio to the floor"
)

// The figures of the headline.
const (
	Throughput   = "throughput"
	CPUPerGB     = "CPU per GB"
	CPUShare     = "share of a core"
	DeviceBytes  = "bytes written per byte produced"
	RequestsRate = "requests per CPU second"
	AckP50       = "ack p50"
	AckP99       = "ack p99"
	ProducerCPU  = "CPU per GB with the producer"
	ConsumerCPU  = "CPU per GB with the consumer"
)

// WarmUp is the row of a rival's warm-up. It has a note if the rival is not known to be warm.
const WarmUp = "warm-up by this load"

// OnDiskSetting marks a run in which Kafka's throughput, too, counts until its bytes are on the disk.
const OnDiskSetting = "kafkaUntilOnDisk"

// headlineRow is one line of the headline table.
type headlineRow struct {
	scenario, name string
	load           string
}

func headlineRows() []headlineRow {
	const (
		steady      = "5,000 records/s, franz-go"
		three       = "3 brokers, 64 KB batches, read at the tail"
		threeSteady = "3 brokers, 5,000 records/s"
	)
	return []headlineRow{
		{"produce-4", Throughput, fourPartitions},
		{"produce-16", Throughput, sixteenPartitions},
		{"produce-100", Throughput, hundredPartitions},
		{"tls-tail", Throughput, tlsLoad},
		{"three-brokers", Throughput, three},
		{"disk", Throughput, "the disk's peak, 16 MiB writes"},
		{"produce-4", DeviceBytes, fourPartitions},
		{"produce-16", DeviceBytes, sixteenPartitions},
		{"produce-4", CPUPerGB, fourPartitions},
		{"produce-16", CPUPerGB, sixteenPartitions},
		{"produce-lz4", CPUPerGB, "lz4 batches, 4 partitions"},
		{"produce-zstd", CPUPerGB, "zstd batches, 4 partitions"},
		{"tail-readers", CPUPerGB, "8 readers at the tail"},
		{"backlog", CPUPerGB, "reading a cached backlog"},
		{"tls-tail", CPUPerGB, tlsLoad},
		{"three-brokers", CPUPerGB, three},
		{"perf-tools", ProducerCPU, "kafka-producer-perf-test"},
		{"perf-tools", ConsumerCPU, "kafka-consumer-perf-test"},
		{"small-requests", RequestsRate, "one 100-byte record per request"},
		{"steady", CPUShare, steady},
		{"three-brokers", CPUShare, threeSteady},
		{"ack-latency", AckP50, "1,000 records/s"},
		{"ack-latency", AckP99, "1,000 records/s"},
		{"steady", AckP99, steady},
		{"three-brokers", AckP99, threeSteady},
	}
}

// figure is the row's quantity as a reader sees it.
func (r headlineRow) figure() string {
	if r.name == ProducerCPU || r.name == ConsumerCPU {
		return CPUPerGB
	}
	return r.name
}

// headlineResult is what was measured for a row. A Figure without values was not measured.
type headlineResult struct {
	headlineRow
	kaas, kafka, floor, toKafka, toFloor Figure
	unit                                 string
	failed                               bool
}

// headlineResults leaves out the rows whose scenarios have not run.
func headlineResults(figures []Figure) (results []headlineResult) {
	for _, row := range headlineRows() {
		r, found := headlineResult{headlineRow: row}, false
		for _, f := range figures {
			suffix, named := strings.CutPrefix(f.Name, row.name)
			withoutKafka := f.Side == "kafka" && f.Verdict == NotMeasured
			if f.Scenario != row.scenario || !named && f.Verdict != Failed && !withoutKafka {
				continue
			}
			found = true
			switch {
			case f.Verdict == Failed:
				r.failed = true
			case withoutKafka:
				r.kafka = f
			case suffix == ToKafka:
				r.toKafka = f
			case suffix == ToFloor:
				r.toFloor = f
			case suffix != "":
			case f.Side == "kaas":
				r.kaas, r.unit = f, f.Unit
			case f.Side == "kafka":
				r.kafka = f
			default:
				r.floor, r.unit = f, f.Unit
			}
		}
		if found {
			results = append(results, r)
		}
	}
	return results
}

// label is the figure with its unit.
func (r headlineResult) label() string {
	switch r.unit {
	case "", "1", "1/s":
		return r.figure()
	case "% of a core":
		return "CPU, % of a core"
	case "s/GB":
		return "CPU seconds per GB"
	}
	return r.figure() + ", " + r.unit
}

// rounded has at least three significant digits, and no exponent.
func rounded(v float64) string {
	switch {
	case v >= 1000:
		digits := fmt.Sprintf("%.0f", v)
		for at := len(digits) - 3; at > 0; at -= 3 {
			digits = digits[:at] + "," + digits[at:]
		}
		return digits
	case v >= 99.95:
		return fmt.Sprintf("%.0f", v)
	}
	return fmt.Sprintf("%#.3g", v)
}

func medianCell(f Figure) string {
	if f.Verdict == NotMeasured {
		return NotMeasured
	}
	if len(f.Values) == 0 {
		return ""
	}
	if f.overloaded() {
		return Overloaded
	}
	return rounded(f.Median)
}

func rangeCell(f Figure) string {
	if len(f.Values) < 2 || f.overloaded() {
		return medianCell(f)
	}
	return fmt.Sprintf("%s (%s–%s)", rounded(f.Median), rounded(f.Low), rounded(f.High))
}

// The columns of headlineCells that hold numbers.
const firstHeadlineNumber, lastHeadlineNumber = 2, 6

func headlineCells(results []headlineResult, cell func(Figure) string) [][]string {
	cells := [][]string{{"load", "figure", "kaas", "Kafka", "floor", "kaas ÷ Kafka", "kaas ÷ floor"}}
	for _, r := range results {
		kaas := cell(r.kaas)
		if r.failed {
			kaas = Failed
		}
		cells = append(cells, []string{r.load, r.label(), kaas, cell(r.kafka), cell(r.floor), rangeCell(r.toKafka), rangeCell(r.toFloor)})
	}
	return cells
}

// HeadlineOf is the headline table for a terminal. It is empty if no figure belongs to it.
func HeadlineOf(figures []Figure) string {
	results := headlineResults(figures)
	if len(results) == 0 {
		return ""
	}
	return Aligned(headlineCells(results, medianCell), firstHeadlineNumber, lastHeadlineNumber)
}

// InHeadline reports whether the headline table shows a scenario.
func InHeadline(scenario string) bool {
	return slices.ContainsFunc(headlineRows(), func(r headlineRow) bool { return r.scenario == scenario })
}
