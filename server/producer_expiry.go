package server

import (
	"context"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
)

// startProducerExpiry looks for idle producers every producer.id.expiration.check.interval.ms.
func (s *Server) startProducerExpiry(context.Context) error {
	ticker := time.NewTicker(clock.FromMillis(s.config.ProducerIDExpirationCheckIntervalMs))
	stop, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		defer ticker.Stop()
		for {
			select {
			case <-stop:
				return
			case <-ticker.C:
				s.store.ExpireProducers()
			}
		}
	}()
	s.onStop("the expiry of producers", bounded(limits.StopStepTimeout, func() error {
		close(stop)
		<-done
		return nil
	}))
	return nil
}
