package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/archive/objstore"
	"kaas/internal/base/limits"
	"kaas/internal/testkit/testutil"
)

func TestBackupHasOnlyWhatTheBrokerReadsOfResources(t *testing.T) {
	f := newFixture(t)
	want := []string{
		"resources/user.yaml", "resources/team/a.YML", "resources/.kaas/journal",
		"resources.local/b.yaml", "resources.local/.kaas/journal",
	}
	for _, name := range append(slices.Clone(want),
		"resources/.env", "resources/.git/config", "resources/.github/ci.yaml", "resources/.hidden.yaml",
		"resources/README.md", "resources/team/tls.key", "resources/user.yaml~", "resources/.kaas/other",
		"resources.local/notes", "resources/"+strings.Repeat("d/", limits.ResourceDirDepth)+"deep.yaml",
		"resources/..data/items/c.yaml") {
		f.write(name, []byte("content"))
	}
	outside := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(outside, "outside.yaml"), nil, 0o644))
	for link, target := range map[string]string{
		"items": "..data/items", "linked.yaml": filepath.Join(outside, "outside.yaml"),
		"elsewhere": outside, "loop": ".", "dangling.yaml": "absent",
	} {
		testutil.Must(t, os.Symlink(target, filepath.Join(f.data, "resources", link)))
	}
	want = append(want, "resources/items/c.yaml", "resources/linked.yaml")
	slices.Sort(want)

	toBucket := f.Options
	toBucket.Dir, toBucket.Bucket = "", new(objstore.Memory)
	for name, o := range map[string]Options{"directory": f.Options, "bucket": toBucket} {
		_, err := Take(t.Context(), o)
		testutil.Must(t, err)
		into := testutil.MemoryDir(t)
		_, err = Restore(t.Context(), Options{Dir: o.Dir, Bucket: o.Bucket, LogDirs: []string{into}})
		testutil.Must(t, err)
		var got []string
		testutil.Must(t, fs.WalkDir(os.DirFS(into), ".", func(path string, e fs.DirEntry, err error) error {
			if err != nil || path == "." {
				return err
			}
			if !e.IsDir() && strings.HasPrefix(path, "resources") {
				got = append(got, path)
			}
			info, err := e.Info()
			if err == nil && info.Mode()&0o007 != 0 {
				t.Errorf("%s: %s is restored with the mode %v", name, path, info.Mode())
			}
			return err
		}))
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Errorf("%s: restored %q\nwant %q", name, got, want)
		}
	}
}
