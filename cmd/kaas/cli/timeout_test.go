//go:build linux

package cli

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

// lateInput calls a function before each read.
type lateInput struct {
	io.Reader
	before func()
}

func (l lateInput) Read(p []byte) (int, error) {
	l.before()
	return l.Reader.Read(p)
}

func TestProduceTimeoutSaysEachThingOnce(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	broker := kaastest.Start(t, kaastest.WithTopic("orders", 1))
	var reading atomic.Bool
	input := lateInput{strings.NewReader("one\n"), func() {
		reading.Store(true)
		if err := broker.Close(); err != nil {
			t.Error(err)
		}
	}}
	options := Options{Bootstrap: broker.Address(), Timeout: 3 * time.Second, In: input, Err: io.Discard}
	var err error
	testutil.Eventually(t, func() error {
		err = Run(t.Context(), options, func(ctx context.Context, s *Session) error {
			return s.Produce(ctx, Produce{Topic: "orders", Input: "lines", Compression: "none"})
		})
		if !reading.Load() {
			return err // a stall may use up the timeout before the first record
		}
		return nil
	})
	if err == nil || !strings.HasPrefix(err.Error(), "1 record may or may not be in topic orders; ") ||
		strings.Count(err.Error(), "check ") != 1 {
		t.Errorf("got %v", err)
	}
}

func TestCreateTimeoutSaysThatTheTopicMayAppear(t *testing.T) {
	t.Parallel()
	options := Options{Bootstrap: kaastest.Start(t).Address(), Timeout: time.Minute, Out: io.Discard}
	err := Run(t.Context(), options, func(ctx context.Context, s *Session) error {
		ctx, cancel := context.WithTimeout(ctx, 0)
		defer cancel()
		return s.CreateTopics(ctx, []string{"orders"}, TopicSpec{Partitions: 1, Replicas: 1})
	})
	if err == nil || !strings.Contains(err.Error(), "topic orders may still appear") {
		t.Errorf("got %v", err)
	}
}
