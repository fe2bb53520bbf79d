package group

import (
	"cmp"
	"encoding/hex"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/offsetmark"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

var copyID = meta.UUID{7}

// mirrorScript has the group g, and the topic t with one partition.
type mirrorScript struct{ *script }

func newMirrorScript(t *testing.T) mirrorScript {
	s := mirrorScript{newScript(t)}
	s.config.Mirrors = true
	s.load()
	s.setState(config.MirrorFollowing)
	return s
}

func (s mirrorScript) setState(state string) {
	topic := &meta.Topic{Name: "t", ID: copyID, Config: map[string]string{config.MirrorStateKey: state}}
	s.image = new(meta.Image).WithTopics([]*meta.Topic{topic}, nil)
}

func copyCommit(at int64, fields ...offsetmark.Field) *kmsg.OffsetCommitRequest {
	p := kmsg.OffsetCommitRequestTopicPartition{Offset: at}
	for _, field := range fields {
		field.AddTo(&p.UnknownTags)
	}
	return &kmsg.OffsetCommitRequest{Version: 9, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", TopicID: copyID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}},
	}}
}

type committer func(*Machine, *coord.Turn, *kmsg.OffsetCommitRequest, func(*kmsg.OffsetCommitResponse))

var asClient, asMirror committer = (*Machine).OffsetCommit, (*Machine).CommitForMirror

func (s mirrorScript) expectCommit(commit committer, req *kmsg.OffsetCommitRequest, want int16) {
	s.t.Helper()
	got := int16(-1)
	s.turn(func(m *Machine, t *coord.Turn) {
		commit(m, t, req, func(r *kmsg.OffsetCommitResponse) { got = r.Topics[0].Partitions[0].ErrorCode })
	})
	if got != want {
		s.t.Fatalf("the commit gets error %d, want %d", got, want)
	}
}

func (s mirrorScript) expectFetch(requireStable bool, offset int64, code int16) {
	s.t.Helper()
	req := &kmsg.OffsetFetchRequestGroup{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{
		{Topic: "t", TopicID: copyID, Partitions: []int32{0}},
	}}
	var got *kmsg.OffsetFetchResponseGroup
	s.turn(func(m *Machine, t *coord.Turn) {
		m.OffsetFetch(t, req, requireStable, func(r *kmsg.OffsetFetchResponseGroup) { got = r })
	})
	p := got.Topics[0].Partitions[0]
	if p.Offset != offset || cmp.Or(got.ErrorCode, p.ErrorCode) != code || p.UnknownTags.Len() > 0 {
		s.t.Fatalf("got %+v, want offset %d and error %d", got, offset, code)
	}
}

func (s mirrorScript) stored() *offset {
	o, _ := s.steps.Machine.offsetOf("g", "t", 0)
	return &o
}

func TestMemberWaitsForAKeptOffset(t *testing.T) {
	s := newMirrorScript(t)
	s.expectCommit(asClient, copyCommit(1019), 0)
	s.turn(func(m *Machine, t *coord.Turn) { m.TopicsDeleted(t, map[string][16]byte{"t": copyID}) })
	s.load()
	s.expectFetch(true, noOffset, codeUnstableOffset)
	s.expectFetch(false, noOffset, ErrorCode(coord.ErrLoading))
	s.expectCommit(asMirror, copyCommit(100), codeUnstableOffset) // a controller without marks

	s.setState("")
	s.expectFetch(true, noOffset, 0)

	s.setState(config.MirrorFollowing)
	s.expectCommit(asMirror, copyCommit(1019, offsetmark.Field{Action: offsetmark.Set, Revision: s.stored().revision()}), 0)
	s.expectFetch(true, 1019, 0)
}

func TestMirrorUndoesNoCommit(t *testing.T) {
	s := newMirrorScript(t)
	s.expectCommit(asMirror, copyCommit(100), 0)
	field := offsetmark.Field{Mark: offsetmark.Mark{Author: offsetmark.Source}, Revision: s.stored().revision()}
	s.expectCommit(asClient, copyCommit(200, field), 0)
	for action, code := range map[offsetmark.Action]int16{
		offsetmark.Set: codeUnstableOffset, offsetmark.Delete: codeUnstableOffset, offsetmark.Describe: 0,
	} {
		field.Action = action
		s.expectCommit(asMirror, copyCommit(50, field), code)
	}
	if o := s.stored(); o.offset != 200 || o.mark.Author != offsetmark.Client {
		t.Fatalf("the offset is %d with %+v", o.offset, o.mark)
	}

	s.turn(func(_ *Machine, turn *coord.Turn) {
		testutil.Must(t, turn.EmitInTransaction(1, 0, offsetRecord("g", "t", 0, &offset{offset: 300, expireMs: noExpiry})))
	})
	s.expectCommit(asMirror, copyCommit(200, offsetmark.Field{Action: offsetmark.Describe}), 0)
	s.turn(func(m *Machine, turn *coord.Turn) {
		m.EndTransaction(turn, 1, 0, 0, true, false, func(err error) { testutil.Must(t, err) })
	})
	s.expectFetch(true, 300, 0)
}

func TestCommitOfAMemberFromTheSource(t *testing.T) {
	req := copyCommit(1)
	req.MemberID, req.Generation = "running", 3
	newMirrorScript(t).expectCommit(asClient, req, codeUnknownMemberID)
}

func TestMarksMakeNoCommitTooLarge(t *testing.T) {
	s := newMirrorScript(t)
	record := offsetRecord("g", "t", 0, &offset{expireMs: noExpiry, topicID: copyID})
	req := copyCommit(1)
	s.turn(func(_ *Machine, t *coord.Turn) {
		req.Topics[0].Partitions = slices.Repeat(req.Topics[0].Partitions, t.Room()/record.Bytes())
	})
	s.expectCommit(asClient, req, 0)
}

func TestStoredMark(t *testing.T) {
	text, err := os.ReadFile("testdata/offset-mark-1.hex")
	testutil.Must(t, err)
	value, err := hex.DecodeString(strings.Join(strings.Fields(string(text)), ""))
	testutil.Must(t, err)
	want := offset{
		offset: 1019, leaderEpoch: 2, metadata: "m", commitMs: 5, expireMs: 9, topicID: keptTopicID,
		mark: &offsetmark.Mark{Author: offsetmark.Client, SourceTopicID: "id", Batch: "b"},
	}
	got, err := decodeOffset(value)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("read %+v with %+v: %v", got, got.mark, err)
	}
	if written := offsetRecord("g", "t", 0, &want).Value; !slices.Equal(written, value) {
		t.Errorf("wrote %x", written)
	}
}
