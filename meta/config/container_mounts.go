package config

import (
	"os"
	"regexp"
	"slices"
	"strings"
)

// mount is a line of /proc/self/mountinfo (proc_pid_mountinfo(5)).
type mount struct {
	source   string // the directory of the file system that is mounted
	point    string
	kind     string
	readOnly bool
}

type mounts []mount

var mountEscapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// mounts returns nil if they cannot be read.
func (r containerRoot) mounts() (all mounts) {
	text, err := os.ReadFile(string(r) + "/proc/self/mountinfo")
	if err != nil {
		return nil // VolumeWarnings reports it
	}
	for line := range strings.Lines(string(text)) {
		before, after, _ := strings.Cut(line, " - ")
		if own, super := strings.Fields(before), strings.Fields(after); len(own) >= 6 && len(super) > 0 {
			all = append(all, mount{own[3], mountEscapes.Replace(own[4]), super[0], slices.Contains(strings.Split(own[5], ","), "ro")})
		}
	}
	return all
}

// holding returns the mount of an absolute path. Of two mounts at one point, the later is on top.
func (all mounts) holding(path string) mount {
	found := mount{point: "/"}
	for _, m := range all {
		if strings.HasPrefix(path+"/", m.point+"/") && len(m.point) >= len(found.point) {
			found = m
		}
	}
	return found
}

func (m mount) isVolume() bool { return m.point != "/" && m.kind != "tmpfs" && m.kind != "ramfs" }

// anonymousSource matches the volumes that Docker, Podman and containerd make for the VOLUME of an
// image, and an emptyDir.
var anonymousSource = regexp.MustCompile(`/[0-9a-f]{64}/_data$|/volumes/[0-9a-f]{64}$|/kubernetes\.io~empty-dir/`)

func (m mount) isAnonymous() bool { return anonymousSource.MatchString(m.source) }
