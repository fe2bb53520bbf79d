// Package origin tells copied files from their originals. It describes where a file is in terms that
// a copy does not take along, and that a restart, a remount or another machine does not change.
package origin

import (
	"fmt"
	"strings"
)

// Origin is where a volume is. A field is empty if it is not known. Directory and Disk begin with a
// word for their kind.
type Origin struct {
	// Directory and Inode change when the files are copied, but not with a copy of the block device.
	Directory string `json:"directory,omitempty"`
	Inode     uint64 `json:"inode,omitempty"`
	// Disk differs in a snapshot or a clone.
	Disk string `json:"disk,omitempty"`
	// Installation names the Kubernetes namespace and cluster.
	Installation string `json:"installation,omitempty"`
	// Device and Machine may differ in a clone, but also when the original is attached again.
	Device  string `json:"device,omitempty"`
	Machine string `json:"machine,omitempty"`
}

func differs[T comparable](a, b T) bool {
	var unknown T
	return a != unknown && b != unknown && a != b
}

func kindOf(identity string) string {
	kind, _, _ := strings.Cut(identity, " ")
	return kind
}

// WithoutPath is for a cluster, whose brokers may each mount the volume somewhere else.
func (o Origin) WithoutPath() Origin {
	if kindOf(o.Directory) == "path" {
		o.Directory = ""
	}
	return o
}

// CopiedFrom says why the volume is a copy of the one that was at before, or returns "".
func (now Origin) CopiedFrom(before Origin) string {
	if now.Installation != "" && now.Installation == before.Installation {
		before = before.WithoutPath()
	}
	otherFiles := differs(now.Inode, before.Inode)
	// One file system can show different kinds, as on an NFS server and its clients, or with a newer
	// kernel. If only one side has inodes, they are two file systems.
	if kindOf(now.Directory) == kindOf(before.Directory) || (now.Inode == 0) != (before.Inode == 0) {
		otherFiles = otherFiles || differs(now.Directory, before.Directory)
	}
	switch {
	case otherFiles:
		return "its files were copied"
	case kindOf(now.Disk) == kindOf(before.Disk) && differs(now.Disk, before.Disk):
		return fmt.Sprintf("it is on the disk %q, and was on %q", now.Disk, before.Disk)
	case differs(now.Installation, before.Installation):
		return fmt.Sprintf("it runs as %s, and ran as %s", now.Installation, before.Installation)
	}
	return ""
}

// MayBeCloneOf reports whether only signs have changed that the original can show too.
func (now Origin) MayBeCloneOf(before Origin) bool {
	if now.Disk != "" && now.Disk == before.Disk {
		return false
	}
	return differs(now.Device, before.Device) || differs(now.Machine, before.Machine)
}
