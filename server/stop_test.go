package server

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"kaas/obs"
)

func TestAStepThatHangsDoesNotKeepTheStopFromTheLastCommit(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	defer close(release)
	s := &Server{health: &obs.Health{}}
	var ran []string
	s.onStop("the log store", func(ctx context.Context) error { ran = append(ran, "log store"); return ctx.Err() })
	s.onStop("a hanging one", bounded(time.Millisecond, func() error { <-release; return nil }))
	s.onStop("a failing one", bounded(time.Hour, func() error { ran = append(ran, "failing"); return errors.ErrUnsupported }))
	err := s.Shutdown(t.Context())
	if !errors.Is(err, context.DeadlineExceeded) || !errors.Is(err, errors.ErrUnsupported) {
		t.Errorf("stop: %v", err)
	}
	if want := []string{"failing", "log store"}; !slices.Equal(ran, want) {
		t.Errorf("ran %q", ran)
	}
}
