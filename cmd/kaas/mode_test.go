package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestModeFlagsThatCannotWork(t *testing.T) {
	dir := t.TempDir()
	bad := filepath.Join(dir, "kubeconfig")
	testutil.Must(t, os.WriteFile(bad, []byte("clusters: ["), 0o600))
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	for _, c := range []struct{ podName, flags, want string }{
		{"", "--dev --kubeconfig " + bad, "--dev has no Kubernetes resources"},
		{"", "--standalone --kubeconfig " + bad, "--standalone has no Kubernetes resources"},
		{"", "--dev --standalone", "different modes"},
		{"", "--ephemeral --dev", "different modes"},
		{"", "--ephemeral --standalone", "different modes"},
		{"", "--ephemeral --kubeconfig " + bad, "--ephemeral has no Kubernetes resources"},
		{"", "--ephemeral --override object.storage.url=s3://bucket", "makes no backup"},
		{"", "--namespace kafka", "add --kubeconfig"},
		{"", "--kubeconfig=", "--kubeconfig is empty"},
		{"", "--kubeconfig " + bad, bad},
		{"", "--kubeconfig " + bad + "-missing", bad + "-missing"},
		{"kaas-0", "", "add --standalone"},
	} {
		t.Setenv("MY_POD_NAME", c.podName)
		cmd := brokerCommand()
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(append(strings.Fields(c.flags), "--override", "log.dirs="+filepath.Join(dir, "data")))
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: got %v, want %q", c.flags, err, c.want)
		}
	}
	if _, err := os.Stat(filepath.Join(dir, "data")); err == nil {
		t.Error("the log directory was created")
	}
}

func TestLocalModesIgnoreThePodName(t *testing.T) {
	t.Parallel()
	for _, flags := range []modeFlags{{dev: true}, {standalone: true}, {ephemeral: true}} {
		if client, err := flags.connect(brokerCommand(), "kaas-0", nil); client != nil || err != nil {
			t.Errorf("%+v: got %v, %v", flags, client, err)
		}
	}
}
