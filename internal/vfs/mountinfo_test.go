package vfs

import "testing"

func TestMountIDWithoutStatx(t *testing.T) {
	t.Parallel()
	mountinfo, _ := MountInfo("/")
	id, known := mountIDOfDescriptor("/proc/self")
	if m := FindMount(mountinfo, id); !known || m.Kind != "proc" || m.Path() != "/proc" {
		t.Errorf("the mount of /proc is %+v, known: %v", m, known)
	}
}
