package budget

import (
	"testing"
	"testing/fstest"
)

func TestMemoryLimit(t *testing.T) {
	t.Parallel()
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	for name, c := range map[string]struct {
		files fstest.MapFS
		want  int64
	}{
		"no control groups": {fstest.MapFS{}, 0},
		"v2, no limit":      {fstest.MapFS{"proc/self/cgroup": file("0::/a"), "sys/fs/cgroup/a/memory.max": file("max")}, 0},
		"v2":                {fstest.MapFS{"proc/self/cgroup": file("0::/a/b"), "sys/fs/cgroup/a/b/memory.max": file("536870912")}, 512 << 20},
		"v2, the group above is smaller": {fstest.MapFS{"proc/self/cgroup": file("0::/a/b"),
			"sys/fs/cgroup/a/b/memory.max": file("536870912"), "sys/fs/cgroup/a/memory.max": file("268435456")}, 256 << 20},
		"v2 in a container": {fstest.MapFS{"proc/self/cgroup": file("0::/"), "sys/fs/cgroup/memory.max": file("1000")}, 1000},
		"v2, the host's path in a container": {fstest.MapFS{"proc/self/cgroup": file("0::/kubepods/pod1/c1"),
			"sys/fs/cgroup/memory.max": file("1000")}, 1000},
		"v1": {fstest.MapFS{"proc/self/cgroup": file("9:cpu,cpuacct:/x\n5:memory:/docker/1\n0::/x"),
			"sys/fs/cgroup/memory/docker/1/memory.limit_in_bytes": file("2000")}, 2000},
		"v2, memory.high alone": {fstest.MapFS{"proc/self/cgroup": file("0::/a/b"),
			"sys/fs/cgroup/a/b/memory.max": file("max"), "sys/fs/cgroup/a/memory.high": file("900")}, 900},
		"v2, memory.high is lower": {fstest.MapFS{"proc/self/cgroup": file("0::/"),
			"sys/fs/cgroup/memory.max": file("1000"), "sys/fs/cgroup/memory.high": file("900")}, 900},
		"v2, memory.high is higher": {fstest.MapFS{"proc/self/cgroup": file("0::/"),
			"sys/fs/cgroup/memory.max": file("1000"), "sys/fs/cgroup/memory.high": file("1100")}, 1000},
		"v1, a parent outside the mount": {fstest.MapFS{"proc/self/cgroup": file("5:memory:/ecs/task/c"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes": file("9223372036854771712"),
			"sys/fs/cgroup/memory/memory.stat":           file("rss 7\nhierarchical_memory_limit 3000\ntotal_rss 7")}, 3000},
		"v1, no limit": {fstest.MapFS{"proc/self/cgroup": file("5:memory:/"),
			"sys/fs/cgroup/memory/memory.limit_in_bytes": file("9223372036854771712")}, 0},
	} {
		if got := MemoryLimit(c.files); got != c.want {
			t.Errorf("%s: %d, want %d", name, got, c.want)
		}
	}
}

func TestSocketBytes(t *testing.T) {
	t.Parallel()
	file := func(text string) *fstest.MapFile { return &fstest.MapFile{Data: []byte(text + "\n")} }
	for want, files := range []fstest.MapFS{
		0: {},
		1: {
			"proc/self/cgroup":            file("0::/a"),
			"sys/fs/cgroup/a/memory.stat": file("anon 7\nsock_throttled 8\nsock 1"),
			"sys/fs/cgroup/memory.stat":   file("sock 9"),
		},
		2: {"proc/self/cgroup": file("0::/of/the/host"), "sys/fs/cgroup/memory.stat": file("sock 2")},
		3: {
			"proc/self/cgroup": file("5:memory:/a\n0::/b"),
			"sys/fs/cgroup/memory/a/memory.kmem.tcp.usage_in_bytes": file("3"),
		},
	} {
		if got := SocketBytes(files); got != int64(want) {
			t.Errorf("%d bytes, want %d", got, want)
		}
	}
}
