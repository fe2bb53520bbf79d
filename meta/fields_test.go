package meta

import "testing"

func TestNearest(t *testing.T) {
	t.Parallel()
	for word, want := range map[string]string{
		"confg": "config", "CONFIG": "config", "configs": "config", "hots": "host", "topic_name": "topicName", "\u00a0\u00a0host": "host",
		"operaton": "operation", "operatoins": "operations", "description": "", "port": "", "": "",
	} {
		if got := Nearest(word, "config", "host", "topicName", "operation", "operations"); got != want {
			t.Errorf("%q is near %q, want %q", word, got, want)
		}
	}
}
