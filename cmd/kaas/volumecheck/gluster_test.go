package volumecheck

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/vfs"
)

func TestGlusterCaches(t *testing.T) {
	t.Parallel()
	for active, want := range map[string]string{
		"":                            "write-behind quick-read",
		"v-write-behind v-quick-read": "write-behind quick-read",
		"v-dht v-write-behind":        "write-behind",
		"v-dht v-open-behind":         "",
	} {
		m := mount{vfs.Mount{Point: t.TempDir(), Kind: "fuse.glusterfs"}}
		for name := range strings.FieldsSeq(active) {
			if err := os.MkdirAll(filepath.Join(m.Point, ".meta/graphs/active", name), 0o700); err != nil {
				t.Fatal(err)
			}
		}
		_, err := m.judge()
		for _, cache := range []string{"write-behind", "quick-read"} {
			if strings.Contains(fmt.Sprint(err), "performance."+cache+" off") != strings.Contains(want, cache) {
				t.Errorf("with %q: %v, want advice on %q", active, err, want)
			}
		}
	}
}
