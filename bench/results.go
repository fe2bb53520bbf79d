package bench

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kaas/bench/goals"
)

// newHeader is that of a run that begins now, in this checkout, with its data in dataDir.
func newHeader(dataDir string) (goals.Header, error) {
	h, err := describeHost(dataDir)
	if err != nil {
		return goals.Header{}, err
	}
	r := goals.Header{Time: time.Now().UTC().Format(time.RFC3339), Host: h, Settings: map[string]string{}}
	// Without git the row says so instead of guessing.
	r.Commit, r.Dirty = "unknown", true
	if out, err := exec.Command("git", "rev-parse", "--short=12", "HEAD").Output(); err == nil {
		r.Commit = strings.TrimSpace(string(out))
		// The results themselves are no part of what was measured.
		out, err = exec.Command("git", "status", "--porcelain", "--", ".", ":(exclude)bench/results", ":(exclude)bench/baselines").Output()
		r.Dirty = err != nil || len(strings.TrimSpace(string(out))) > 0
	}
	return r, nil
}

func describeHost(dataDir string) (goals.Host, error) {
	h := goals.Host{Cores: runtime.NumCPU(), Go: runtime.Version()}
	cpuinfo, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return h, err
	}
	for line := range strings.Lines(string(cpuinfo)) {
		if name, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(name) == "model name" {
			h.CPU = strings.TrimSpace(value)
			break
		}
	}
	var name unix.Utsname
	var info unix.Sysinfo_t
	var fs unix.Statfs_t
	if err := errors.Join(unix.Uname(&name), unix.Sysinfo(&info), unix.Statfs(dataDir, &fs)); err != nil {
		return h, err
	}
	h.Kernel = unix.ByteSliceToString(name.Release[:])
	h.MemoryGiB = int(info.Totalram * uint64(info.Unit) >> 30)
	h.Load1 = float64(info.Loads[0]) / 65536
	known := map[int64]string{0xef53: "ext4", 0x58465342: "xfs", 0x9123683e: "btrfs", 0x01021994: "tmpfs", 0x794c7630: "overlay"}
	if h.FileSystem = known[int64(fs.Type)]; h.FileSystem == "" {
		h.FileSystem = fmt.Sprintf("%#x", fs.Type)
	}
	return h, nil
}

// appendResults adds one line a figure to the file of the run's day. Without a
// directory it does nothing.
func appendResults(dir string, h goals.Header, figures []goals.Figure) (path string, err error) {
	if dir == "" {
		return "", nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	path = filepath.Join(dir, h.Time[:len("2006-01-02")]+".ndjson")
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	for _, f := range figures {
		if err := encoder.Encode(goals.Line{Header: h, Figure: f}); err != nil {
			return "", err
		}
	}
	file, err := os.OpenFile(path, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		return "", err
	}
	_, err = file.Write(text.Bytes())
	return path, errors.Join(err, file.Close())
}
