//go:build e2e || conformance

package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/harness"
)

// These methods read and write a broker's resources as a user does: as files in standalone mode,
// with kubectl in cluster mode. A resource is named by its file: KIND-NAME.yaml, or NAME.yaml for
// a user.

func manifestPath(b *harness.Broker, file string) string {
	return filepath.Join(b.LogDir, "resources", file)
}

// createUser creates a KafkaUser and waits until the broker has it. Kafka needs none.
func createUser(t *testing.T, b *harness.Broker, name string) {
	t.Helper()
	if b.Kafka {
		return
	}
	text := "apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata:\n  name: " + name + "\nspec:\n  authentication:\n    type: scram-sha-512\n"
	if b.Cluster == nil {
		must(t, os.WriteFile(manifestPath(b, name+".yaml"), []byte(text), 0o644))
	} else {
		must(t, b.Cluster.Kubernetes.Apply(t.Context(), b.Cluster.Namespace, text))
	}
	admin := b.Admin(t)
	eventually(t, time.Minute, func() error {
		if content := manifestOf(t, b, name+".yaml"); !strings.Contains(content, "reason: Reconciled") {
			return fmt.Errorf("the user is not reconciled:\n%s", content)
		}
		described, err := admin.DescribeUserSCRAMs(t.Context(), name)
		if err != nil {
			return err
		}
		return described.Error()
	})
}

// manifestOf returns one resource as YAML.
func manifestOf(t *testing.T, b *harness.Broker, file string) string {
	t.Helper()
	if b.Cluster == nil {
		content, err := os.ReadFile(manifestPath(b, file))
		must(t, err)
		return string(content)
	}
	kind, name, found := strings.Cut(strings.TrimSuffix(file, ".yaml"), "-")
	if !found {
		kind, name = "kafkauser", kind
	}
	return kubectlGet(t, b, kind, name)
}

// allManifests returns all resources that admin requests can change, as YAML.
func allManifests(t *testing.T, b *harness.Broker) string {
	t.Helper()
	if b.Cluster != nil {
		return kubectlGet(t, b, "--selector=!kaas.io/internal", "kafkatopics,kafkausers,kafkabrokerconfigs,kafkagroupconfigs,kafkaclientmetrics")
	}
	paths, err := filepath.Glob(manifestPath(b, "*.yaml"))
	must(t, err)
	if len(paths) == 0 {
		t.Fatalf("no file matches %s", manifestPath(b, "*.yaml"))
	}
	var all strings.Builder
	for _, path := range paths {
		all.WriteString("# " + filepath.Base(path) + "\n" + manifestOf(t, b, filepath.Base(path)))
	}
	return all.String()
}

// editManifest replaces the first occurrence of a text in a resource.
func editManifest(t *testing.T, b *harness.Broker, file, old, new string) {
	t.Helper()
	// kubectl replace fails with a conflict when the operator has written status since the read.
	eventually(t, 30*time.Second, func() error {
		content := manifestOf(t, b, file)
		mustContain(t, content, old)
		content = strings.Replace(content, old, new, 1)
		if b.Cluster == nil {
			path := manifestPath(b, file)
			must(t, os.WriteFile(path+".new", []byte(content), 0o644))
			must(t, os.Rename(path+".new", path))
			return nil
		}
		replace := b.Cluster.Kubernetes.Command(t.Context(), "replace", "-f", "-")
		replace.Stdin = strings.NewReader(content)
		if out, err := replace.CombinedOutput(); err != nil {
			return fmt.Errorf("kubectl replace: %w\n%s", err, out)
		}
		return nil
	})
}

func kubectlGet(t *testing.T, b *harness.Broker, what ...string) string {
	t.Helper()
	out, err := b.Cluster.Kubernetes.Kubectl(t.Context(), append([]string{"get", "--namespace", b.Cluster.Namespace, "--output", "yaml"}, what...)...)
	must(t, err)
	return out
}
