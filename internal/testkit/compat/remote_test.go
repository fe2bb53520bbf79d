//go:build compat

package compat

import (
	"maps"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/logstore/checkpoint"
	"kaas/logstore/recovery"
	"kaas/logstore/remotelog"
)

// A release without tiering would move the log start to the first local segment, and the archiver of the next
// upgrade would then delete the records before it.
func TestReleasesLeaveRemoteSegmentsAlone(t *testing.T) {
	testutil.Nightly(t, "it builds two old releases")
	for _, commit := range []string{firstRelease, secondRelease} {
		released := build(t, commit)
		t.Run(commit, func(t *testing.T) {
			dir := unpack(t, commit, "stopped")
			data := filepath.Join(dir, "data")
			partition := filepath.Join(data, "orders-0")
			plan := value(recovery.ReadPlan(vfs.OS, partition, recovery.Known{}))(t)
			id, first := value(checkpoint.ReadPartitionMetadata(vfs.OS, partition))(t), plan.Segments[0]
			testutil.Must(t, remotelog.Write(vfs.OS, partition, &remotelog.File{TopicID: id, Segments: []remotelog.Segment{{BaseOffset: first.Base, EndOffset: first.Next}}}))
			testutil.Must(t, recovery.RemoveSegment(vfs.OS, partition, first.Base, ""))
			before := readTree(t, partition)

			b := startBroker(t, released, dir)
			testutil.Await(t, "the other partitions are served", func() bool {
				ends, _ := b.admin.ListEndOffsets(b.ctx, "orders")
				return ends["orders"][1].Offset > 0
			})
			b.stop(syscall.SIGTERM)
			if !strings.Contains(b.Log(), "partition not opened") {
				t.Error("the release has opened the partition")
			}
			if out, err := exec.Command(released, "doctor", "--repair", data).CombinedOutput(); err == nil {
				t.Errorf("the release has repaired it: %s", out)
			}
			if !maps.Equal(readTree(t, partition), before) {
				t.Error("the release has changed the partition")
			}

			s := value(logstore.Open(t.Context(), logstore.Options{Dirs: []string{data}, BrokerID: 1}))(t)
			defer func() { testutil.Must(t, s.Close(t.Context())) }()
			if p := s.Get("orders", 0); p.LogStartOffset() >= first.Next || p.Tier.Tiers().RemoteSegments != 1 {
				t.Errorf("the log starts at %d, with %+v", p.LogStartOffset(), p.Tier.Tiers())
			}
		})
	}
}
