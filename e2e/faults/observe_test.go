//go:build faults

package faults

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"
)

// transcript keeps lines of output with the time of the run at which they came.
type transcript struct {
	mu    sync.Mutex
	lines []timedLine
}

type timedLine struct {
	at   time.Duration
	text string
}

func (t *transcript) add(at time.Duration, text string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lines = append(t.lines, timedLine{at, text})
}

// find returns the lines since a time that contain a text.
func (t *transcript) find(since time.Duration, text string) (found []timedLine) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, line := range t.lines {
		if line.at >= since && strings.Contains(line.text, text) {
			found = append(found, line)
		}
	}
	return found
}

// expect returns an error unless find has a result.
func (t *transcript) expect(since time.Duration, text string) error {
	if len(t.find(since, text)) == 0 {
		return fmt.Errorf("no line contains %q", text)
	}
	return nil
}

// metric returns the value of one series, which is a name with its labels.
func (b *brokerService) metric(ctx context.Context, series string) (float64, error) {
	url := fmt.Sprintf("http://127.0.0.1:%d/metrics", 8100+b.id)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err != nil {
		return 0, err
	}
	_, value, found := strings.Cut(string(text), "\n"+series+" ")
	if !found {
		return 0, fmt.Errorf("%s does not report %s", b.name, series)
	}
	value, _, _ = strings.Cut(value, "\n")
	return strconv.ParseFloat(value, 64)
}

// cpuTime returns the user and system time of the current process.
func (s *service) cpuTime() time.Duration {
	const tick = 10 * time.Millisecond
	s.mu.Lock()
	defer s.mu.Unlock()
	text, err := s.machine.run(fmt.Sprintf("awk '{ print $14 + $15 }' /proc/%s/stat", s.pid))
	s.run.must(err)
	ticks, err := strconv.Atoi(strings.TrimSpace(text))
	s.run.must(err)
	return time.Duration(ticks) * tick
}

// restarts returns the lines with which a broker has exited or has executed itself again.
func (b *brokerService) restarts(since time.Duration) []timedLine {
	return append(b.output.find(since, `starts again"`), b.exits.find(since, "")...)
}
