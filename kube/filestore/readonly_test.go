package filestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

// project fills a directory as the kubelet fills the volume of a ConfigMap: a new hidden
// directory, the swap of ..data, then the visible links.
func project(t *testing.T, dir string, files map[string]string) {
	t.Helper()
	testutil.Must(t, os.MkdirAll(dir, 0o755))
	version, err := os.MkdirTemp(dir, "..version")
	testutil.Must(t, err)
	visible := map[string]bool{}
	for name, text := range files {
		write(t, filepath.Join(version, name), text)
		first, _, _ := strings.Cut(name, "/")
		visible[first] = true
	}
	testutil.Must(t, os.Symlink(filepath.Base(version), filepath.Join(dir, "..data_tmp")))
	testutil.Must(t, os.Rename(filepath.Join(dir, "..data_tmp"), filepath.Join(dir, "..data")))
	for name := range visible {
		if err := os.Symlink("..data/"+name, filepath.Join(dir, name)); !errors.Is(err, os.ErrExist) {
			testutil.Must(t, err)
		}
	}
	entries, err := os.ReadDir(dir)
	testutil.Must(t, err)
	for _, entry := range entries {
		if name := entry.Name(); !visible[name] && name != "..data" && name != filepath.Base(version) {
			testutil.Must(t, os.RemoveAll(filepath.Join(dir, name)))
		}
	}
}

func mountReadOnly(t *testing.T, source, target string) (unmount func()) {
	t.Helper()
	testutil.Must(t, os.MkdirAll(target, 0o755))
	unmount = mount(t, source, target, "", unix.MS_BIND)
	testutil.Must(t, unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
	return unmount
}

// readOnlyVolume is a directory whose files the test replaces and the store can't write.
type readOnlyVolume struct {
	fs  vfs.FS
	set func(files map[string]string)
}

// readOnlyVolumes are the ways in which dir can be read-only.
var readOnlyVolumes = map[string]func(t *testing.T, dir string) readOnlyVolume{
	"mounted ConfigMap": func(t *testing.T, dir string) readOnlyVolume {
		source := t.TempDir()
		mountReadOnly(t, source, dir)
		return readOnlyVolume{vfs.OS, func(files map[string]string) { project(t, source, files) }}
	},
	"mounted files": func(t *testing.T, dir string) readOnlyVolume {
		source := t.TempDir()
		mountReadOnly(t, source, dir)
		return readOnlyVolume{vfs.OS, func(files map[string]string) { replaceAll(t, source, files, 0o644) }}
	},
	"links of a ConfigMap": func(t *testing.T, dir string) readOnlyVolume {
		return readOnlyVolume{vfs.OS, func(files map[string]string) { project(t, dir, files) }}
	},
	"mode 0444": func(t *testing.T, dir string) readOnlyVolume {
		return readOnlyVolume{vfs.OS, func(files map[string]string) { replaceAll(t, dir, files, 0o444) }}
	},
	"EROFS": func(t *testing.T, dir string) readOnlyVolume {
		refuse := func(op vfs.Op) error {
			if op.Kind != vfs.OpOpen && op.Kind != vfs.OpSyncDir && strings.HasPrefix(op.Name, dir+"/") {
				return unix.EROFS
			}
			return nil
		}
		return readOnlyVolume{&vfs.Faulty{FS: vfs.OS, Before: refuse}, func(files map[string]string) { replaceAll(t, dir, files, 0o644) }}
	},
}

func replaceAll(t *testing.T, dir string, files map[string]string, mode os.FileMode) {
	t.Helper()
	for name, text := range files {
		temp := filepath.Join(dir, ".new")
		write(t, temp, text)
		testutil.Must(t, errors.Join(os.Chmod(temp, mode), os.Rename(temp, filepath.Join(dir, name))))
	}
}

// onReadOnlyVolumes runs a test with each kind of volume, as the resources' directory and
// below it. restart closes the store that it returned before.
func onReadOnlyVolumes(t *testing.T, test func(t *testing.T, v readOnlyVolume, at string, restart func() *Store)) {
	for name, volumeAt := range readOnlyVolumes {
		for _, below := range []string{".", "team"} {
			t.Run(name+" at "+below, func(t *testing.T) {
				t.Parallel()
				dir := filepath.Join(t.TempDir(), "resources")
				at := filepath.Join(dir, below)
				v := volumeAt(t, at)
				test(t, v, at, restarter(t, dir, v.fs))
			})
		}
	}
}

func restarter(t *testing.T, dir string, fsys vfs.FS) func() *Store {
	var s *Store
	t.Cleanup(func() {
		if s != nil {
			mustClose(t, s)
		}
	})
	return func() *Store {
		t.Helper()
		if s != nil {
			mustClose(t, s)
		}
		var err error
		s, err = Open(Options{Dir: dir, FS: fsys, Logger: testLogger(t), NoNotify: true, RescanInterval: time.Hour, Debounce: time.Nanosecond})
		testutil.Must(t, err)
		return s
	}
}

func TestReadOnlyManifestsKeepTheirStatus(t *testing.T) {
	t.Parallel()
	onReadOnlyVolumes(t, func(t *testing.T, v readOnlyVolume, at string, restart func() *Store) {
		text := manifestOf("a", "  partitions: 1\n") + "---\n" + manifestOf("b", "  partitions: 1\n")
		v.set(map[string]string{"topics.yaml": text})
		s := restart()
		reconciler := startReconciler(t, s, nil)
		id := awaitReason(t, s, "a", "Reconciled").Status.TopicID
		_, err := s.Create(t.Context(), meta.NewKafkaTopic("made"))
		testutil.Must(t, err)
		made := awaitReason(t, s, "made", "Reconciled").Status.TopicID

		_, patchErr := s.Patch(t.Context(), meta.KindTopic, "a", []byte(`{"spec":{"partitions":9}}`))
		for _, err := range []error{patchErr, s.Delete(t.Context(), meta.KindTopic, "a", "")} {
			if !errors.Is(err, meta.ErrInvalid) || !strings.Contains(err.Error(), "read-only file "+filepath.Join(at, "topics.yaml")) {
				t.Errorf("a write to a read-only file: %v", err)
			}
		}
		if got := read(t, filepath.Join(at, "topics.yaml")); got != text || *mustTopic(t, s, "a").Spec.Partitions != 1 {
			t.Errorf("changed: %s", got)
		}

		// The new content brings the status that another broker gave it.
		foreign := fmt.Sprintf("status: {topicId: %q, topicName: a, partitionCount: 1}\n", meta.NewUUID())
		v.set(map[string]string{"topics.yaml": manifestOf("a", "  partitions: 3\n") + foreign + "---\n" + manifestOf("b", "  partitions: 1\n")})
		settled(s)
		awaitReason(t, s, "a", "Reconciled")
		reconciler.Close()
		for range 2 {
			s = restart()
			if a := mustTopic(t, s, "a"); a.Status.TopicID != id || a.Status.PartitionCount != 3 || mustTopic(t, s, "made").Status.TopicID != made {
				t.Errorf("after a restart: %+v, want the id %s", a.Status, id)
			}
		}
		testutil.Must(t, s.Delete(t.Context(), meta.KindTopic, "made", ""))
	})
}

const scramUser = "apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata: {name: u}\nspec:\n  authentication:\n    type: scram-sha-512\n"

func userOf(t *testing.T, s *Store) *meta.KafkaUser {
	t.Helper()
	object, err := s.Get(t.Context(), meta.KindUser, "u")
	testutil.Must(t, err)
	return object.(*meta.KafkaUser)
}

func withKeys(user *meta.KafkaUser, salt string) *meta.KafkaUser {
	user.Spec.Authentication["scram"] = map[string]any{"salt": salt, "iterations": 4096}
	return user
}

// journalKeys stores keys for a read-only user as v0.6.0 did. They count after a restart.
func journalKeys(s *Store) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	key := resourceKey{meta.KindUser, "u"}
	s.index.places[key].keys = &userKeys{Scram: []byte(`{"iterations":4096,"salt":"derived"}`), Replaces: hashText([]byte("null"))}
	s.index.remember(s.current(key), false)
	s.index.flushJournal()
}

func TestReadOnlyUserKeepsDerivedKeys(t *testing.T) {
	t.Parallel()
	onReadOnlyVolumes(t, func(t *testing.T, v readOnlyVolume, _ string, restart func() *Store) {
		v.set(map[string]string{"u.yaml": scramUser})
		s := restart()
		want := func(when, keys string, generation int64) {
			t.Helper()
			if user := userOf(t, s); string(scramOf(user)) != keys || user.Metadata.Generation != generation {
				t.Errorf("%s: %s in generation %d", when, scramOf(user), user.Metadata.Generation)
			}
		}
		journalKeys(s)
		_, err := s.Update(t.Context(), withKeys(userOf(t, s), "admin"))
		wantError(t, err, meta.ErrInvalid)
		const derived = `{"iterations":4096,"salt":"derived"}`
		s = restart()
		want("after a restart", derived, 2)
		v.set(map[string]string{"u.yaml": scramUser + "  quotas: {requestPercentage: 5}\n"})
		settled(s)
		want("after an edit", derived, 3)
		v.set(map[string]string{"u.yaml": scramUser + "    scram: {salt: own, iterations: 8192}\n"})
		settled(s)
		s = restart()
		want("with keys in the file", `{"iterations":8192,"salt":"own"}`, 4)
	})
}

func TestFileThatBecomesWritableGetsKeysAndStatus(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	replaceAll(t, dir, map[string]string{"u.yaml": scramUser, "a.yaml": manifestOf("a", "  partitions: 1\n")}, 0o444)
	restart := restarter(t, dir, vfs.OS)
	s := restart()
	giveIDs(t, s)
	id := mustTopic(t, s, "a").Status.TopicID
	journalKeys(s)
	s = restart()
	testutil.Must(t, errors.Join(os.Chmod(filepath.Join(dir, "u.yaml"), 0o644), os.Chmod(filepath.Join(dir, "a.yaml"), 0o644)))
	_, err := s.Update(t.Context(), withKeys(userOf(t, s), "admin"))
	testutil.Must(t, err)
	s = restart()
	if keys := string(scramOf(userOf(t, s))); keys != `{"iterations":4096,"salt":"admin"}` {
		t.Error(keys)
	}
	if text := read(t, filepath.Join(dir, "a.yaml")); !strings.Contains(text, id.String()) {
		t.Error(text)
	}
}

func TestDirectoryThatBecomesReadOnlyKeepsItsJournal(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "resources")
	write(t, filepath.Join(dir, "a.yaml"), manifestOf("a", "  partitions: 1\n"))
	restart := restarter(t, dir, vfs.OS)
	uid := mustTopic(t, restart(), "a").Metadata.UID
	testutil.Must(t, os.Chmod(dir, 0o555))
	got := mustTopic(t, restart(), "a").Metadata.UID
	testutil.Must(t, os.Chmod(dir, 0o755))
	if got != uid || writableDir(vfs.OS, dir) != dir+".local" {
		t.Errorf("uid %s, before %s; new files go to %s", got, uid, writableDir(vfs.OS, dir))
	}
}

func TestSwapOfAConfigMapIsNotified(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "resources")
	set := func(partitions int) {
		spec := fmt.Sprintf("  partitions: %d\n", partitions)
		project(t, dir, map[string]string{"a.yaml": manifestOf("a", spec), "sub/b.yaml": manifestOf("b", spec)})
	}
	set(1)
	s, err := Open(Options{Dir: dir, Logger: testLogger(t), RescanInterval: time.Hour, Debounce: time.Millisecond})
	testutil.Must(t, err)
	defer mustClose(t, s)
	for _, partitions := range []int32{20, 300} {
		set(int(partitions))
		eventually(t, "the swap is seen", func() bool {
			return *mustTopic(t, s, "a").Spec.Partitions == partitions && *mustTopic(t, s, "b").Spec.Partitions == partitions
		})
	}
}
