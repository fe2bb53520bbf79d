package mountcheck

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/vfs"
)

// glusterCaches finds two caches of the client, which lists the active ones below .meta. A bind mount
// of a subdirectory, as in a container, does not show that list. Both caches are on by default.
func glusterCaches(m vfs.Mount) (findings []Finding) {
	active, err := os.ReadDir(filepath.Join(m.Path(), ".meta", "graphs", "active"))
	unknown := err != nil || len(active) == 0
	for _, cache := range []struct {
		name string
		loss Loss
	}{
		{"write-behind", Always},   // another reader can get the error of a lost write
		{"quick-read", WhenShared}, // a deposed leader reads a stale fence
	} {
		isCache := func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), "-"+cache.name) }
		if !unknown && !slices.ContainsFunc(active, isCache) {
			continue
		}
		advice := "run"
		if unknown {
			advice = "this mount does not show it, so mount the volume's root, or make sure that you have run"
		}
		findings = append(findings, Finding{Unsuitable: !unknown, Loss: cache.loss, Text: fmt.Sprintf(
			"the %s cache of GlusterFS can lose acknowledged records; %s "+
				"`gluster volume set NAME performance.%[1]s off`", cache.name, advice)})
	}
	return findings
}
