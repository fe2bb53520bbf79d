package cache

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// withVersion1 gives the fixture the file of format version 1, after a change of its content.
func (f *fixture) withVersion1(change func([]byte) []byte) (path string) {
	content, err := os.ReadFile("testdata/version-1")
	testutil.Must(f.t, err)
	path = filepath.Join(f.dir, fileName)
	testutil.Must(f.t, os.WriteFile(path, change(content), 0o664))
	return path
}

func TestVersion1(t *testing.T) {
	f := newFixture(t)
	path := f.withVersion1(bytes.Clone)
	f.startWithoutAPIServer()
	f.mustServe("late:4x1 orders:1x2")
	f.mustBeGone(2, causeDeleted)
	f.mustBeGone(3, causeRemoved)
	for _, kind := range []meta.Kind{meta.KindUser, meta.KindGroupConfig, meta.KindClientMetrics} {
		if objects, _, err := f.List(t.Context(), kind); err != nil || len(objects) != 1 || objects[0].ResourceKind() != kind {
			t.Errorf("%s: %v, %v", kind, objects, err)
		}
	}
	if missing := f.MissingBrokerConfigs(); len(missing) != 1 || missing[0].Config["log.retention.ms"] != "-1" || !missing[0].Since.Equal(f.now) {
		t.Errorf("missing broker configurations: %v", missing)
	}
	if info, err := os.Stat(path); err != nil || info.Mode() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
}

func TestTornLastLineIsDropped(t *testing.T) {
	f := newFixture(t, topic("orders", "a", 1, 2), topic("next", "n", 5, 1))
	f.withVersion1(func(content []byte) []byte { return content[:len(content)-9] })
	f.startWithoutAPIServer()
	f.mustServe("orders:1x2")
	f.away.Store(false)
	f.start()
	f.startWithoutAPIServer()
	f.mustServe("next:5x1 orders:1x2")
}

func TestDamagedFileIsBuiltAgain(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"empty":         func([]byte) []byte { return nil },
		"header":        func(b []byte) []byte { return bytes.Replace(b, []byte("blue"), []byte("glue"), 1) },
		"torn snapshot": func(b []byte) []byte { return b[:200] },
		"middle":        func(b []byte) []byte { return bytes.Replace(b, []byte(`"removed"`), []byte(`"deleted"`), 1) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, topic("orders", "a", 1, 2))
			path := f.withVersion1(damage)
			f.start()
			f.mustServe("orders:1x2")
			f.mustBeGone(3, "")
			_, err := os.Stat(path + damagedSuffix)
			testutil.Must(t, err)
		})
	}
}

func TestForeignFileStopsTheStart(t *testing.T) {
	for want, found := range map[string]header{
		`namespace "other"`:               {1, "other", "blue"},
		`kubernetes.cluster.name "green"`: {1, "kafka", "green"},
		"format version 2":                {2, "kafka", "blue"},
	} {
		t.Run(want, func(t *testing.T) {
			f := newFixture(t)
			path := f.withVersion1(func(content []byte) []byte {
				first, err := appendLine(nil, found)
				testutil.Must(t, err)
				return append(first, content[bytes.IndexByte(content, '\n')+1:]...)
			})
			if _, err := Open(f.openOptions()); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v", err)
			}
			_, err := os.Stat(path)
			testutil.Must(t, err)
		})
	}
}
