package config

import (
	"strings"
	"testing"
)

func TestMirrorKeys(t *testing.T) {
	t.Parallel()
	const source = "mirror.source.config=source.properties"
	for _, c := range []struct {
		settings []string
		want     string // "" starts
	}{
		{[]string{source, "mirror.topics=orders|pay.*", "mirror.groups="}, ""},
		{[]string{source, "mirror.topics=*"}, "a regular expression"},
		{[]string{source, "mirror.topic=orders"}, "more would be mirrored"},
		{[]string{source, "mirror.topics.blacklist=secret"}, "more would be mirrored"},
		{[]string{source, "mirror.topics.exclude=secret", "mirror.groups.exclude=test-.*"}, ""},
		{[]string{source, "mirror.topics.exclude=*"}, "a regular expression"},
		{[]string{source, "mirror.topics.exclude=a,*"}, "a regular expression"},
		{[]string{source, "mirror.groups.exclude=("}, "a regular expression"},
		{[]string{source, "mirror.maker.service.host=10.0.0.1"}, ""},
		{[]string{"mirror.topic=orders"}, ""}, // as in releases without mirroring
	} {
		_, _, err := LoadBroker(nil, nil, c.settings)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.settings, err, c.want)
		}
	}
}
