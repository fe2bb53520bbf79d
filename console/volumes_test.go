package console

import (
	"net/url"
	"strings"
	"testing"
	"time"

	"kaas/auth"
)

func TestVolumeLimits(t *testing.T) {
	// Two brokers share the volume, one is of an earlier release, and one does not answer.
	sample := func(previous *snapshot, second, started int64, load volumeLoad) *snapshot {
		load.Dir = "/data"
		a := answer{Summary: &summary{Started: time.Unix(started, 0), Volumes: []volumeLoad{load}}}
		return nextSnapshot(previous, time.Unix(second, 0), []reply{
			{node: 1, answer: a}, {node: 2, answer: a}, {node: 3, answer: answer{Summary: &summary{}}}, {node: 4, err: errTimeout},
		})
	}
	first := sample(nil, 10, 0, volumeLoad{Bytes: 1000, Operations: 100, LimitedByBytes: time.Hour})
	for _, c := range []struct {
		started               int64
		byBytes, byOperations time.Duration
		row, remedy           string
	}{
		{0, time.Second, time.Second, "none|200 B/s|?|20", ""},
		{0, 2 * time.Second, time.Second, "bytes|200 B/s|?|20", "more throughput"},
		{0, time.Second, 2 * time.Second, "operations|200 B/s|?|20", "more IOPS"},
		{12, 3 * time.Second, 0, "?|?|?|?", ""},
	} {
		s := sample(first, 15, c.started, volumeLoad{
			Latency: 2 * time.Millisecond, Bytes: 2000, Operations: 200,
			LimitedByBytes: time.Hour + c.byBytes, LimitedByOperations: c.byOperations,
		})
		p := &page{Query: url.Values{}}
		p.authorizer = onlyName("mine")
		p.noticeVolumeLimits(s.volumes)
		p.showVolumes(s.volumes)
		expect(t, "what is shown without Describe on the cluster", len(p.Notices)+len(p.Tables), 0)

		p.authorizer = onlyName(auth.ClusterName)
		p.showVolumes(s.volumes)
		expect(t, "the number of rows", len(p.Tables[0].Rows), 2)
		var texts []string
		for _, cell := range p.Tables[0].Rows[0] {
			texts = append(texts, cell.Text)
		}
		expect(t, "the row", strings.Join(texts, "|"), "1|/data|"+strings.ReplaceAll(c.row, "?", unknown)+"|2 ms")
		expect(t, "one notice", len(p.Notices) == 1, c.remedy != "")
		expect(t, "the remedy", strings.Contains(strings.Join(p.Notices, ""), c.remedy), true)
	}
}
