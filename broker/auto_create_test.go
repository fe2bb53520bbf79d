package broker

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
)

// stalledCreator is a full disk: the resource is there, the topic never is.
type stalledCreator struct{ waits []time.Duration }

func (c *stalledCreator) EnsureTopic(ctx context.Context, name string, _ int32, _ map[string]string) error {
	deadline, _ := ctx.Deadline()
	c.waits = append(c.waits, time.Until(deadline))
	return fmt.Errorf("topic %s is not served yet: %w", name, context.DeadlineExceeded)
}

func TestTopicsThatDoNotComeToBeHoldUpOneReplyOnly(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		creator := &stalledCreator{}
		topics := &autoCreator{Config: config.DefaultBroker(), Clock: time.Now, Logger: slog.New(slog.DiscardHandler)}
		for _, name := range []string{meta.ConsumerOffsetsTopic, meta.ConsumerOffsetsTopic, "t"} {
			topics.Create(creator, []string{name})
		}
		time.Sleep(autoCreateStalledMs * time.Millisecond)
		topics.Create(creator, []string{"t"})
		const long, short = limits.AutoCreateWaitMs * time.Millisecond, autoCreateStalledWaitMs * time.Millisecond
		if want := []time.Duration{long, short, short, long}; !slices.Equal(creator.waits, want) {
			t.Errorf("waits %v, want %v", creator.waits, want)
		}
	})
}

// The settings of the internal topics are ones that a topic may have; a wrong one
// would leave groups or transactions without a coordinator.
func TestInternalTopicsCanBeMade(t *testing.T) {
	t.Parallel()
	topics := &autoCreator{Config: config.DefaultBroker()}
	for _, name := range []string{meta.ConsumerOffsetsTopic, meta.TransactionStateTopic, meta.ShareGroupStateTopic} {
		partitions, overrides := topics.settings(name)
		if partitions != 50 {
			t.Errorf("%s has %d partitions", name, partitions)
		}
		if _, err := config.ParseTopic(topics.Config, overrides); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
