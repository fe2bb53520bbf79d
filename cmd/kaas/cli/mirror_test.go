package cli

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/mirror/report"
)

// fakeMirror has the topic orders, whose two partitions are caught up unless script changes that.
// It copies the group offsets every 4 s.
type fakeMirror struct {
	began time.Time
	// script edits the report. Its partition is orders-1.
	script  func(elapsed time.Duration, r *report.Report, p *report.Partition)
	refusal error
	// setAfter is when mirror.state was changed, or -1.
	setAfter time.Duration
}

func (f *fakeMirror) observeMirror(context.Context, []string) (*mirrorView, error) {
	elapsed := time.Since(f.began)
	r := &report.Report{Broker: 1, Source: "kafka:9092", Sync: &report.Sync{GroupsAgeMs: elapsed.Milliseconds() % 4000}}
	for index := range int32(2) {
		p := report.Partition{Topic: "orders", Index: index, State: report.Following, End: 10, SourceEnd: 10}
		if f.setAfter >= 0 && elapsed >= f.setAfter+time.Second {
			p.State, p.PromotedAt = report.Promoted, 10
		}
		r.Partitions = append(r.Partitions, p)
	}
	if f.script != nil {
		f.script(elapsed, r, &r.Partitions[1])
	}
	layout := report.Layout{Leaders: []int32{1, 1}, Following: f.setAfter < 0, Promoted: f.setAfter >= 0}
	return &mirrorView{
		reports: []*report.Report{r}, layouts: map[string]report.Layout{"orders": layout, "local": {Leaders: []int32{1}}},
		asked: time.Now(), answered: time.Now(),
	}, nil
}

func (f *fakeMirror) setPromoted(_ context.Context, _ kmsg.Requestor, topics []string, _, validateOnly bool) map[string]error {
	if len(topics) > 0 && !validateOnly && f.refusal == nil {
		f.setAfter = time.Since(f.began)
	}
	return map[string]error{"orders": f.refusal}
}

func newFakeMirror() *fakeMirror { return &fakeMirror{began: time.Now(), setAfter: -1} }

// promote returns both streams, with single spaces.
func (f *fakeMirror) promote(t *testing.T, force bool, topics ...string) (string, error) {
	var out strings.Builder
	s := &Session{Options: Options{Timeout: 30 * time.Second, Out: &out, Err: &out}}
	err := (&promotion{Session: s, cluster: f, topics: topics, force: force}).run(t.Context())
	return strings.Join(strings.Fields(out.String()), " "), err
}

type mirrorScript = func(time.Duration, *report.Report, *report.Partition)

func TestPromotionWaitsForRecordsAndThenForGroups(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		script mirrorScript
		want   time.Duration
	}{
		"idle": {nil, 8 * time.Second},
		"written to during the wait for the groups": {func(elapsed time.Duration, _ *report.Report, p *report.Partition) {
			if elapsed < 7500*time.Millisecond {
				p.End, p.SourceEnd = 9, 9
			}
		}, 16 * time.Second},
		"old contacts": {func(_ time.Duration, _ *report.Report, p *report.Partition) { p.ContactAgeMs = 4000 }, 12 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeMirror()
			f.script = c.script
			out, err := f.promote(t, false)
			if err != nil || f.setAfter != c.want || out != "TOPIC RESULT orders promoted" || time.Since(f.began) < c.want+time.Second {
				t.Errorf("%s: set after %v, want %v: %q, %v", name, f.setAfter, c.want, out, err)
			}
			out, err = f.promote(t, false, "orders")
			if err != nil || f.setAfter != c.want || !strings.Contains(out, "orders already promoted") {
				t.Errorf("%s: the repetition gave %q, %v", name, out, err)
			}
		})
	}
}

func TestPromotionNamesItsObstacleAndChangesNothing(t *testing.T) {
	t.Parallel()
	for want, script := range map[string]mirrorScript{
		"orders-1: the lag is 3":           func(_ time.Duration, _ *report.Report, p *report.Partition) { p.SourceEnd = 13 },
		"orders-1: the copy ends at 10":    func(_ time.Duration, _ *report.Report, p *report.Partition) { p.SourceEnd = 9 },
		"orders-1: a transaction is open":  func(_ time.Duration, _ *report.Report, p *report.Partition) { p.OpenTransactions = 1 },
		"orders-1: no contact":             func(_ time.Duration, _ *report.Report, p *report.Partition) { p.ContactAgeMs = 6000 },
		"orders-1: unreported":             func(_ time.Duration, r *report.Report, _ *report.Partition) { r.Partitions = r.Partitions[:1] },
		"no broker reports that it copies": func(_ time.Duration, r *report.Report, _ *report.Partition) { r.Sync = nil },
		"orders-1: the source is still written to": func(elapsed time.Duration, _ *report.Report, p *report.Partition) {
			p.End = int64(elapsed / (4 * time.Second))
			p.SourceEnd = p.End
		},
		"nothing was promoted: orders-1: stopped: diverged": func(_ time.Duration, _ *report.Report, p *report.Partition) {
			p.State, p.Reason = report.Stopped, "diverged"
		},
		"wrong login": func(_ time.Duration, r *report.Report, p *report.Partition) {
			r.Problem, p.State = "wrong login", report.Waiting
		},
		"last record: group g is denied": func(elapsed time.Duration, r *report.Report, _ *report.Partition) {
			r.Sync = &report.Sync{GroupsAgeMs: elapsed.Milliseconds(), GroupsProblem: "group g is denied"}
		},
		"the group offsets have not been copied": func(_ time.Duration, r *report.Report, _ *report.Partition) { r.Sync.GroupsAgeMs = -1 },
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeMirror()
			f.script = script
			if _, err := f.promote(t, false, "orders"); err == nil || !strings.Contains(err.Error(), want) || f.setAfter >= 0 {
				t.Errorf("got %v, want %q; set after %v", err, want, f.setAfter)
			}
		})
	}
}

func TestPromotionWaitsForTopicsThatAreNotCopied(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		incomplete string
		named      []string
		promotes   bool
	}{{"other", nil, false}, {"orders", []string{"orders"}, false}, {"other", []string{"orders"}, true}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeMirror()
			f.script = func(_ time.Duration, r *report.Report, _ *report.Partition) {
				r.Sync.Problems, r.Sync.Incomplete = []string{"it is not copied"}, []string{c.incomplete}
			}
			_, err := f.promote(t, false, c.named...)
			refused := err != nil && strings.Contains(err.Error(), "it is not copied")
			if refused == c.promotes || f.setAfter >= 0 != c.promotes {
				t.Errorf("%+v: got %v; set after %v", c, err, f.setAfter)
			}
		})
	}
}

func TestPromotionWaitsForGroupsThatAreAhead(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		topic           string
		force, promotes bool
	}{{"orders", false, false}, {"orders", true, true}, {"other", false, true}} {
		synctest.Test(t, func(t *testing.T) {
			f := newFakeMirror()
			want := report.GroupAhead("g", []string{c.topic})
			f.script = func(_ time.Duration, r *report.Report, _ *report.Partition) {
				r.Sync.Warnings, r.Sync.GroupsAhead = []string{want}, map[string][]string{c.topic: {"g"}}
			}
			out, err := f.promote(t, c.force, "orders")
			if err != nil {
				out = err.Error()
			}
			if (err == nil) != c.promotes || (f.setAfter >= 0) != c.promotes || !strings.Contains(out, want) {
				t.Errorf("%+v: got %q; set after %v", c, out, f.setAfter)
			}
		})
	}
}

func TestPromotionRefusesBeforeItWaits(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMirror()
		if _, err := f.promote(t, true, "local", "orders"); err == nil || !strings.Contains(err.Error(), "topic local is not mirrored") {
			t.Errorf("got %v", err)
		}
		f.refusal = errors.New("denied")
		if _, err := f.promote(t, false); !errors.Is(err, f.refusal) || f.setAfter >= 0 || time.Since(f.began) > 0 {
			t.Errorf("got %v after %v", err, time.Since(f.began))
		}
	})
}

func TestForcedPromotionListsItsLosses(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMirror()
		f.script = func(_ time.Duration, r *report.Report, p *report.Partition) {
			r.Source, r.Sync, r.Partitions[0].SourceEnd, p.SourceEnd = "", nil, -1, 17
			p.Aborted = []report.Transaction{{ProducerID: 42, FirstOffset: 8}}
		}
		out, err := f.promote(t, true)
		for _, want := range []string{"loses the lag", "orders promoted", "LEFT-BEHIND orders 0 10 - orders 1 10 7", "FIRST-OFFSET orders 1 42 8"} {
			if err != nil || f.setAfter != 0 || !strings.Contains(out, want) {
				t.Errorf("got %q and %v, want %q", out, err, want)
			}
		}
	})
}

func TestPromotionWaitsForEveryLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFakeMirror()
		f.script = func(_ time.Duration, r *report.Report, _ *report.Partition) { r.Partitions = r.Partitions[:1] }
		out, err := f.promote(t, true)
		if err == nil || !strings.Contains(err.Error(), "is set, but") || !strings.Contains(out, "orders promoting") {
			t.Errorf("got %q, %v", out, err)
		}
	})
}

func TestMirrorStatus(t *testing.T) {
	t.Parallel()
	f := newFakeMirror()
	status := func(asJSON, byPartition bool) (string, error) {
		var out strings.Builder
		view, _ := f.observeMirror(t.Context(), nil)
		err := (&Session{Options: Options{JSON: asJSON, Out: &out, Err: &out}}).printMirrorStatus(view, nil, byPartition)
		return strings.Join(strings.Fields(out.String()), " "), err
	}
	f.script = func(_ time.Duration, r *report.Report, p *report.Partition) {
		r.Sync = &report.Sync{Groups: 3, GroupsAgeMs: 1240, Warnings: []string{"left\x1b[2J out"}}
		p.SourceEnd, p.BehindMs, p.ContactAgeMs, p.SkippedOffsets = 15, 61_000, 200, 4
	}
	out, err := status(false, false)
	for _, want := range []string{"kafka:9092 3 1.2s", "orders 2 following 5 1m1s 200ms 4 0", `warning: left\x1b[2J out`} {
		if err != nil || !strings.Contains(out, want) {
			t.Errorf("got %q and %v, want %q", out, err, want)
		}
	}
	if out, _ := status(false, true); !strings.Contains(out, "orders 1 following 10 15 5 1m1s 200ms 0 4 0") {
		t.Errorf("got %q", out)
	}
	f.script = func(_ time.Duration, r *report.Report, p *report.Partition) {
		r.Problem, r.Sync.GroupsProblem, p.State = "bad\alogin", "bad\alogin", report.Waiting
	}
	if out, err := status(false, true); err == nil || strings.Count(out, "problem:") != 1 || !strings.Contains(out, `bad\alogin`) {
		t.Errorf("got %q, %v", out, err)
	}
	f.script = func(_ time.Duration, _ *report.Report, p *report.Partition) {
		p.State, p.PromotedAt = report.Promoted, 8
	}
	out, err = status(true, false)
	var decoded mirrorStatus
	if json.Unmarshal([]byte(out), &decoded) != nil || err == nil || len(decoded.Problems) != 1 || decoded.Topics[0].LeftBehind != 2 {
		t.Errorf("got %q, %v", out, err)
	}
}
