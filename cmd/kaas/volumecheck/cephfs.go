package volumecheck

import "kaas/internal/mountcheck"

// The types of CephFS's two clients in /proc/self/mountinfo.
const (
	cephKernel = "ceph"
	cephFUSE   = mountcheck.CephFUSE
)

// cephSettings names what a failover on CephFS depends on, and is empty for other volumes. A pod
// sees only the kernel client's mount options, so the other settings are notes.
func (m mount) cephSettings(network string) []Result {
	if m.Kind != cephKernel && m.Kind != cephFUSE && network != "CephFS" {
		return nil
	}
	results := []Result{
		m.cephRecovery(),
		{"CephFS eviction", Note, "a dead node holds up a failover for a minute or more unless you run " +
			"`ceph config set mds mds_cap_revoke_eviction_timeout 5`; this affects every client of the MDS"},
		{"CephFS blocklist", Note, "keep mds_session_blocklist_on_evict and " +
			"mds_session_blocklist_on_timeout true, or an evicted node can still write"},
		{"CephFS standby", Note, "`ceph fs status` must show a standby MDS, " +
			"or the loss of the active one stops all brokers"},
	}
	if m.Kind == cephFUSE {
		results = append(results, Result{"CephFS lazy I/O", Note,
			"keep client_force_lazyio false, or a broker may read old data from its cache"})
	}
	return results
}

func (m mount) cephRecovery() Result {
	const name = "CephFS recovery"
	const hazard = ", or an evicted node cannot use the volume until it is mounted again"
	switch {
	case m.Kind == cephFUSE:
		return Result{name, Note, "run ceph-fuse with client_reconnect_stale=true" + hazard}
	case m.Option("recover_session") != "clean":
		return Result{name, Warning, "mount with recover_session=clean" + hazard}
	}
	return Result{name, Passed, "recover_session=clean"}
}
