package console

import (
	"context"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/codec"
	"kaas/meta"
	"kaas/meta/config"
)

// movingGroup refuses requests for the group g until a time, which the first commit sets again.
type movingGroup struct {
	Broker
	refusal      *kerr.Error
	until        time.Time
	awayAtCommit time.Duration
	commits      int
}

func (b *movingGroup) away() bool { return time.Now().Before(b.until) }

func (b *movingGroup) Members(context.Context, string) ([]Member, error) {
	if b.away() {
		return nil, b.refusal
	}
	return nil, nil
}

func (b *movingGroup) ConsumerLag() []lag.Group {
	if b.away() {
		return nil
	}
	return []lag.Group{{ID: "g", Partitions: []lag.Partition{{Topic: "t"}}}}
}

func (b *movingGroup) RequestAs(context.Context, codec.Session, string, kmsg.Request) (kmsg.Response, error) {
	if b.commits == 0 {
		b.until = time.Now().Add(b.awayAtCommit)
	}
	b.commits++
	partitions := make([]kmsg.OffsetCommitResponseTopicPartition, 1)
	if b.away() {
		partitions[0].ErrorCode = b.refusal.Code
	}
	return &kmsg.OffsetCommitResponse{Topics: []kmsg.OffsetCommitResponseTopic{{Partitions: partitions}}}, nil
}

func TestResetFollowsTheCoordinator(t *testing.T) {
	topic := &meta.Topic{Name: "t", ID: meta.UUID{1}, Partitions: make([]meta.PartitionInfo, 1)}
	topics := []*meta.Topic{topic, {Name: meta.ConsumerOffsetsTopic, ID: meta.UUID{2}}}
	for name, want := range map[string]struct {
		group           string
		refusal         *kerr.Error
		before, during  time.Duration
		status, commits int
		audited         string
	}{
		"moves":         {"g", kerr.NotCoordinator, time.Second, time.Second, http.StatusOK, 2, "NONE"},
		"loads":         {"g", kerr.CoordinatorLoadInProgress, time.Second, time.Second, http.StatusOK, 2, "NONE"},
		"fails over":    {"g", kerr.CoordinatorNotAvailable, time.Second, time.Second, http.StatusOK, 2, "NONE"},
		"never comes":   {"g", kerr.NotCoordinator, time.Hour, 0, http.StatusServiceUnavailable, 0, ""},
		"never returns": {"g", kerr.NotCoordinator, time.Second, time.Hour, http.StatusConflict, 1, "NOT_COORDINATOR"},
		"other error":   {"g", kerr.UnknownMemberID, 0, time.Second, http.StatusConflict, 1, "UNKNOWN_MEMBER_ID"},
		"no such group": {"h", kerr.NotCoordinator, time.Second, 0, http.StatusNotFound, 0, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			began, audited := time.Now(), ""
			broker := &movingGroup{refusal: want.refusal, until: began.Add(want.before), awayAtCommit: want.during}
			c := New(Options{
				Config: &config.Broker{HTTPConsoleChangesEnable: true}, Images: &meta.Images{}, Broker: broker,
				Audit: func(_, _, _, _ string, _ map[string]any, result string) { audited += result },
			})
			defer c.Close()
			c.Images.Store(meta.NewImage("", 0, 0, nil, topics))
			c.groups(t.Context(), &answer{}) // another page has cached the groups
			p := &page{
				viewer: viewer{Caller{LoggedIn: true}, auth.AllowAll{}}, status: http.StatusOK,
				Query:  url.Values{"name": {want.group}, "topic": {"t"}},
				Posted: url.Values{"id": {topic.ID.String()}, "offsets": {"1"}},
			}
			expect(t, name+": the error", c.resetGroup(p), nil)
			expect(t, name+": the status", p.status, want.status)
			expect(t, name+": the number of commits", broker.commits, want.commits)
			expect(t, name+": the audit log", audited, want.audited)
			expect(t, name+": whether it ended in time", time.Since(began) <= resetWait, true)
		})
	}
}
