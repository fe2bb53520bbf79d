package goals

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// goal is one of the targets outside the headline, and the rows by which it is judged.
type goal struct {
	words          string
	scenario, name *regexp.Regexp // of its rows, whole
	open           bool           // no bound was set
	most           float64        // if set, it replaces the verdict of rows that were measured under another bound
}

func (g goal) atMost(bound float64) goal {
	g.most = bound
	return g
}

// verdict is that of one of the goal's rows.
func (g goal) verdict(f Figure) string {
	switch {
	case g.most == 0:
		return f.Verdict
	case f.Median <= g.most:
		return Met
	}
	return Missed
}

func all() []goal {
	g := func(words, scenario, name string) goal {
		return goal{words: words, scenario: regexp.MustCompile("^(?:" + scenario + ")$"), name: regexp.MustCompile("^(?:" + name + ")$")}
	}
	list := []goal{
		g("1 cost of a byte ≤ 1.25 × raw", "bytes(, .*)?", "CPU, ratio to the cheaper raw loop"),
		g("1 cost of a byte ≤ 0.25 × Kafka, side by side", "produce and follow, (64|256) KB batches, 16 partitions", "CPU per GB, ratio to kafka"),
		g("1 zero allocations per request", "bytes(, .*)?", "allocations"),
		g("2 backlog ≥ 0.95 × raw, GB per CPU s", "drain", "GB per CPU second, ratio to the cheaper raw loop"),
		g("2 backlog ≤ 0.3 × Kafka's CPU, side by side", "read a backlog.*", "CPU per GB, ratio to kafka").atMost(0.3),
		g("2 8 readers ≤ 0.3 × Kafka's CPU, side by side", "8 readers at the tail", "CPU per GB, ratio to kafka").atMost(0.3),
		g("3 storm ≥ 5 × Kafka, side by side", "storm: .*", "requests per CPU second, ratio to kafka"),
		g("3 storm ≥ 0.5 × a bare gnet echo", "storm", "requests per CPU second, ratio to a bare gnet echo"),
		g("4 ack p99 ≤ 1.2 × bare append and fdatasync", "durable-acks", "ack p99, ratio to a bare append and fdatasync"),
		g("4 ack p99, 100 partitions ≤ 1.3 × of 1", "durable-acks", "ack p99, 100 partitions against 1"),
		g("5 tail p99 ≤ 4 × raw ping-pong", "tail", ".*p99(, followed)?, ratio to the raw ping-pong"),
		g("5 tail p99 ≤ 0.5 × Kafka, side by side", "1000 records/s of 1 KB at intended times, acks=1", ".*p99, ratio to kafka"),
		g("5 p99.9 among trouble ≤ 2 × quiet", "tail", `.*p99\.9(, followed)?, troubled against quiet`),
		g("6 exec to ready ≤ 30 ms", "start-up", "exec to ready"),
		g("6 exec to the first acknowledged produce ≤ 60 ms", "start-up", "exec to first acknowledged produce"),
		g("6 idle resident memory ≤ 16 MiB", "start-up", "resident memory, idle"),
		g("6 idle anonymous memory ≤ 12 MiB", "start-up", "anonymous memory, idle"),
		g("6 1,000 idle partitions and consumers ≤ 1.5 × the raw loop's CPU", "idle", "CPU, .*, ratio to a raw loop of the same polls").atMost(1.5),
		g("7 from 10 to 10,000 partitions ≤ 1.1 × the growth of a bare pwrite", "partitions", "CPU per request, growth .*").atMost(1.1),
		g("7 from 10 to 5,000 connections ≤ 1.1 × the growth of a bare echo", "connections", "CPU per request, growth .*").atMost(1.1),
		g("8 a restart with 10,000 topics ≤ 3 s", "growth", "exec to ready of .*, 10,000 topics"),
		g("8 from 1,000 to 10,000: a job ≤ 15 ×, one step of it ≤ 1.5 ×", "growth", "CPU of .*, 10,000 against 1,000 .*"),
		g("9 CreateTopics to first produce, p99 ≤ 5 × a bare create", "kubernetes-create", "p99, ratio to a bare create"),
		g("9 1,000 topics from kubectl apply to served ≤ 2 × the apply", "kubernetes-apply", "1,000 topics served, ratio to the apply alone"),
		g("9 operator memory ≤ 40 MiB idle", "kubernetes-operator", ".* memory, idle"),
		g("9 operator memory ≤ 150 MiB with 10,000 topics", "kubernetes-operator", ".* memory, 10,000 topics.*"),
		g("9 produce in cluster mode ≤ 1.05 × standalone", "kubernetes-produce", "CPU, .*, ratio to standalone"),
		g("10 pause of a planned move, p99 ≤ 250 ms", "cluster-moves", "pause of a planned move p99, .*"),
		g("10 SIGKILL to the next acknowledged produce ≤ 5 s", "cluster-failover", "SIGKILL of .* with 2,000 partitions, to an acknowledged produce on each"),
		g("10 a move copies no bytes", "cluster-moves", "copied by a planned move, .*"),
		g("10 durable produce with 3 brokers ≤ 1.2 × standalone", "cluster-cpu", "CPU of durable produce, ratio to standalone"),
		g("10 calls per commit round, 100 partitions as 1", "cluster-rounds", "writes and reads of the volume per commit round, .*"),
		g("11 age of the newest restorable record, p99 ≤ 15 s", "bucket-cuts", "age of .*"),
		g("11 requests per day with 1,000 partitions ≤ 150,000", "bucket-cuts", "requests per day.*"),
		g("11 continuous backup: throughput ≥ 0.9 ×, ack p99 ≤ 1.25 × without", "bucket-produce", ".*, ratio to no backup"),
		g("11 sequential read ≥ 0.8 × parallel ranged GETs", "bucket-read", "sequential read, ratio .*"),
		g("11 tail p99 beside a read from the bucket ≤ 1.5 × alone", "bucket-read", "tail p99 beside a read .*"),
		g("11 restore to serving with 10 × the tiered bytes ≤ 1.5 ×", "bucket-restore", "restore to serving, ratio .*"),
		g("11 memory per remote segment ≤ 1 KiB", "bucket-memory", "memory per remote segment.*"),
		g("12 share consumers ≤ 0.5 × Kafka's CPU per record", SharePerf, "CPU per record, .*"+ToKafka),
		g("12 share consumers ≥ Kafka's throughput", SharePerf, "throughput, .*"+ToKafka),
		g("12 a heartbeat with 10 × the members or tasks ≤ 2 ×", ShareHeartbeats, ".*"+ToATenth),
		g("13 consume --grep ≤ kcat and grep; produce p99 beside a console search ≤ 1.5 ×", "search", ".* against .*"),
		g("14 a backlog with 0.02 % evicted ≤ 1.25 × raw sendfile", "backlog-holes", "CPU, ratio to raw sendfile"),
		g("14 large batches with retention ≥ 1.2 × the minimal server, or ≤ 0.7 × its CPU", "produce-retention", ".*"+ToFloor),
		g("14 a network volume ≥ 0.8 × plain files, and ≥ Kafka", "cluster-network", ".*, ratio to .*"),
		g("14 three idle brokers ≤ 1.5 % of a core", "cluster-idle", "CPU of three idle brokers"),
		g("14 10,000 topics in a cluster ≤ 12 × 1,000, within the chart's memory", "cluster-topics", ".*"),
		g("metrics and an open console ≤ 1.01 × none", "monitoring", "CPU, ratio to no watching"),
		g("profiles ≤ 1.02 × none", "profiling", "CPU, ratio to no profiles"),
		g("the gain of the build's profile", "pgo", "CPU per .*, ratio to a build without the profile.*"),
	}
	list[len(list)-1].open = true
	return list
}

// Unknown are the targets whose rows belong to none of the scenarios.
func Unknown(scenarios []string) (words []string) {
	for _, g := range all() {
		if !slices.ContainsFunc(scenarios, g.scenario.MatchString) {
			words = append(words, g.words)
		}
	}
	return words
}

// counted says how many rows of targets have met them.
func counted(cells [][]string) string {
	count := map[string]int{}
	for _, row := range cells[1:] {
		count[row[7]]++
	}
	return fmt.Sprintf("%d rows of targets met, %d missed, %d failed, %d targets without a verdict\n", count[Met], count[Missed], count[Failed], count[""])
}

// hostsOf names the machines, which are one line for all rows as a rule.
func hostsOf(lines []Line) string {
	var names []string
	for _, l := range lines {
		h := l.Host
		name := fmt.Sprintf("%s, %d cores, %d GiB, Linux %s, %s, %s", h.CPU, h.Cores, h.MemoryGiB, h.Kernel, h.FileSystem, h.Go)
		if !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return "no rows\n"
	}
	return "measured on " + strings.Join(names, "; and on ") + "\n"
}

// goalCells is one line a row of each target, with where and when it was measured.
func goalCells(lines []Line) [][]string {
	cells := [][]string{{"target", "row", "median", "min", "max", "n", "unit", "verdict", "commit", "load", "measured"}}
	for _, g := range all() {
		found := false
		for _, l := range lines {
			if !g.scenario.MatchString(l.Scenario) || l.Verdict != Failed && !(g.name.MatchString(l.Name) && (g.verdict(l.Figure) != "" || g.open)) {
				continue
			}
			found = true
			if l.Verdict == Failed {
				cells = append(cells, []string{g.words, l.Scenario + ": " + FirstLine(l.Note), "", "", "", "", "", Failed, l.revision(), fmt.Sprintf("%.1f", l.Host.Load1), l.Time})
				continue
			}
			row := l.Scenario
			if l.Side != "kaas" {
				row += ", " + l.Side
			}
			cells = append(cells, []string{g.words, row + ": " + l.Name, Short(l.Median), Short(l.Low), Short(l.High), fmt.Sprint(len(l.Values)), l.Unit, g.verdict(l.Figure), l.revision(), fmt.Sprintf("%.1f", l.Host.Load1), l.Time})
		}
		if !found {
			cells = append(cells, []string{g.words, "not measured", "", "", "", "", "", "", "", "", ""})
		}
	}
	return cells
}

func (h Header) revision() string {
	if h.Dirty {
		return h.Commit + "+"
	}
	return h.Commit
}

// readResults returns, of each scenario, the rows of its newest run, of the commits and times that are wanted, in the order in
// which scenarios first came.
func readResults(dir, commit string, since time.Time) (lines []Line, err error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.ndjson"))
	if err != nil {
		return nil, err
	}
	var order []string
	newest := map[string][]Line{}
	for _, path := range paths { // by day
		of, err := readLines(path)
		if err != nil {
			return nil, err
		}
		for _, l := range of {
			began, err := time.Parse(time.RFC3339, l.Time)
			if err != nil {
				return nil, fmt.Errorf("%s: %w", path, err)
			}
			if !strings.HasPrefix(l.Commit, commit) || began.Before(since) {
				continue
			}
			known := newest[l.Scenario]
			switch {
			case known == nil:
				order = append(order, l.Scenario)
			case l.Time < known[0].Time: // rows of a run are written when a scenario ends, so a longer run may come later
				continue
			case l.Time > known[0].Time:
				known = nil
			}
			newest[l.Scenario] = append(known, l)
		}
	}
	for _, scenario := range order {
		lines = append(lines, newest[scenario]...)
	}
	return lines, nil
}

func readLines(path string) (lines []Line, err error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	text := bufio.NewScanner(file)
	text.Buffer(nil, 1<<20)
	for number := 1; text.Scan(); number++ {
		var l Line
		if err := json.Unmarshal(text.Bytes(), &l); err != nil {
			return nil, fmt.Errorf("%s:%d: %w", path, number, err)
		}
		lines = append(lines, l)
	}
	return lines, text.Err()
}

// Command is `kaas bench table`: it puts the pieces of a run together.
func Command() *cobra.Command {
	var dir, commit, since, into, plot string
	var all bool
	command := &cobra.Command{
		Use:   "table",
		Short: "Show the latest result for each target across all runs",
		Long: `Show the latest result for each target across all runs.

The scenarios can be run in parts (--rows of bench and bench compare). Each run appends
its rows to the results, and this command combines them. A row shows its commit (+ marks
uncommitted changes), the start time of its run and the load average at that time.`,
		Example: `  # The targets, each with its newest row
  kaas bench table

  # All rows of one commit
  kaas bench table --commit 190826d --all`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, _ []string) error {
			var from time.Time
			if since != "" {
				var err error
				if from, err = time.Parse(time.RFC3339, since); err != nil {
					return fmt.Errorf("--since: %w; allowed is a time as in 2026-11-30T19:00:00Z", err)
				}
			}
			lines, err := readResults(dir, commit, from)
			if err != nil {
				return err
			}
			writeTable(command.OutOrStdout(), lines, all)
			return publish(strings.FieldsFunc(into, func(r rune) bool { return r == ',' }), plot, lines)
		},
	}
	flags := command.Flags()
	flags.StringVar(&dir, "results", filepath.Join("bench", "results"), "directory with the results")
	flags.StringVar(&commit, "commit", "", "only rows of the commit with this hash prefix")
	flags.StringVar(&since, "since", "", "only rows of runs that started at or after this RFC 3339 time")
	flags.StringVar(&into, "into", "", "also replace the tables between the marker comments of these comma-separated documents")
	flags.StringVar(&plot, "plot", "", "also draw the headline's comparison with Kafka into this SVG file")
	flags.BoolVar(&all, "all", false, "every row, not only those with a target")
	return command
}

func writeTable(out io.Writer, lines []Line, all bool) {
	cells := goalCells(lines)
	figures := figuresOf(lines)
	if headline := HeadlineOf(figures); headline != "" {
		fmt.Fprintln(out, headline)
	}
	fmt.Fprint(out, Aligned(cells, 2, 5)+hostsOf(lines))
	if all {
		slices.SortStableFunc(figures, func(a, b Figure) int { return strings.Compare(a.Scenario, b.Scenario) })
		fmt.Fprintf(out, "\n%s", TableOf(figures))
	}
	fmt.Fprint(out, counted(cells))
}
