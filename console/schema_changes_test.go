package console

import (
	"fmt"
	"strings"
	"testing"

	"kaas/registry/state"
)

func TestChangesBesideTheTextAreNamed(t *testing.T) {
	before := &state.Schema{
		References: []state.Reference{{Name: "a", Subject: "s", Version: 1}, {Name: "b", Subject: "t", Version: 1}},
		Metadata: &state.Metadata{
			Properties: state.Properties{"kept": "1", "gone": "", "token": "old"},
			Sensitive:  []string{"token"},
		},
		RuleSet: &state.RuleSet{DomainRules: []state.Rule{{Name: "check", Expr: "x > 1"}}},
	}
	after := &state.Schema{
		References: []state.Reference{{Name: "b", Subject: "t", Version: 1}, {Name: "a", Subject: "s", Version: 2}},
		Metadata: &state.Metadata{
			Properties: state.Properties{"kept": "1", "token": "new"},
			Tags:       map[string][]string{"Order.card": {"PII"}},
		},
		RuleSet: &state.RuleSet{DomainRules: []state.Rule{{Name: "check", Expr: "x > 2"}}},
	}
	var got []string
	for _, c := range otherChanges(before, after) {
		got = append(got, fmt.Sprint(c.kind, "|", c.name, "|", c.before, "|", c.after))
	}
	expect(t, "the list", strings.Join(got, "\n"), `Domain rule|check: expr|x > 1|x > 2
Order|References|a, b|b, a
Property|gone|""|(none)
Property|token|(hidden)|(hidden)
Reference|a|version 1 of s|version 2 of s
Sensitive|token|yes|(none)
Tags|Order.card|(none)|PII`)
	expect(t, "the changes of an equal schema", len(otherChanges(after, after)), 0)
	expect(t, "the changes of a bare schema", len(otherChanges(&state.Schema{}, before)), 7)
}
