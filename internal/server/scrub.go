package server

import (
	"context"

	"kaas/internal/base/millis"
)

// startScrub runs the log store's scrub until the stop.
func (s *Server) startScrub() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	interval := millis.Duration(s.config.LogScrubIntervalMs)
	store, rate := s.store, s.config.LogScrubIOMaxBytesPerSecond
	go func() {
		defer close(done)
		store.Scrub(ctx, interval, rate)
	}()
	s.onStop("the scrub", func(stop context.Context) error {
		cancel()
		select {
		case <-done:
			return nil
		case <-stop.Done():
			return stop.Err()
		}
	})
}
