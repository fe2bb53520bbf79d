//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func TestBatchHoldsFewLargeFiles(t *testing.T) {
	t.Parallel()
	const shareBytes = 400_000
	dir := testutil.MemoryDir(t)
	var deletions []meta.Deletion
	for _, name := range []string{"a", "b", "c"} {
		comment := "# " + strings.Repeat("x", shareBytes/draftDivisor) + "\n"
		manifests := bareManifests(meta.KindUser, fmt.Sprintf("%s1 %[1]s2 %[1]s3", name))
		write(t, filepath.Join(dir, name+".yaml"), comment+manifests)
		deletions = append(deletions,
			meta.Deletion{Kind: meta.KindUser, Name: name + "1"},
			meta.Deletion{Kind: meta.KindUser, Name: name + "2"})
	}
	s := openTight(t, dir, shareBytes)
	var rounds atomic.Int64
	s.writeMu.Lock()
	s.fs = &vfs.Faulty{FS: s.fs, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir {
			rounds.Add(1)
		}
		return nil
	}}
	s.writeMu.Unlock()
	testutil.Must(t, errors.Join(s.DeleteAll(t.Context(), deletions)...))
	if got := rounds.Load(); got != 3 {
		t.Errorf("three files were written in %d rounds", got)
	}
	s.expect(meta.KindUser, "a3 b3 c3")
}

func TestCommentsTakeRoomOnlyBesideResources(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	comments := strings.Repeat("#\n", twoUsersBytes/lineSumBytes)
	write(t, filepath.Join(dir, "0.yaml"), comments)
	write(t, filepath.Join(dir, "a.yaml"), comments+bareManifests(meta.KindUser, "a"))
	write(t, filepath.Join(dir, "b.yaml"), bareManifests(meta.KindUser, "b"))
	s := openTight(t, dir, twoUsersBytes)
	s.expect(meta.KindUser, "a")
	write(t, filepath.Join(dir, "a.yaml"), bareManifests(meta.KindUser, "a"))
	s.expect(meta.KindUser, "a b")
}

func TestBrokenFilesDoNotWaitAndKeepFewNames(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	text := bareManifests(meta.KindUser, "a b c") + "---\n[\n---\n" + strings.Repeat("name: x\n", hintedNames*2/5)
	s := openTight(t, dir, twoUsersBytes)
	for files := 1; files <= 3; files++ {
		write(t, filepath.Join(dir, fmt.Sprint(files, ".yaml")), text)
		s.expect(meta.KindUser, "")
		if anyName := s.UnreadableFileNaming("other") != ""; anyName != (files == 3) {
			t.Errorf("%d files may hold any name: %v", files, anyName)
		}
		if s.Unreadable() != files || strings.Contains(s.log.String(), "are not loaded") {
			t.Errorf("%d of %d files are unreadable:\n%s", s.Unreadable(), files, s.log)
		}
	}
}

func TestLargeResourceCannotGrowBeyondParsing(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	acl := "    - {type: deny, resource: {type: topic, name: " + strings.Repeat("x", 200) + "}}\n"
	user := bareManifests(meta.KindUser, "huge") + "spec:\n  authorization:\n    acls:\n"
	write(t, filepath.Join(dir, "user.yaml"), user+strings.Repeat(acl, 300))
	s := openTight(t, dir, 1<<20)
	s.expect(meta.KindUser, "huge")
	write(t, filepath.Join(dir, "user.yaml"), user+strings.Repeat(acl, 900))
	s.expect(meta.KindUser, "huge")
	for range 2 {
		if gap := s.options.Memory.Gap.Load(); gap != meta.ACLGapUnknown || s.Unreadable() != 1 {
			t.Errorf("the gap is %d, with %d unreadable files", gap, s.Unreadable())
		}
		s.end()
		s = openTight(t, dir, 1<<20)
	}
}
