package config

import (
	"os"
	"strings"
	"testing"
)

func TestUnusedFilesOfBitnamiAreNamed(t *testing.T) {
	t.Parallel()
	const scripts, jaas = "/docker-entrypoint-initdb.d", "/opt/bitnami/kafka/config/kafka_jaas.conf"
	for _, c := range []struct {
		paths, want   []string
		namesJAASFile bool
	}{
		{},
		{paths: []string{scripts, jaas}, want: []string{scripts, jaas}},
		{paths: []string{jaas}, namesJAASFile: true},
		{paths: []string{scripts, jaas, bitnamiStartScript}},
	} {
		root := t.TempDir()
		for _, path := range c.paths {
			if err := os.MkdirAll(root+path, 0o700); err != nil {
				t.Fatal(err)
			}
		}
		warnings := containerRoot(root).BitnamiWarnings(c.namesJAASFile)
		if len(warnings) != len(c.want) {
			t.Fatalf("%+v: %q", c, warnings)
		}
		for i, path := range c.want {
			if !strings.Contains(warnings[i], path) {
				t.Errorf("%q does not name %s", warnings[i], path)
			}
		}
	}
}
