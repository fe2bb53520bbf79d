package doctor

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

func TestClusterVolume(t *testing.T) {
	t.Parallel()
	volume := t.TempDir()
	testutil.Must(t, os.CopyFS(volume, os.DirFS(stoppedDir(t))))
	want, end := readCommitted(t, volume)
	pool, err := sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: []string{volume}, Logger: discard})
	testutil.Must(t, err)
	incarnation, err := pool.Start(t.Context(), assignment.Incarnation{})
	testutil.Must(t, err)
	if _, err := Repair(t.Context(), Options{Dirs: []string{volume}}); err == nil || !strings.Contains(err.Error(), "stop all brokers") {
		t.Errorf("a repair beside a broker: %v", err)
	}
	_, err = pool.Log().Update(t.Context(), func(c *assignment.Change) error {
		c.EditIncarnation(incarnation.ID).Phase = assignment.Stopped
		return nil
	})
	testutil.Must(t, err)
	testutil.Must(t, incarnation.Close())
	testutil.Must(t, pool.Close())

	// A linked segment to which its deposed leader has appended.
	dir := incarnation.Dirs[0]
	logs := files(t, dir, "t-0/*.log")
	next, _, _ := layout.ParseSegmentFile(filepath.Base(logs[1]))
	edit(t, logs[0], func(b []byte) []byte {
		length := recovery.Length{SizeBytes: int64(len(b)), EndOffset: next}
		testutil.Must(t, os.WriteFile(layout.SegmentFile(filepath.Dir(logs[0]), 0, layout.LengthSuffix), length.Encode(), 0o644))
		return append(b, b[:150]...)
	})
	testutil.Must(t, os.WriteFile(filepath.Join(volume, "cluster", "head"), make([]byte, 4096), 0o644)) // a broker would write it again
	expectSound(t, check(t, volume))

	cache := "317e6058 " + `{"version":1,"namespace":"kafka","cluster":"blue"}` + "\n" + fmt.Sprintf("%08x []\n", crc32c.Sum([]byte("[]")))
	testutil.Must(t, os.MkdirAll(filepath.Join(dir, layout.KubernetesName), 0o755))
	testutil.Must(t, os.WriteFile(filepath.Join(dir, layout.KubernetesName, "resources"), []byte(cache), 0o600))
	from := backupOf(t, volume)
	for _, damage := range []func(string){
		func(dir string) { edit(t, files(t, dir, "t-0/*.log")[0], flip(70)) },
		func(dir string) { testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0"))) },
	} {
		other := copyOf(t, volume)
		damage(other + strings.TrimPrefix(dir, volume))
		expectRestored(t, repairFrom(t, other, from))
		expectRecords(t, other+strings.TrimPrefix(dir, volume), want, end)
	}

	edit(t, logs[0], flip(70))
	lost := repair(t, volume).Lost
	if len(lost) != 1 {
		t.Errorf("lost %v", lost)
	}
	expectRecords(t, dir, want, end, lost...)

	expectFault := func(kind string) {
		t.Helper()
		if f := check(t, volume).Findings; len(f) != 1 || f[0].Kind != kind || f[0].Severity != Fault {
			t.Errorf("want a fault of kind %s: %+v", kind, f)
		}
	}
	testutil.Must(t, os.RemoveAll(filepath.Join(dir, "t-0")))
	expectFault(kindPartition)
	edit(t, files(t, volume, "cluster/*.entry")[0], flip(120))
	expectFault(kindAssignment)
}
