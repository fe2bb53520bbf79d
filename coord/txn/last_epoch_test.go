package txn

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kaas/coord"
	"kaas/internal/testkit/testutil"
)

var scriptAnswer = regexp.MustCompile(`(?m)^(?:init|add|commit|abort) .*: (\w+)(?: producer=(\d+)/(\d+))?`)

// epochProducer speaks transaction version 2, and notes the error codes that it gets.
type epochProducer struct {
	*script
	id, epoch string
	codes     []string
}

// ask sends a request three times if its answers are lost, and again when the markers are written.
func (p *epochProducer) ask(format string, lost bool) {
	request := fmt.Sprintf(format, p.id, p.epoch)
	var answer []string
	send := func() {
		answer = scriptAnswer.FindStringSubmatch(p.block(request))
		p.codes = append(p.codes, strings.Fields(request)[0]+" "+answer[1])
	}
	send()
	if lost {
		send()
		send()
	}
	if answer[1] == "CONCURRENT_TRANSACTIONS" {
		p.writeMarkers()
		send()
	}
	if answer[2] != "" {
		p.id, p.epoch = answer[2], answer[3]
	}
}

func (p *epochProducer) writeMarkers() {
	for len(p.markers) > 0 {
		p.block("written")
	}
}

// transact runs one transaction. Each bit of ways changes something about it.
func (p *epochProducer) transact(ways int) {
	const commit, abort, reinit = "commit a %s %s v2", "abort a %s %s v2", "init a pid=%s epoch=%s"
	empty, timesOut, written, lost := ways&1 != 0, ways&2 != 0, ways&4 != 0, ways&8 != 0
	end := []string{commit, abort, reinit, abort}[ways>>4&3]
	if !empty || end != reinit {
		p.writeMarkers()
	}
	if !empty {
		p.ask("add a %s %s t/0 v2", lost)
	}
	if timesOut {
		p.block("advance 80000")
	}
	if written {
		p.writeMarkers()
	}
	if ways>>4&3 == 3 {
		p.block("crash")
	}
	p.ask(end, lost)
	if end == commit && (timesOut || empty) {
		p.ask(abort, lost)
	}
}

func TestLastEpochIsLikeAnyOther(t *testing.T) {
	t.Parallel()
	random := testutil.Rand(t)
	for ways := range 64 * 8 {
		plan := []int{random.IntN(64), ways % 64, random.IntN(64), 0}
		run := func(epoch int) []string {
			p := &epochProducer{script: newScript(t), id: "7", epoch: fmt.Sprint(epoch)}
			p.block("epoch a 7 " + p.epoch)
			for _, ways := range plan {
				p.transact(ways)
				if p.epoch == fmt.Sprint(math.MaxInt16) {
					t.Fatalf("%v: epoch %s was handed out after %q", plan, p.epoch, p.codes)
				}
			}
			return p.codes
		}
		got, want := run(math.MaxInt16-2), run(100)
		if !slices.Equal(got, want) || got[len(got)-1] != "commit ok" {
			t.Fatalf("%v: at the last epoch\n%q\nat an early one\n%q", plan, got, want)
		}
	}
}

func TestSuccessorFencesAtTheLastEpoch(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	s.block("epoch a 7 32766\nadd a 7 32766 t/0 v2\ninit a\nwritten\ninit a")
	for _, request := range []string{"abort a 7 32766 v2", "commit a 7 32766 v2", "init a pid=7 epoch=32766"} {
		if got := s.block(request); !strings.Contains(got, "PRODUCER_FENCED") {
			t.Errorf("the replaced producer got %s", got)
		}
	}
}

// Kafka has handed out epoch 32767, so an imported log can have a transaction open with it.
func TestOpenTransactionAboveTheLastEpoch(t *testing.T) {
	t.Parallel()
	s := newScript(t)
	s.block("epoch a 7 32766\nadd a 7 32766 t/0 v2")
	s.turn(func(m *Machine, _ *coord.Turn) { m.transactions["a"].epoch++ })
	got := s.block("commit a 7 32767 v2\nwritten\ncommit a 7 32767 v2\nadd a 1001 0 t/0 v2")
	if strings.Count(got, ": ok producer=1001/0") != 2 || !strings.Contains(got, "t/0 v2: ok") {
		t.Error(got)
	}
}
