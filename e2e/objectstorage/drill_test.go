//go:build objectstorage

package objectstorage

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/e2e/process"
	"kaas/internal/testkit/s3env"
)

// TestDrillOfTheGuide runs the guide's commands beside a running broker, with this test's bucket, directory and address.
func TestDrillOfTheGuide(t *testing.T) {
	t.Parallel()
	guide, err := os.ReadFile("../../docs/object-storage.md")
	must(t, err)
	_, script, _ := strings.Cut(string(guide), "\n## Restore drill\n")
	_, script, _ = strings.Cut(script, "```sh\n")
	script, _, _ = strings.Cut(script, "```")

	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("orders", 3)
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	must(t, b.admin().CommitAllOffsets(t.Context(), "billing", offsets))
	b.awaitCut()

	reader, err := server.Proxy() // counts the drill's requests alone
	must(t, err)
	t.Cleanup(reader.Close)
	drill, said := k.broker(), ""
	ours := strings.NewReplacer("s3://backups/shop", k.url, "/srv/drill", drill.LogDir, "127.0.0.1:19092", drill.Address)
	for line := range strings.Lines(ours.Replace(script)) {
		arguments, isKaas := strings.CutPrefix(line, "kaas ")
		if !isKaas || !strings.Contains(line, drill.LogDir) && !strings.Contains(line, drill.Address) {
			t.Fatalf("this test cannot adapt the guide's line %q", line)
		}
		command := append(s3env.EndpointVariables(reader.Endpoint), "bash", "-o", "pipefail", "-c", `exec "$KAAS_BIN" `+arguments)
		if strings.HasPrefix(arguments, "broker") {
			p, err := process.Start(t.TempDir(), "env", command...)
			must(t, err)
			t.Cleanup(p.Kill)
			eventually(t, "the drill's broker is ready", func() bool { return strings.Contains(p.Said.String(), "ready") })
			continue
		}
		out, err := exec.Command("env", command...).CombinedOutput()
		if said += string(out); err != nil {
			t.Fatalf("%s: %v\n%.2000s", line, err, out)
		}
	}
	for _, want := range []string{"restored into", "orders", "billing", value("orders", 2)} {
		if !strings.Contains(said, want) {
			t.Errorf("the drill does not show %.40q:\n%.2000s", want, said)
		}
	}
	if counts := reader.Counts(); counts.Requests[s3env.Put]+counts.Requests[s3env.Delete] > 0 {
		t.Errorf("the drill has written to the bucket: %+v", counts)
	}
	b.write("orders", 1)
	b.awaitCut()
}
