package console

import (
	"net/url"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/internal/budget"
)

func TestSharesOfTheBrokers(t *testing.T) {
	full := budget.Usage{Name: "groups", UsedBytes: 850, LimitBytes: 900, Refusals: 3}
	// Broker 2 is of an earlier release, and broker 3 does not answer.
	replies := []reply{
		{node: 1, answer: answer{Summary: &summary{Shares: []budget.Usage{full}}}},
		{node: 2, answer: answer{Summary: &summary{}}},
		{node: 3, err: errTimeout},
	}
	p := &page{Query: url.Values{}}
	p.authorizer = onlyName("mine")
	p.showShares(replies)
	expect(t, "tables without Describe on the cluster", len(p.Tables), 0)

	p.authorizer = onlyName(auth.ClusterName)
	p.showShares(replies)
	expect(t, "the number of rows", len(p.Tables[0].Rows), 1)
	var texts []string
	for _, cell := range p.Tables[0].Rows[0] {
		texts = append(texts, cell.Text)
	}
	expect(t, "the row", strings.Join(texts, "|"), "1|groups|850 B|900 B|0|3|0")
	expect(t, "its tone", p.Tables[0].Rows[0][1].Tone, "warn")
}
