package volumecheck

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"kaas/internal/mountcheck"
	"kaas/internal/vfs"
)

type mount struct{ vfs.Mount }

func findMount(mountinfo string, id uint64) mount { return mount{vfs.FindMount(mountinfo, id)} }

// outcome turns findings into the result of a check, which has this detail if there are none.
func outcome(detail string, findings []mountcheck.Finding) (string, error) {
	var errs []error
	unsuitable := false
	for _, f := range findings {
		errs = append(errs, errors.New(f.Text))
		unsuitable = unsuitable || f.Unsuitable
	}
	switch {
	case unsuitable:
		return "", errors.Join(errs...)
	case errs != nil:
		return "", warning{errors.Join(errs...)}
	}
	return detail, nil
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
	v.tested = vfs.UncachedIsTested(v.path)
	place := "local"
	if v.network != "" {
		place = "a network volume"
	}
	detail := cmp.Or(v.mount.Kind, v.network, "unknown type") + ", " + place
	return outcome(detail, mountcheck.FileSystem(v.mount.Mount, v.network))
}

func (v *volume) mountOptions() (string, error) { return v.mount.judge() }

func (m mount) judge() (string, error) {
	detail := "read-write"
	if m.Kind == vfs.GlusterFS {
		detail += ", without write-behind and quick-read"
	}
	return outcome(detail, mountcheck.Options(m.Mount))
}

func (v *volume) nfsVersion() (string, error) {
	version, findings := mountcheck.NFSVersion(v.mount.Mount, v.network)
	return outcome(cmp.Or(version, "not NFS"), findings)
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
			ours = fields[4] == m.Point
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
	if v.mount.Kind != "nfs4" && (v.mount.Kind != "" || v.network != "NFS") {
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
