package console

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	"kaas/auth"
	"kaas/meta/config"
)

// setting is a broker's key as DescribeConfigs shows it, so without passwords.
type setting struct {
	Key, Value string
	Source     config.Source
	ReadOnly   bool
}

func (c *Console) settings() (settings []setting) {
	for _, e := range c.Config.Describe() {
		s := setting{e.Key.Name, e.Value, e.Source, e.ReadOnly}
		if e.Key.Sensitive() {
			s.Value = toneIf(e.Source != config.SourceDefault, "(hidden)")
		}
		settings = append(settings, s)
	}
	return settings
}

func (c *Console) configuration(p *page) error {
	p.section("Configuration", "configuration")
	if p.denies(auth.OperationDescribeConfigs, auth.ResourceCluster, auth.ClusterName) {
		return nil
	}
	id, err := strconv.ParseInt(cmp.Or(p.Query.Get("broker"), fmt.Sprint(c.Config.NodeID)), 10, 32)
	if nodes := c.nodes(); len(nodes) > 1 {
		choice := field{Name: "broker", Label: "Broker", Value: fmt.Sprint(id)}
		for _, n := range nodes {
			choice.Options = append(choice.Options, fmt.Sprint(n.NodeID))
		}
		p.Form = newForm("configuration", "Show", nil, choice)
	}
	node := c.node(int32(id))
	if err != nil || node == nil {
		return p.refuse(http.StatusNotFound, "No live broker has this id.")
	}
	r := c.ask(node, question{Kind: "settings"})
	if p.noticeFailures([]reply{r}); r.err != nil {
		return nil
	}
	rows := matching(r.Settings, p.Query, func(s setting) string { return s.Key + " " + s.Value })
	slices.SortStableFunc(rows, func(a, b setting) int { return cmp.Compare(a.Source, b.Source) })
	sources := map[config.Source]string{config.SourceDynamicBroker: "dynamic, this broker", config.SourceDynamicCluster: "dynamic, all brokers", config.SourceStaticBroker: "at the start"}
	p.Tables = []*table{pagedTable("configuration", fmt.Sprint("Broker ", id), p.Query, rows,
		textColumn("Key", func(s setting) string { return s.Key }),
		textColumn("Value", func(s setting) string { return s.Value }),
		textColumn("Source", func(s setting) string { return cmp.Or(sources[s.Source], "default") }).
			toned(func(s setting) string { return toneIf(s.Source != config.SourceDefault, "good") }),
		textColumn("Changes", func(s setting) string { return cmp.Or(toneIf(s.ReadOnly, "with a restart"), "while running") })).ifEmpty(p.noMatchOr("None."))}
	return nil
}
