package volumecheck

import (
	"strings"
	"testing"

	"kaas/internal/vfs"
)

func TestCephSettings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		super, says string
		warns       bool
	}{
		{"ceph mon:/ rw,name=csi,acl,recover_session=clean", "ok       CephFS recovery", false},
		{"ceph mon:/ rw,name=csi,acl", "mount with recover_session=clean", true},
		{"fuse.ceph-fuse ceph-fuse rw,allow_other", "client_reconnect_stale=true", false},
		{"fuse.ceph-fuse ceph-fuse rw,allow_other", "client_force_lazyio", false},
	} {
		m := findMount("70 7 0:50 / /mnt rw - "+c.super+"\n", 70)
		out := printed(t, &Report{Network: true, Results: m.cephSettings("")})
		for _, want := range []string{
			c.says, "mds_cap_revoke_eviction_timeout 5", "every client", "standby MDS",
			"mds_session_blocklist_on_evict", "verdict: suitable",
		} {
			if !strings.Contains(out, want) || strings.Contains(out, "see the warnings") != c.warns {
				t.Errorf("%s: want %q, and warnings %v, in:\n%s", c.super, want, c.warns, out)
			}
		}
	}
	if results := (mount{vfs.Mount{Kind: "fuse.sshfs"}}).cephSettings("FUSE"); results != nil {
		t.Errorf("sshfs: %v", results)
	}
}
