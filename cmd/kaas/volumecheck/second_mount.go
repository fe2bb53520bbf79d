package volumecheck

import (
	"context"
	"fmt"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/cluster/sharedvolume"
	"kaas/internal/vfs"
	"kaas/obs"
)

const fenceCheckName = "fence"

// proveFence runs the proof of joining brokers between the two mounts.
func (v *volume) proveFence(ctx context.Context) (string, error) {
	scratch := filepath.Base(v.name())
	secondFiles := vfs.VolumeAt(v.fs, v.second)
	shared, err := secondFiles.Exists(filepath.Join(v.second, scratch))
	if err != nil {
		return "", err
	}
	if !shared {
		return "", fmt.Errorf("%q does not show a directory that was just made in %q; "+
			"--second-mount must name the same directory on another mount", v.second, v.path)
	}
	var here, there unix.Stat_t
	err = inOrder(
		func() error { return unix.Stat(v.path, &here) },
		func() error { return unix.Stat(v.second, &there) },
	)
	if err != nil {
		return "", err
	}
	if here.Dev == there.Dev || !vfs.Network(v.path) || !vfs.Network(v.second) {
		return "", warning{fmt.Errorf("%q and %q are not two clients of a network volume, so they "+
			"prove nothing; mount it a second time (NFS: with nosharecache)", v.path, v.second)}
	}
	logger := obs.Discard()
	first := sharedvolume.NewProofMount(vfs.VolumeAt(v.fs, v.path), v.path, logger)
	second := sharedvolume.NewProofMount(secondFiles, v.second, logger)
	err = sharedvolume.ProveFence(ctx, scratch,
		sharedvolume.ProofSide{Name: v.path, Do: first.Do}, sharedvolume.ProofSide{Name: v.second, Do: second.Do})
	detail := "each mount sees the other's write at its next check"
	if first.Reopens() || second.Reopens() {
		detail += ", which reopens the file"
	}
	return detail, err
}

// suitability is the verdict on a volume that has failed no check.
func (r *Report) suitability() string {
	if !r.Network {
		return "suitable for brokers on this machine; brokers on several machines need a network volume"
	}
	for _, result := range r.Results {
		if result.Name == fenceCheckName && result.Status == Passed {
			return "suitable for several brokers, as far as two clients can tell"
		}
	}
	if r.tested {
		return "suitable for several brokers, as far as one client can tell"
	}
	return "suitable for one broker; on this type of volume one client " +
		"cannot tell whether brokers can share it: run again with --second-mount"
}
