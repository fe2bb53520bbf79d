package mirror_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/mirror/report"
)

// withholdRecords plays Kafka's quota for so many responses that have records.
func (l *link) withholdRecords(count int, throttleMs int32) {
	l.changeResponses(func(response kmsg.Response) {
		if fetched, ok := response.(*kmsg.FetchResponse); ok && count > 0 && strings.Contains(string(fetched.AppendTo(nil)), "withheld") {
			count--
			fetched.Topics, fetched.ThrottleMillis = nil, throttleMs
		}
	})
}

func TestThrottledCopyHasNoProblem(t *testing.T) {
	for name, throttle := range map[string]func(*pair){
		"Kafka": func(p *pair) { p.link.withholdRecords(1, 3_600_000) },
		"kaas": func(p *pair) {
			results, err := p.source.admin.AlterClientQuotas(p.t.Context(), []kadm.AlterClientQuotaEntry{{
				Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("kaas-mirror")}},
				Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1000}},
			}})
			must(p.t, err)
			must(p.t, results[0].Err)
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPair(t)
			p.source.create("t", 2)
			p.source.produce("t", 0, "a", "b")
			p.startCopy()
			p.awaitEqual("t", 0)
			throttle(p)
			large := strings.Repeat("withheld", 30_000)
			p.source.produce("t", 0, large, large, large, large)
			p.copy.awaitReport("the lag", func(r *report.Report) bool { return r.Partitions[0].SourceEnd == 6 })

			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, 1, -1)
			must(t, p.source.admin.CommitAllOffsets(t.Context(), "g", offsets))
			p.source.create("u", 1)
			p.copy.awaitState("u", 0, report.Following, "")
			r := p.copy.awaitSync()
			if s := r.Partitions[0]; r.Problem != "" || s.State != report.Following || s.Lag() == 0 {
				t.Errorf("report: %+v", r)
			}
			copied, err := p.copy.admin.FetchOffsets(t.Context(), "g")
			if err != nil || copied["t"][0].At != 1 {
				t.Errorf("the group has %+v, %v", copied, err)
			}
		})
	}
}

func TestWithheldRecordsAreFetchedLater(t *testing.T) {
	p := newPair(t)
	p.source.create("t", 2)
	p.source.produce("t", 0, "withheld")
	p.link.withholdRecords(3, 20)
	p.startCopy()
	p.awaitEqual("t", 0)
	p.link.withholdRecords(3, 20)
	p.source.produce("t", 0, "withheld in a session")
	p.awaitEqual("t", 0)
	testutil.Await(t, "no lag", func() bool { return p.copy.report().Partitions[0].Lag() == 0 })
}
