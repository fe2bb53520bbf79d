package budget

import (
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// OpenFiles returns how many files the process may have open, or 0 if that is unknown or unlimited.
// The Go runtime has raised the soft limit to the hard one.
func OpenFiles() int {
	var limit unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &limit); err != nil || limit.Cur > math.MaxInt32 {
		return 0
	}
	return int(limit.Cur)
}

// ProcessDescriptors divides the open file limit of this process.
func ProcessDescriptors() Descriptors { return Descriptors(OpenFiles()) }

// MachineMemory returns the bytes of the machine's memory, or 0 if the kernel does not say.
func MachineMemory() int64 {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}

// MemoryLimit returns the bytes that the process's control group may take, the
// smallest of its group and those above; 0 when there is no limit, or none that can
// be found. root is the root of the file system: os.DirFS("/").
func MemoryLimit(root fs.FS) int64 {
	limit := int64(math.MaxInt64)
	version1, version2 := memoryGroups(root)
	if version2 != "" {
		limit = min(limit, smallest(root, version2Mount, version2, "memory.max", ""))
		// Above memory.high, the kernel throttles the process until it all but stands still.
		limit = min(limit, smallest(root, version2Mount, version2, "memory.high", ""))
	}
	if version1 != "" {
		limit = min(limit, smallest(root, version1Mount, version1, "memory.limit_in_bytes", ""))
		// This includes the groups above the mount, such as the task of a container in ECS.
		limit = min(limit, smallest(root, version1Mount, version1, "memory.stat", "hierarchical_memory_limit "))
	}
	if limit >= unlimited {
		return 0
	}
	return limit
}

// SocketBytes returns what the kernel charges the process's control group for the buffers of
// sockets, or 0 if it does not say. Version 1 counts them only if their own limit has been set.
func SocketBytes(root fs.FS) int64 {
	version1, version2 := memoryGroups(root)
	mount, group, file, prefix := version2Mount, version2, "memory.stat", "sock "
	if version1 != "" {
		mount, group, file, prefix = version1Mount, version1, "memory.kmem.tcp.usage_in_bytes", ""
	}
	// In a container the path may be the host's, and its own group is then the mount.
	for _, dir := range []string{path.Clean("/" + group), "/"} {
		if bytes := readLimit(root, path.Join(mount, dir, file), prefix); bytes < unlimited {
			return bytes
		}
	}
	return 0
}

const (
	version1Mount = "sys/fs/cgroup/memory"
	version2Mount = "sys/fs/cgroup"
)

// memoryGroups returns the paths of the process's control groups, and "" for one that it lacks.
func memoryGroups(root fs.FS) (version1, version2 string) {
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if err != nil {
		return "", "" // no control groups
	}
	for line := range strings.Lines(string(groups)) {
		// hierarchy:controllers:path, cgroups(7)
		fields := strings.SplitN(strings.TrimSpace(line), ":", 3)
		switch {
		case len(fields) != 3:
		case fields[0] == "0" && fields[1] == "":
			version2 = fields[2]
		case strings.Contains(","+fields[1]+",", ",memory,"):
			version1 = fields[2]
		}
	}
	return version1, version2
}

// unlimited: version 1 has no word for no limit, its number is the largest multiple
// of a page.
const unlimited = 1 << 60

// smallest reads the limit of a group and of those above. In a container the path
// may be the host's, which is not mounted there; then its own group is the mount.
// The limit stands in the line of the file that begins with prefix.
func smallest(root fs.FS, mount, group, file, prefix string) int64 {
	limit := int64(math.MaxInt64)
	for dir := path.Clean("/" + group); ; dir = path.Dir(dir) {
		limit = min(limit, readLimit(root, path.Join(mount, dir, file), prefix))
		if dir == "/" {
			return limit
		}
	}
}

// readLimit returns math.MaxInt64 if the file is missing or has no number, as with "max".
func readLimit(root fs.FS, name, prefix string) int64 {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return math.MaxInt64
	}
	for line := range strings.Lines(string(text)) {
		value, found := strings.CutPrefix(line, prefix)
		if n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64); found && err == nil {
			return n
		}
	}
	return math.MaxInt64
}
