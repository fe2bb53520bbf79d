package sharedvolume

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/obs"
)

// No sequence of requests, one a line, changes a file that is not a probe.
func FuzzPeerRequests(f *testing.F) {
	var seed []byte
	for _, action := range []ProofAction{actionCreate, actionWrite, actionReopen, actionCheck, actionRemove} {
		seed = fmt.Appendf(seed, `{"action":%q,"file":"fence.probe-1","round":1}`+"\n", action)
	}
	f.Add(seed)
	f.Add([]byte(`{"action":"write","file":"fence.probe-1/../fence","node":0}`))
	f.Add([]byte(`{"action":"write","file":"../fence.probe-1"}`))
	f.Fuzz(func(t *testing.T, requests []byte) {
		root := filepath.Join(testutil.MemoryDir(t), "volume")
		testutil.Must(t, os.Mkdir(root, 0o700))
		kept := []string{root + "/fence", root + "/../fence.probe-1"}
		for _, name := range kept {
			testutil.Must(t, os.WriteFile(name, []byte("kept"), 0o600))
		}
		m := NewProofMount(vfs.VolumeAt(vfs.OS, root), root, obs.Discard())
		for line := range bytes.Lines(requests) {
			var step ProofStep
			if json.Unmarshal(line, &step) == nil && strings.Count(step.File, "..") > 1 {
				continue // even a bug must not lead out of the test's directory
			}
			response, err := m.answer(line, 0)
			if err == nil {
				testutil.Must(t, json.Unmarshal(response, new(ProofOutcome)))
			} else if bytes.Equal(requests, seed) {
				t.Fatal(err)
			}
		}
		for name := range m.probes.Range {
			testutil.Must(t, m.remove(name.(string)))
		}
		for _, name := range kept {
			if content, err := os.ReadFile(name); string(content) != "kept" {
				t.Fatalf("%s has %q: %v", name, content, err)
			}
		}
	})
}
