//go:build containers

package containers

import (
	"slices"
	"strings"
	"testing"
)

func TestKafkaModulesOfTestcontainers(t *testing.T) {
	t.Parallel()
	const olderImage, stores = "kaas-test:7.6.0", "../../internal/security/tlsconfig/testdata"
	run(t, "docker", "tag", testImage, olderImage)
	for _, c := range []struct {
		language string
		command  []string
		variants []string
	}{
		{
			"Java", []string{"java", "-XX:TieredStopAtLevel=1", "-cp", client("jars/*"), "java/Modules.java", testImage},
			[]string{"apache", "confluent", "network", "older-zookeeper", "older-kraft"},
		},
		{"Go", []string{client("go/testcontainers"), testImage}, []string{"kraft"}},
		{"Python", []string{client("venv/bin/python"), "python/modules.py", testImage}, []string{"zookeeper", "kraft"}},
		{
			"Node", []string{client("env/bin/node"), "node/modules.js", testImage, olderImage, stores},
			[]string{"kraft", "zookeeper", "sasl"},
		},
	} {
		t.Run(c.language, func(t *testing.T) {
			t.Parallel()
			output := run(t, c.command...)
			var passed []string
			for line := range strings.SplitSeq(output, "\n") {
				if variant, ok := strings.CutPrefix(line, "ok "); ok {
					passed = append(passed, variant)
				}
			}
			if !slices.Equal(passed, c.variants) {
				t.Errorf("the variants %v passed, want %v:\n%s", passed, c.variants, output)
			}
		})
	}
}
