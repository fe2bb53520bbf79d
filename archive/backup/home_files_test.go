package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/limits"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
)

func TestBackupHasOnlyWhatTheBrokerReadsOfResources(t *testing.T) {
	testutil.SkipIfShort(t)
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
		f.write(name, []byte("kind: KafkaUser"))
	}
	outside := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(outside, "outside.yaml"), []byte("kind: KafkaUser"), 0o644))
	for link, target := range map[string]string{
		"items": "..data/items", "linked.yaml": filepath.Join(outside, "outside.yaml"),
		"elsewhere": outside, "loop": ".", "dangling.yaml": "absent",
	} {
		testutil.Must(t, os.Symlink(target, filepath.Join(f.data, "resources", link)))
	}
	want = append(want, "resources/items/c.yaml", "resources/linked.yaml")
	slices.Sort(want)

	toBucket := f.Options
	toBucket.Dir, toBucket.Bucket = "", new(membucket.Store)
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

func TestBackupHasManifestsOnly(t *testing.T) {
	const (
		topic     = "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: a}\n"
		secret    = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\nstringData: {password: x}\n"
		configMap = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {kind: Secret}\n"
	)
	files := map[string]struct {
		content string
		mode    fs.FileMode // after a restore; 0 if it is left out
	}{
		"values.yaml":     {"token: x\nstore: {kind: Secret}\n", 0},
		"sub/compose.yml": {"services: {kafka: {image: kaas.io/kaas}}\n", 0},
		"map.yaml":        {configMap, 0},
		"json.yaml":       {`{"token": "x"}`, 0},
		"template.yaml":   {"kind: Deployment\n{{ end }}\n\ttoken: x", 0},
		"connect.yaml":    {"apiVersion: kafka.strimzi.io/v1\nkind: KafkaConnect\n", 0},
		"large.yaml":      {secret + "#" + strings.Repeat("x", 200_000) + "\n", 0o600},
		"empty.yaml":      {"", 0},
		"former.yaml":     {"token: x\n", 0},
		"topic.yaml":      {topic, 0o640},
		"mixed.yaml":      {configMap + "---\n" + topic, 0o640},
		"emptied.yaml":    {"", 0o640},
		"secret.yaml":     {secret, 0o600},
		"sub/cut.yaml":    {"apiVer", 0o600},
		"half.yaml":       {"apiVersion: kaas.io/v1al", 0o600},
		"conflict.yaml":   {"<<<<<<< ours\n" + secret + "=======\n>>>>>>> theirs\n", 0o600},
		"typo.yaml":       {strings.Replace(topic, "Topic", "Topc", 1), 0o600},
		"no-kind.yaml":    {strings.Replace(secret, "kind", "knd", 1), 0o600},
		"list.yaml":       {"apiVersion: v1\nkind: List\nitems: [{apiVersion: kaas.io/v1alpha1}]\n", 0o600},
	}
	f := newFixture(t)
	for name, file := range files {
		f.write("resources/"+name, []byte(file.content))
		testutil.Must(t, os.Chmod(filepath.Join(f.data, "resources", name), 0o644))
	}
	f.write("resources/.kaas/journal", []byte(`{"kind":"KafkaTopic","name":"b","path":"former.yaml"}
{"kind":"KafkaTopic","name":"b","path":"emptied.yaml"}
{"kind":"KafkaTopic","name":"c","path":"sub/cut.yaml"}
`))
	_, err := Take(t.Context(), f.Options)
	testutil.Must(t, err)
	into := testutil.MemoryDir(t)
	_, err = Restore(t.Context(), Options{Dir: f.Dir, LogDirs: []string{into}})
	testutil.Must(t, err)
	for name, file := range files {
		var mode fs.FileMode
		if info, err := os.Stat(filepath.Join(into, "resources", name)); err == nil {
			mode = info.Mode()
		}
		if mode != file.mode {
			t.Errorf("%s has the mode %#o, want %#o", name, mode, file.mode)
		}
	}
}
