package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"kaas/internal/limits"
)

// stopStack remembers how to stop what has been started.
type stopStack struct {
	steps []stopStep
}

type stopStep struct {
	what string
	stop func(context.Context) error
}

// onStop adds a step that runs before all steps that were added earlier.
func (s *stopStack) onStop(what string, stop func(context.Context) error) {
	s.steps = append(s.steps, stopStep{what, stop})
}

// stopAll runs each step once, the last one first. It continues after a failure, so that the log
// store makes its final commit whatever happened before.
func (s *stopStack) stopAll(ctx context.Context) error {
	var errs []error
	for _, step := range slices.Backward(s.steps) {
		if err := step.stop(ctx); err != nil {
			errs = append(errs, fmt.Errorf("stop %s: %w", step.what, err))
		}
	}
	s.steps = nil
	return errors.Join(errs...)
}

// abortStart stops what a failed start has left running, even if ctx has ended.
func (s *stopStack) abortStart(ctx context.Context, logger *slog.Logger) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), limits.StopTimeout)
	defer cancel()
	if err := s.stopAll(ctx); err != nil {
		logger.Error("cleanup after a failed start failed", slog.Any("error", err))
	}
}

// bounded limits the wait for a stop step that can block in the file system, such as on a lost
// network volume. After a timeout its goroutine stays until the process exits.
func bounded(limit time.Duration, f func() error) func(context.Context) error {
	return func(ctx context.Context) error {
		done := make(chan error, 1)
		go func() { done <- f() }()
		ctx, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return fmt.Errorf("timed out after %v: %w", limit, ctx.Err())
		}
	}
}
