package volumecheck

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// judgeGluster asks to turn off two caches of the client, which lists the active ones below .meta.
// A mount of a subdirectory, as in a container, does not show that list.
func (m mount) judgeGluster() (string, error) {
	active, err := os.ReadDir(filepath.Join(m.point, ".meta", "graphs", "active"))
	unknown := err != nil || len(active) == 0
	var commands []string
	for _, cache := range []string{"write-behind", "quick-read"} {
		isCache := func(e os.DirEntry) bool { return strings.HasSuffix(e.Name(), "-"+cache) }
		if unknown || slices.ContainsFunc(active, isCache) {
			commands = append(commands, fmt.Sprintf("`gluster volume set NAME performance.%s off`", cache))
		}
	}
	if len(commands) == 0 {
		return "read-write, without write-behind and quick-read", nil
	}
	advice := "run"
	if unknown {
		advice = "this mount does not show them, so make sure that you have run"
	}
	return "", warning{fmt.Errorf("the caches of GlusterFS can lose acknowledged records; %s %s",
		advice, strings.Join(commands, " and "))}
}
