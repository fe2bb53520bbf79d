package obs

import (
	"bytes"
	"testing"
)

func TestLabelsArePrintableAndStayDistinct(t *testing.T) {
	for label, want := range map[string]string{
		"Zürich":   `Zürich`,
		"a\nb":     `a\nb`,
		"a\x1b[2J": `\"a\\x1b[2J\"`,
		"\r\x00":   `\"\\r\\x00\"`,
		"\u0085":   `\"\\u0085\"`,
		"\u2028":   `\"\\u2028\"`,
		"\xff":     `\"\\xff\"`,
		`"\xff"`:   `\"\\\"\\\\xff\\\"\"`,
	} {
		var out bytes.Buffer
		(&Family{Name: "m", Labels: []string{"l"}}).sample(&out, 1, []string{label})
		if got := out.String(); got != `m{l="`+want+"\"} 1\n" {
			t.Errorf("%q: got %s, want the label %s", label, got, want)
		}
	}
}
