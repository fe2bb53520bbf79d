package mirror_test

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

// The round has seen the topic follow, and reads the source's offsets after the promotion.
func TestPromotionDuringARoundEndsTheCopyOfOffsets(t *testing.T) {
	p := pairWithRecords(t)
	groups := []string{"raised", "lowered", "deleted"}
	for _, group := range groups {
		p.source.commit(group, "t", 3)
		p.expectCommitted(group, 3, 0)
	}

	var held atomic.Bool
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	p.link.changeResponses(func(response kmsg.Response) {
		if _, lists := response.(*kmsg.ListGroupsResponse); lists {
			held.Store(true)
			<-released
		}
	})
	testutil.Await(t, "a round lists the groups", held.Load)
	p.copy.promote("t")
	p.source.commit("raised", "t", 5)
	p.source.commit("lowered", "t", 1)
	_, err := p.source.admin.DeleteGroup(t.Context(), "deleted")
	must(t, err)
	release()

	for _, group := range groups {
		p.expectCommitted(group, 3, 0)
	}
}
