package sharedvolume

import (
	"os"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestMigrationKeepsAForeignClusterDirectory(t *testing.T) {
	dirs := twoDirs(t.TempDir())
	writePlain(t, dirs)
	foreign := dirs[1] + "/" + clusterName
	testutil.Must(t, os.Mkdir(foreign, 0o755))
	write(t, "mine", foreign, "values.yaml")
	_, err := Open(t.Context(), Options{Dirs: dirs})
	wantError(t, err, "move it away")
	if !slices.Equal(list(t, foreign), []string{"values.yaml"}) || slices.Contains(list(t, dirs[0]), incarnationsName) {
		t.Errorf("the refusal has left %v and %v", list(t, foreign), list(t, dirs[0]))
	}

	// What an interrupted first start leaves is no obstacle.
	scratch := t.TempDir()
	openPool(t, Options{Dirs: []string{scratch}})
	testutil.Must(t, os.RemoveAll(foreign))
	testutil.Must(t, os.CopyFS(foreign, os.DirFS(scratch+"/"+clusterName)))
	openPool(t, Options{Dirs: dirs})
}
