package sharedvolume

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/meta/lineage"
)

func copiesOf(t *testing.T, dirs []string) []string {
	copies := twoDirs(t.TempDir())
	for i, dir := range dirs {
		testutil.Must(t, os.CopyFS(copies[i], os.DirFS(dir)))
	}
	return copies
}

// serve makes a run of a node, and adds its last marks to the Leases.
func serve(t *testing.T, dirs []string, node int32, leases *lineage.Cluster, meanwhile func()) {
	p, err := Open(t.Context(), Options{Dirs: dirs})
	testutil.Must(t, err)
	run := p.StartRun(node)
	meanwhile()
	run.Stop()
	leases.ID = p.ClusterID()
	for volume, mark := range run.Marks() {
		leases.Marks[volume] = append(leases.Marks[volume], mark)
	}
	testutil.Must(t, p.Close())
}

func TestOlderCopyOfAnyVolumeIsRefused(t *testing.T) {
	dirs := twoDirs(t.TempDir())
	leases := lineage.Cluster{Marks: map[string][]lineage.Mark{}}
	tryOpen := func(dirs ...string) error {
		expected := func(context.Context) (lineage.Cluster, error) { return leases, nil }
		return reasonToWait(t, Options{Dirs: dirs, Expected: expected})
	}
	serve(t, dirs, 0, &leases, func() {})
	stopped := copiesOf(t, dirs)
	var running []string
	serve(t, dirs, 1, &leases, func() { running = copiesOf(t, dirs) })
	testutil.Must(t, tryOpen(copiesOf(t, dirs)...))

	for _, old := range [][]string{stopped, running} {
		before := describeTree(t, old[0]) + describeTree(t, old[1])
		wantError(t, tryOpen(old[0], dirs[1]), old[0]+" is an older copy")
		wantError(t, tryOpen(dirs[0], old[1]), old[1]+" is an older copy")
		if describeTree(t, old[0])+describeTree(t, old[1]) != before {
			t.Error("a refused volume has changed")
		}
		p, err := Open(t.Context(), Options{Dirs: old}) // while the API server is away
		testutil.Must(t, err)
		if err := p.Verify(leases); !errors.Is(err, lineage.ErrWrongVolume) {
			t.Errorf("the late check returned %v", err)
		}
		testutil.Must(t, p.Close())
	}

	// Standalone mode keeps the difference.
	for _, volumes := range [][]string{running, dirs} {
		testutil.Must(t, toPlain(t.Context(), Options{Dirs: volumes}, 0))
	}
	wantError(t, tryOpen(running...), "an older copy")
	for range 2 {
		testutil.Must(t, tryOpen(dirs...))
	}
}

// The literal lines are the stored form of both files.
func TestStoredRunsAreCompared(t *testing.T) {
	const run = "0-00000001767225600000-ABCDEFGHIJ"
	const line = "00000001767225601000 ea01cb6b\n"
	for _, name := range []string{"cluster/runs/" + run, layout.SupersedesName} {
		p, err := Open(t.Context(), Options{Dirs: []string{t.TempDir()}})
		testutil.Must(t, err)
		testutil.Must(t, os.MkdirAll(filepath.Dir(p.Home().join(name)), 0o755))
		testutil.Must(t, os.WriteFile(p.Home().join(name), []byte(line), 0o644))
		for mark, want := range map[lineage.Mark]error{
			{Run: run, TimeMs: 1767225601000}:       nil,
			{Run: run, TimeMs: 1767225601001}:       lineage.ErrWrongVolume,
			{Run: "../head", TimeMs: 1767225601001}: lineage.ErrWrongVolume,
		} {
			leases := lineage.Cluster{ID: p.ClusterID(), Marks: map[string][]lineage.Mark{"home": {mark}}}
			if err := p.Verify(leases); !errors.Is(err, want) {
				t.Errorf("%s with %v: got %v, want %v", name, mark, err, want)
			}
		}
		testutil.Must(t, p.Close())
	}
}

func TestRunForgetsOnlyOldRunsOfItsNode(t *testing.T) {
	p, err := Open(t.Context(), Options{Dirs: []string{testutil.MemoryDir(t)}})
	testutil.Must(t, err)
	p.StartRun(10).Stop()
	for range keptRuns + 5 {
		p.StartRun(1).Stop()
	}
	for node, want := range map[int]int{1: keptRuns + 1, 10: 1} {
		if runs, err := p.Home().listRuns(fmt.Sprintf("%d-", node)); len(runs) != want || err != nil {
			t.Errorf("node %d has %d runs, want %d (%v)", node, len(runs), want, err)
		}
	}
	testutil.Must(t, p.Close())
}
