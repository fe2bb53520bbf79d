package docs

import (
	"fmt"
	"strings"

	"kaas/obs"
)

// Metrics returns docs/reference/metrics.md.
func Metrics() []byte {
	b := newPage("metrics.md")
	b.WriteString("\n| metric | type | description | Kafka's MBean and attribute |\n|---|---|---|---|\n")
	for _, f := range obs.Families {
		labels := ""
		if len(f.Labels) > 0 {
			labels = "{" + strings.Join(f.Labels, ",") + "}"
		}
		kafka := ""
		if f.Kafka != "" {
			kafka = "`" + f.Kafka + "`"
		}
		fmt.Fprintf(b, "| `%s%s` | %s | %s | %s |\n", f.Name, labels, f.Kind, escape(f.Help), kafka)
	}
	return b.Bytes()
}
