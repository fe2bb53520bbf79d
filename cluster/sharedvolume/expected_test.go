package sharedvolume

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta/lineage"
)

// describeTree changes with every write below dir.
func describeTree(t *testing.T, dir string) (text string) {
	testutil.Must(t, filepath.Walk(dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			text += fmt.Sprintln(path, info.Size(), info.ModTime())
		}
		return err
	}))
	return text
}

func TestOnlyTheExpectedClusterIsOpened(t *testing.T) {
	root := t.TempDir()
	empty, cluster, plain := []string{root + "/empty"}, []string{root + "/cluster"}, twoDirs(root)
	p, err := Open(t.Context(), Options{Dirs: cluster, ClusterID: "other"})
	testutil.Must(t, err)
	testutil.Must(t, p.Close())
	writePlain(t, plain)
	expect := func(dirs []string, id string, err error) Options {
		return Options{Dirs: dirs, Expected: func(context.Context) (lineage.Cluster, error) {
			return lineage.Cluster{ID: id, Unused: id == "unused"}, err
		}}
	}
	before, outage := describeTree(t, root), errors.New("no API server")
	for _, dirs := range [][]string{empty, cluster, plain} {
		wantError(t, reasonToWait(t, expect(dirs, "mine", nil)), "cluster.id mine is expected")
	}
	for _, dirs := range [][]string{empty, cluster} {
		wantError(t, reasonToWait(t, expect(dirs, "unused", nil)), "cluster.id unused is expected")
	}
	configured := expect(empty, "mine", nil)
	configured.ClusterID = "mine"
	wantError(t, reasonToWait(t, configured), "cluster.id mine is expected")
	wantError(t, reasonToWait(t, expect(empty, "", outage)), outage.Error())
	wantError(t, reasonToWait(t, expect(plain, "", outage)), outage.Error())
	if after := describeTree(t, root); after != before {
		t.Errorf("the volumes have changed from\n%sto\n%s", before, after)
	}

	movedIn := twoDirs(t.TempDir())
	writePlain(t, movedIn)
	m, err := lookAt(p.Home().files.FS, plain[0])
	testutil.Must(t, err)
	for _, o := range []Options{
		expect(cluster, "other", nil), expect(cluster, "", nil), expect(cluster, "", outage), expect(empty, "", nil),
		expect(plain, m.properties.clusterID, nil), expect(movedIn, "unused", nil),
	} {
		testutil.Must(t, reasonToWait(t, o))
	}
}
