package schemalog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/meta"
	"kaas/meta/lineage"
	"kaas/registry"
	"kaas/registry/state"
)

func TestFollowerNoticesAnotherLog(t *testing.T) {
	for name, tc := range map[string]struct {
		id meta.UUID
		// The other log has the first schema of the old one, and then these.
		more []string
	}{
		"shorter":                  {firstID, nil},
		"as long":                  {firstID, []string{"x"}},
		"longer":                   {firstID, []string{"x", "y"}},
		"another topic, identical": {otherID, []string{"b"}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			first, second := written(t, "a", 1), written(t, "b", 2)
			old, follower := c.start().lead(c.newDisk().add(first, second)), c.start()
			before := follower.catchUp()
			old.resign()
			d := openDisk(t, vfs.NewMem(), tc.id, compacted()).add(first)
			for i, name := range tc.more {
				if name == "b" {
					d.add(second)
				} else {
					d.add(written(t, name, int32(i+2)))
				}
			}
			c.start().lead(d)
			for _, n := range []*node{follower, old} {
				if image := n.catchUp(); image == before || image.Counts().Versions != int64(1+len(tc.more)) {
					t.Errorf("the image has %+v; it is the old one: %v", image.Counts(), image == before)
				}
				for i, name := range tc.more {
					n.has(int32(i+2), name)
				}
			}
		})
	}
}

func TestEmptyOrMissingTopicDoesNotReplaceAKnownOne(t *testing.T) {
	c := newCluster(t)
	var created atomic.Bool
	n := c.start(func(o *Options) {
		o.Create = func(context.Context) error {
			created.Store(true)
			return nil
		}
	}).lead(c.newDisk())
	n.register("a", 1)
	n.resign()
	c.images.Store(meta.NewImage("test", 0, 0, nil, nil))
	n.refuses(registry.ErrStorage, "is now missing or empty")
	c.setTopic(1, meta.SchemasTopicConfig())
	n.lead(openDisk(t, vfs.NewMem(), otherID, compacted()))
	n.refuses(registry.ErrStorage, "is now missing or empty")
	n.has(1, "a")
	if created.Load() {
		t.Error("the topic was created again")
	}
}

func TestTopicOfTheWrongShapeIsRefused(t *testing.T) {
	c := newCluster(t)
	leader, follower := c.start().lead(c.newDisk().add(written(t, "a", 1))), c.start()
	leader.catchUp()
	for remedy, set := range map[string]func(){
		"it has 3 partitions":        func() { c.setTopic(3, meta.SchemasTopicConfig()) },
		"set cleanup.policy=compact": func() { c.setTopic(1, nil) },
		"retention removes schemas":  func() { c.setTopic(1, map[string]string{"cleanup.policy": "compact,delete"}) },
	} {
		set()
		for _, n := range []*node{leader, follower} {
			n.refuses(registry.ErrStorage, remedy)
			n.has(1, "a")
		}
	}
	c.setTopic(1, meta.SchemasTopicConfig())
	follower.register("b", 2)
}

// compact rolls the segment with changes of the mode, until no record of a subject is left.
func compact(leader *node, d *disk, subject string) {
	settings := compacted()
	settings.SegmentMs, settings.DeleteRetentionMs, settings.MinCleanableDirtyRatio = 1, 0, 0
	d.log.SetConfig(settings)
	testutil.Await(d.t, "compaction has removed the records and their tombstones", func() bool {
		for _, mode := range []string{"READONLY", "READWRITE"} {
			if r := leader.call("PUT", "/mode/other", fmt.Sprintf(`{"mode":%q}`, mode)); r.Code != 0 {
				d.t.Fatalf("%+v", r)
			}
		}
		return !slices.ContainsFunc(d.batches(), func(v batch.View) bool { return bytes.Contains(v, []byte(subject)) })
	})
}

func TestCompaction(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk()
	leader, follower := c.start().lead(d), c.start()
	leader.register("kept", 1)
	leader.register("removed", 2)
	leader.register("last", 3)
	follower.catchUp()
	follower.cut.Store(true)
	testutil.Await(t, "the follower is cut off", func() bool {
		follower.trigger()
		return follower.Err() != nil
	})
	// The last batch that the follower has read stays, so only the gap behind it tells of the deletion.
	leader.deleteForGood("removed")
	leader.register("highest", 4)
	leader.deleteForGood("highest")
	compact(leader, d, `"removed"`)
	compact(leader, d, `"highest"`)

	follower.has(2, "removed")
	follower.cut.Store(false)
	if got, want := follower.catchUp().Counts(), leader.catchUp().Counts(); got != want || got.Versions != 2 || got.Unaccepted != 0 {
		t.Errorf("the follower has %+v, and the leader %+v", got, want)
	}
	leader.resign()
	leader.stop()
	restarted := c.start().lead(d.reopen())
	for _, n := range []*node{restarted, follower} {
		n.has(1, "kept")
		if r := n.get(2); r.Code != state.CodeNoSchema {
			t.Errorf("a deleted schema has returned: %+v", r)
		}
	}
	restarted.register("next", 5)
}

func TestLossesStopRegistrations(t *testing.T) {
	for cause, damage := range map[string]func(d *disk) *disk{
		"the records before offset 2 were deleted": func(d *disk) *disk {
			_, err := d.log.DeleteRecords(2)
			testutil.Must(d.t, err)
			return d
		},
		"the records from offset 1 to 1 were lost": func(d *disk) *disk {
			d.close()
			testutil.Must(d.t, checkpoint.NoteLost(d.files, "/data/_schemas-0", 1, 2))
			return d.reopen()
		},
		"checksum is wrong": func(d *disk) *disk {
			at := len(d.batches()[0]) + len(d.batches()[1]) - 5
			d = d.reopen() // so that the records are in the file
			file, err := d.files.OpenFile("/data/_schemas-0/00000000000000000000.log", 0)
			testutil.Must(d.t, err)
			_, err = file.WriteAt([]byte("?"), int64(at))
			testutil.Must(d.t, errors.Join(err, file.Close()))
			return d
		},
	} {
		t.Run(cause, func(t *testing.T) {
			c := newCluster(t)
			d := damage(c.newDisk().add(written(t, "a", 1), written(t, "b", 2), written(t, "c", 3)))
			leader, follower := c.start().lead(d), c.start()
			for _, n := range []*node{leader, follower} {
				n.has(3, "c")
				if r := n.post("d"); r.Code == 0 || !strings.Contains(r.Message, cause) || n.Image().Counts().Unaccepted != 1 {
					t.Fatalf("got %+v with %+v", r, n.Image().Counts())
				}
			}
			_, err := follower.Submit(t.Context(), state.Change{Action: state.AcceptLosses}.Encode())
			testutil.Must(t, err)
			c.start().register("d", 3+limits.RegistrySkippedIDs+1)
		})
	}
}

func TestTruncationBehindARunningRegistry(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk()
	leader := c.start().lead(d)
	leader.register("a", 1)
	_, err := d.log.DeleteRecords(-1)
	testutil.Must(t, err)
	if r := leader.post("b"); r.Code == 0 || !strings.Contains(r.Message, "were deleted") {
		t.Errorf("got %+v", r)
	}
}

func TestIDsAreSkippedOnceForEachLoss(t *testing.T) {
	c := newCluster(t)
	d := c.newDisk().add(written(t, "a", 1))
	const gap = limits.RegistrySkippedIDs
	for i, step := range []struct {
		restored *lineage.RestoreNote
		id       int32
	}{
		{nil, 2},
		{&lineage.RestoreNote{CutMs: 1000, RestoredMs: 1001}, 3 + gap},
		{&lineage.RestoreNote{CutMs: 1000, RestoredMs: 1001}, 4 + gap},
		{&lineage.RestoreNote{CutMs: 1000, RestoredMs: 64000}, 5 + 9*gap + 63},
		{&lineage.RestoreNote{CutMs: 61000, RestoredMs: 1000}, 6 + 10*gap + 63}, // a clock that is behind
	} {
		n := c.start(func(o *Options) { o.Restored = step.restored }).lead(d)
		n.register(fmt.Sprint("s", i), step.id)
		n.resign()
	}
}

func TestTopicThatIsRestoredBehindARunningRegistrySkipsIDs(t *testing.T) {
	c := newCluster(t)
	var readable atomic.Bool
	n := c.start(func(o *Options) {
		o.TopicRestores = func(id meta.UUID) ([]lineage.RestoreNote, error) {
			if id != firstID || !readable.Load() {
				return nil, errors.New("unreadable")
			}
			return []lineage.RestoreNote{{CutMs: 1000, RestoredMs: 4000}}, nil
		}
	})
	d := c.newDisk().add(written(t, "a", 1))
	end := d.log.LogEndOffset()
	if r := n.impatient().lead(d).post("b"); r.Code == 0 || d.log.LogEndOffset() != end {
		t.Fatalf("without the note: %+v, and the log grew from %d to %d", r, end, d.log.LogEndOffset())
	}
	readable.Store(true)
	testutil.Await(t, "the shard has loaded again", n.Leads)
	n.leaderWait.Store(int64(leaderWait))
	n.register("b", 2+2*limits.RegistrySkippedIDs+3)
}

func TestMirroredCopyIsReadOnlyUntilItsPromotion(t *testing.T) {
	c := newCluster(t)
	settings := compacted()
	settings.MirrorFollowing = true
	d := openDisk(t, vfs.NewMem(), firstID, settings)
	leader := c.start().lead(d)
	follower := c.start()
	copyOne := func(name string, id int32) {
		view := written(t, name, id)
		view.SetBaseOffset(d.log.LogEndOffset())
		testutil.Must(t, d.log.Mirrored().Append(d.log.LogEndOffset(), view))
		d.add()
	}
	incomplete := func() {
		t.Helper()
		if r := follower.get(2); r.Code != state.CodeStorage || !strings.Contains(r.Message, "has not copied all") {
			t.Fatalf("an incomplete copy answers %+v", r)
		}
	}
	incomplete()
	testutil.Must(t, d.log.Mirrored().Follow("source", otherID, 0))
	d.log.NoteSourceEnd(2)
	copyOne("a", 1)
	incomplete()
	copyOne("b", 2)
	follower.has(2, "b")
	d.log.NoteSourceEnd(3)
	if _, err := follower.CatchUp(t.Context()); err != nil {
		t.Errorf("a copy that was complete, and has fallen behind: %v", err)
	}
	copyOne("c", 3)
	testutil.Await(t, "the follower has the copy unasked", func() bool { return follower.Image().Counts().Versions == 3 })
	for _, n := range []*node{leader, follower} {
		if _, err := n.Submit(t.Context(), []byte("{}")); !errors.Is(err, registry.ErrReadOnly) || n.Leads() {
			t.Errorf("got %v; leads: %v", err, n.Leads())
		}
	}

	testutil.Must(t, d.log.Mirrored().Promote())
	follower.register("d", 3+limits.RegistrySkippedIDs+1)
}
