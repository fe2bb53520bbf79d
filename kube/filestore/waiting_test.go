//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/capacity"
)

// tightStore has a small share, and looks at its files only when it is told to.
type tightStore struct {
	*Store
	t   *testing.T
	log *strings.Builder
	end func()
}

func openTight(t *testing.T, dir string, shareBytes int64) tightStore {
	log := new(strings.Builder)
	s, err := Open(Options{
		Dir: dir, Logger: logTo(log), NoNotify: true, RescanInterval: time.Hour, Debounce: time.Nanosecond,
		Memory: &Memory{
			Share: budget.NewShare("resources", shareBytes), DefaultPartitions: 1, Gap: new(meta.ACLGapSignal),
			Priority: func(meta.Object) capacity.Priority { return capacity.Ordinary },
		},
	})
	testutil.Must(t, err)
	end := sync.OnceFunc(func() { testutil.Must(t, s.Close()) })
	t.Cleanup(end)
	return tightStore{s, t, log, end}
}

func (s tightStore) expect(kind meta.Kind, want string) {
	s.t.Helper()
	for minutes := range 3 { // one look notices a loss, one deletes, and one uses the room
		look(s.Store, time.Duration(minutes+1)*time.Minute)
	}
	objects, _ := s.snapshot(kind)
	var names []string
	for _, object := range objects {
		names = append(names, object.Meta().Name)
	}
	if got := strings.Join(names, " "); got != want {
		s.t.Fatalf("loaded are %q, want %q\n%s", got, want, s.log)
	}
}

func bareManifests(kind meta.Kind, names string) string {
	var text strings.Builder
	for name := range strings.FieldsSeq(names) {
		fmt.Fprintf(&text, "---\napiVersion: %s\nkind: %s\nmetadata:\n  name: %s\n", apiVersionOf(kind), kind, name)
	}
	return text.String()
}

const twoUsersBytes = 10_000

func TestWaitingManifestsAreKeptAndTakenUp(t *testing.T) {
	t.Parallel()
	for _, listed := range []int{0, listedDocuments} {
		dir := testutil.MemoryDir(t)
		path := filepath.Join(dir, "users.yaml")
		s := openTight(t, dir, twoUsersBytes)
		s.writeMu.Lock()
		s.scanner.loader.listed = listed
		s.writeMu.Unlock()
		edit := func(names, want string) {
			t.Helper()
			write(t, path, bareManifests(meta.KindUser, names))
			s.expect(meta.KindUser, want)
		}
		edit("a b c d", "a b")
		edit("e a b c d", "a b")
		edit("e a renamed c d", "a b")
		edit("e a c d", "a e")
		edit("c d a e", "a e")

		rival := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
		rival.Metadata.Name, rival.Spec.UserName = "rival", "d"
		if _, err := s.Create(t.Context(), rival); !errors.Is(err, capacity.ErrFull) || s.Unreadable() == 0 {
			t.Errorf("creating a waiting user: %v, with %d incomplete files", err, s.Unreadable())
		}
		testutil.Must(t, s.Delete(t.Context(), meta.KindUser, "a", ""))
		if got := read(t, path); got != bareManifests(meta.KindUser, "c d e") {
			t.Errorf("the file has\n%s", got)
		}
		s.expect(meta.KindUser, "c e")
		if strings.Count(s.log.String(), "are not loaded") != 1 || s.options.Memory.Share.Usage().Waiting != 1 {
			t.Errorf("%+v\n%s", s.options.Memory.Share.Usage(), s.log)
		}

		// What was in force keeps its room, also in another file and with a lower limit.
		testutil.Must(t, os.Rename(path, filepath.Join(dir, "moved.yaml")))
		write(t, filepath.Join(dir, "first.yaml"), bareManifests(meta.KindUser, "f"))
		for _, shareBytes := range []int64{twoUsersBytes, 1} {
			s.end()
			s = openTight(t, dir, shareBytes)
			s.expect(meta.KindUser, "c e")
		}
		s.end()
		openTight(t, dir, 1<<20).expect(meta.KindUser, "c d e f")
	}
}

func TestSecretOfALoadedUserNeverWaits(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	refer := func(secret string) {
		write(t, filepath.Join(dir, "user.yaml"), bareManifests(meta.KindUser, "a")+
			"spec: {authentication: {password: {valueFrom: {secretKeyRef: {name: "+secret+"}}}}}\n")
	}
	refer("old")
	openTight(t, dir, 1<<20).end()
	write(t, filepath.Join(dir, "secrets.yaml"), bareManifests(meta.KindSecret, "unused new old"))
	s := openTight(t, dir, 1)
	s.expect(meta.KindSecret, "old")
	refer("new")
	s.expect(meta.KindSecret, "new old")
}

func TestHugeDocumentIsParsedOnlyIfItWasInForce(t *testing.T) {
	t.Parallel()
	dir := testutil.MemoryDir(t)
	write(t, filepath.Join(dir, "user.yaml"), bareManifests(meta.KindUser, "huge")+"spec:\n  authorization:\n    acls:\n"+
		strings.Repeat("    - {type: deny, resource: {type: topic, name: "+strings.Repeat("x", 200)+"}}\n", 300))
	for _, step := range []struct {
		shareBytes int64
		loaded     string
		gap        meta.ACLGap
	}{{500 << 10, "", meta.ACLGapUnknown}, {10 << 20, "huge", meta.ACLGapNone}, {1, "huge", meta.ACLGapNone}} {
		s := openTight(t, dir, step.shareBytes)
		s.expect(meta.KindUser, step.loaded)
		if gap := s.options.Memory.Gap.Load(); gap != step.gap || s.UnreadableFileWithACLs() != "" {
			t.Errorf("%+v: the gap is %d, or the start would be refused", step, gap)
		}
		s.end()
	}
}

// This test is not parallel, because it measures the heap of the whole process.
func TestWaitingManifestsTakeLittleMemory(t *testing.T) {
	const each = 1000
	dir := testutil.MemoryDir(t)
	var names strings.Builder
	for i := range each {
		fmt.Fprint(&names, " name", i)
	}
	kinds := []meta.Kind{
		meta.KindTopic, meta.KindUser, meta.KindSecret, meta.KindQuota,
		meta.KindGroupConfig, meta.KindClientMetrics, meta.KindBrokerConfig,
	}
	for _, kind := range kinds {
		write(t, filepath.Join(dir, string(kind)+".yaml"), bareManifests(kind, names.String()))
	}
	before := testutil.LiveHeapBytes()
	openTight(t, dir, 1)
	if bytes := (testutil.LiveHeapBytes() - before) / int64(each*len(kinds)); bytes > 120 {
		t.Errorf("a waiting manifest takes %d bytes", bytes)
	}
}

func TestRetiredIDsFollowTheShare(t *testing.T) {
	t.Parallel()
	s := openTight(t, testutil.MemoryDir(t), 8*shareBytesPerRetiredID)
	var ids []meta.UUID
	for range 20 {
		topic := meta.NewKafkaTopic("brief")
		topic.Status.TopicID = meta.NewUUID()
		_, err := s.Create(t.Context(), topic)
		testutil.Must(t, errors.Join(err, s.Delete(t.Context(), meta.KindTopic, "brief", "")))
		ids = append(ids, topic.Status.TopicID)
	}
	for i, id := range ids {
		if remembered := s.TopicDeleted(id); remembered != (i >= 12) {
			t.Errorf("deletion %d: remembered is %v", i, remembered)
		}
	}
}
