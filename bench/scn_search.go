package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"html"
	"io"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

const (
	searchScenario = "search"
	searchedTopic  = "searched"
	needle         = "needle-4711"
	needles        = 10
)

// searchSpeed searches cached JSON records: with kaas consume beside kcat and grep, and in the console beside a producer.
func searchSpeed(o options, out io.Writer) (figures []figure, err error) {
	if _, err := exec.LookPath("kcat"); err != nil {
		return nil, fmt.Errorf("this scenario compares with kcat: %w", err)
	}
	s, err := startKaas("1", "http.console.messages.enable=true", "num.partitions=6")(o, driver.Load{Topic: "live", Partitions: 1, BatchBytes: 1100, ValueBytes: 900})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(s.explain(err), s.close()) }()
	size := 2 * o.Bytes
	if err := errors.Join(writeHaystack(o, s, size), rig.SyncVolume(s.dir)); err != nil {
		return nil, err
	}
	scripts := []string{`"$0" consume "$2" -b "$1" --from-beginning --exit --grep "$3"`, `kcat -C -e -q -b "$1" -t "$2" | grep "$3"`}
	var took [2][]float64
	if err := turns(o.Rounds, len(scripts), func(side int) error {
		began := time.Now()
		output, err := exec.CommandContext(o.ctx, "sh", "-c", scripts[side], o.Broker, s.address, searchedTopic, needle).Output()
		took[side] = append(took[side], time.Since(began).Seconds())
		if found := bytes.Count(output, []byte(needle)); err != nil || found != needles {
			return errors.Join(fmt.Errorf("%s found %d of %d records", scripts[side], found, needles), err)
		}
		return nil
	}); err != nil {
		return nil, err
	}
	fmt.Fprintf(out, "%-24s kaas consume --grep %.2f s, kcat | grep %.2f s\n", searchScenario, median(took[0]), median(took[1]))
	note := fmt.Sprintf("%d MB in 6 partitions", size/1e6)
	figures = []figure{
		newFigure(searchScenario, "kaas", "kaas consume --grep", "s", note, took[0]),
		newFigure(searchScenario, "kcat", "kcat and grep", "s", note, took[1]),
		newFigure(searchScenario, "kaas", "consume --grep against kcat and grep", "1", note, ratios(took[0], took[1])),
	}
	beside, err := produceBesideSearch(o, s, out)
	return append(figures, beside...), err
}

// writeHaystack produces records of about 500 bytes, of which needles have the needle.
func writeHaystack(o options, s *subject, size int64) error {
	command := exec.CommandContext(o.ctx, o.Broker, "produce", searchedTopic, "-b", s.address, "-X", "compression.type=none")
	var said bytes.Buffer
	command.Stderr = &said
	input, err := command.StdinPipe()
	if err == nil {
		err = command.Start()
	}
	if err != nil {
		return err
	}
	lines, records, filler := bufio.NewWriterSize(input, 1<<20), max(size/500/needles, 1)*needles, strings.Repeat("Ships from stock. ", 24)
	for i := range records {
		customer := fmt.Sprint("customer-", i%9973)
		if i%(records/needles) == 0 {
			customer = needle
		}
		fmt.Fprintf(lines, `{"id":%d,"customer":%q,"amount":%d,"note":"%s"}`+"\n", i, customer, i%1000, filler) // Flush has the error
	}
	if err := errors.Join(lines.Flush(), input.Close(), command.Wait()); err != nil {
		return fmt.Errorf("kaas produce: %w: %s", err, &said)
	}
	return nil
}

func produceBesideSearch(o options, s *subject, out io.Writer) ([]figure, error) {
	live := driver.Paced{Address: s.address, Frames: smallFrames("live", 1, -1, 1100), Check: driver.ProduceAnswer("live"), Connections: 1, Rate: tailRate, Length: 15 * time.Second}
	if _, err := live.Run(); err != nil { // until the commit journal has its size
		return nil, err
	}
	whole, err := searchConsole(o.ctx, s.httpAddress)
	if err != nil {
		return nil, err
	}
	live.Length = 3 * time.Second
	var sides [2]quantiles
	if err := turns(2*o.Rounds, len(sides), func(side int) error {
		ctx, stop := context.WithCancel(o.ctx)
		searched := make(chan error, 1)
		go func() {
			var err error
			for side == 1 && err == nil && ctx.Err() == nil {
				_, err = searchConsole(ctx, s.httpAddress)
			}
			searched <- err
		}()
		latencies, err := live.Run()
		stop()
		sides[side].add(latencies)
		sayLatency(out, searchScenario, []string{"alone", "beside"}[side], latencies)
		return errors.Join(err, <-searched)
	}); err != nil {
		return nil, err
	}
	const what = "1,000 requests of 1 KB a second at intended times, acks=all after fdatasync"
	figures := append(sides[0].figures(searchScenario, "kaas", "ack alone"), sides[1].figures(searchScenario, "kaas", "ack beside a console search")...)
	return append(figures, newFigure(searchScenario, "kaas", "a console search", "s", "the same records", []float64{whole.Seconds()}),
		newFigure(searchScenario, "kaas", "ack p99 beside a console search against alone", "1", what, ratios(sides[1].p99, sides[0].p99))), nil
}

var nextStep = regexp.MustCompile(`data-follow="([^"]*)"`)

// searchConsole asks for the steps of a search as the page's script does, until it is complete or ctx ends.
func searchConsole(ctx context.Context, address string) (time.Duration, error) {
	began := time.Now()
	for query := "?name=" + searchedTopic + "&search=" + needle; ctx.Err() == nil; {
		page, err := getPage(address, "/console/messages"+query)
		if err != nil || strings.Contains(page, fmt.Sprint(needles, " found; the search is complete")) {
			return time.Since(began), err
		}
		next := nextStep.FindStringSubmatch(page)
		if next == nil || next[1] == "" {
			return 0, fmt.Errorf("the console's search has ended without finding %d records", needles)
		}
		query = html.UnescapeString(next[1])
	}
	return time.Since(began), nil
}
