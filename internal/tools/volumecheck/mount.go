package volumecheck

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
)

// mount is a line of /proc/self/mountinfo. The zero value stands for an unknown mount.
type mount struct {
	point   string // with the kernel's escapes
	kind    string
	options []string // of the mount and of its superblock
}

func findMount(mountinfo string, id uint64) (m mount) {
	m.point, m.kind, m.options = vfs.FindMount(mountinfo, id)
	return m
}

func (v *volume) identify() (string, error) {
	entry, err := v.fs.Stat(v.path)
	if err != nil {
		return "", fmt.Errorf("%w; name a directory on the mounted volume", err)
	}
	if !entry.Dir {
		return "", fmt.Errorf("%q is not a directory", v.path)
	}
	v.network = vfs.NetworkType(v.path)
	v.mount = findMount(vfs.MountInfo(v.path)) // mountOptions warns of an unknown one
	v.tested = uncached.Tested(v.path)
	kind := cmp.Or(v.mount.kind, v.network, "unknown type")
	switch {
	case kind == "tmpfs" || kind == "ramfs":
		return "", warning{fmt.Errorf("%s keeps its files in memory, so they are lost with the machine", kind)}
	case v.network == "FUSE" && kind != cephFUSE:
		return "", warning{fmt.Errorf("%s is a FUSE file system; its documentation must promise that fsync and O_DIRECT reach the server", kind)}
	case v.network != "":
		return kind + ", a network volume", nil
	}
	return kind + ", local", nil
}

func (v *volume) mountOptions() (string, error) { return v.mount.judge() }

func (v *volume) nfsVersion() (string, error) { return v.mount.judgeVersion(v.network) }

// judgeVersion wants the sessions of NFS 4.1. Without them a server may apply a repeated request twice, or
// an old one late.
func (m mount) judgeVersion(network string) (string, error) {
	if !strings.HasPrefix(m.kind, "nfs") && network != "NFS" {
		return "not NFS", nil
	}
	version := m.option("vers")
	if minor := m.option("minorversion"); version == "4" && minor != "" {
		version += "." + minor
	}
	switch version {
	case "":
		return "", warning{errors.New("the NFS version is not in /proc/self/mountinfo; make sure that it is 4.1 or later")}
	case "2", "3", "4", "4.0":
		return "", fmt.Errorf("NFS %s may apply a repeated request twice; mount with vers=4.1 or vers=4.2", version)
	}
	return version, nil
}

func (m mount) option(name string) string {
	for _, option := range m.options {
		if value, ok := strings.CutPrefix(option, name+"="); ok {
			return value
		}
	}
	return ""
}

func (m mount) judge() (string, error) {
	has := func(option string) bool { return slices.Contains(m.options, option) }
	nfs := strings.HasPrefix(m.kind, "nfs")
	switch {
	case m.kind == "":
		return "", warning{errors.New("the mount is not in /proc/self/mountinfo, so its options are not checked")}
	case has("ro"):
		return "", errors.New("the volume is mounted read-only; mount it read-write")
	case m.kind == vfs.GlusterFS:
		return m.judgeGluster()
	case has("nobarrier") || has("barrier=0"):
		return "", warning{errors.New("write barriers are off, so synced data survives a power failure only in a protected disk cache")}
	case nfs && has("nocto"):
		return "", errors.New("with nocto an open does not see what another node has written; remove that option")
	case nfs && (has("soft") || has("softerr")):
		return "", errors.New("on a soft mount a write that has timed out may still be applied later; mount with hard")
	case nfs && has("sync"):
		return "", warning{errors.New("with sync or noac each append waits for the server; kaas syncs by itself, so remove the option")}
	}
	return "read-write", nil
}

// operations is how many requests of a kind an NFS mount has sent. It is false for other mounts.
func (m mount) operations(kind string) (count int64, known bool) {
	text, err := os.ReadFile("/proc/self/mountstats")
	if err != nil {
		return 0, false
	}
	return m.countIn(string(text), kind)
}

func (m mount) countIn(mountstats, kind string) (count int64, known bool) {
	ours := false
	for line := range strings.Lines(mountstats) {
		fields := strings.Fields(line)
		if len(fields) > 4 && fields[0] == "device" {
			ours = fields[4] == m.point
		} else if ours && len(fields) > 1 && (fields[0] == kind+":" || fields[0] == kind+"_PLUS:") { // NFS 4.2 may read with READ_PLUS
			n, err := strconv.ParseInt(fields[1], 10, 64)
			count, known = count+n, known || err == nil
		}
	}
	return count, known
}

// delegations opens a few files and looks whether the server has delegated one. Linux's client grants a lease only on a delegated
// file, and it returns a delegation before it removes the file.
func (v *volume) delegations() (string, error) {
	if v.mount.kind != "nfs4" && (v.mount.kind != "" || v.network != "NFS") {
		return "only NFS version 4 has them", nil
	}
	before, _ := v.mount.operations("DELEGRETURN")
	leased := false
	for i := range repeats {
		name := v.name(fmt.Sprint("delegated-", i))
		if err := v.put(name, []byte("x")); err != nil {
			return "", err
		}
		f, err := v.fs.OpenFile(name, vfs.ReadOnly)
		if err != nil {
			return "", err
		}
		_, err = unix.FcntlInt(uintptr(f.FD()), unix.F_SETLEASE, unix.F_RDLCK) // the close ends the lease
		leased = leased || err == nil
		if err := errors.Join(f.Close(), v.fs.Remove(name)); err != nil {
			return "", err
		}
	}
	if after, _ := v.mount.operations("DELEGRETURN"); leased || after > before {
		return "", errors.New("the server grants delegations, and those of a dead node hold up a failover for about 90 s; " +
			"turn them off on the server (Linux: sysctl fs.leases-enable=0)")
	}
	return "none was granted", nil
}
