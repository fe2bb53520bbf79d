package server

import (
	"context"

	"kaas/internal/clock"
	"kaas/logstore/layout"
)

// startScrub runs the log store's scrub until the stop.
func (s *Server) startScrub() {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	interval := clock.FromMillis(s.config.LogScrubIntervalMs)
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

// inspectDamage has a partition scrubbed in which the archiver has met a bad batch, if it is served
// here. Brokers on other machines share a network volume, where they check each fetch.
func (s *Server) inspectDamage(ctx context.Context, partitionDir string, from, to int64) {
	topic, partition, _ := layout.ParsePartitionDir(partitionDir)
	if p := s.store.Get(topic, partition); p != nil {
		p.InspectDamage(ctx, from, to)
	}
}
