package mirror

import (
	"context"
	"errors"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
)

// restartBackoff spaces the starts of a goroutine that panics.
var restartBackoff = clock.Backoff{First: 100 * time.Millisecond, Max: 30 * time.Second}

const bugAdvice = "report this bug with the broker's log"

// guard returns the panic of work as an error.
func (c *Copier) guard(work func()) error {
	return contain.Mirroring.Run(c.o.Logger, func() error {
		work()
		return nil
	})
}

// supervise calls run again after each panic, which it passes to failed. run must begin with new state.
func (c *Copier) supervise(ctx context.Context, run func(), failed func(trouble)) {
	backoff := restartBackoff
	for {
		began := time.Now()
		err := c.guard(run)
		if err == nil {
			return
		}
		failed(waiting("%v; %s", err, bugAdvice))
		if time.Since(began) > backoff.Max {
			backoff.Reset()
		}
		if !clock.Sleep(ctx, backoff.Next()) {
			return
		}
	}
}

// haltOnPanic must be deferred by work on this partition alone.
func (p *partition) haltOnPanic() {
	if cause := recover(); cause != nil {
		err := contain.Mirroring.Recovered(p.logger, cause)
		p.halt(stopped("%v; %s, and restart the broker to try again", err, bugAdvice))
	}
}

// halt stops the copy while this process leads it. The log is intact, so nothing is recorded.
func (p *partition) halt(t trouble) {
	if p.halted.CompareAndSwap(nil, &t) {
		p.logChange(trouble{}, t)
	}
}

// haltOversized asks for each partition's next batch alone, because a response that was too large
// to read does not tell whose batch it had. It reports whether it has found one.
func (f *fetcher) haltOversized(ctx context.Context, positions []*position) (found bool) {
	for _, at := range positions {
		request := newFetchRequest(positions, minFetchBytes)
		request.add(at, at.wish(minFetchBytes))
		_, err := f.send(ctx, request)
		f.source.intake.release(f.node)
		if errors.Is(err, errResponseTooLarge) {
			at.halt(stopped("the batch at offset %d cannot be copied: %v. Or delete it at the source, "+
				"and restart the broker", at.offset, err))
			f.o.Memory.Mirroring.CountRefusal()
			found = true
		} else if err != nil || !f.awaitQuota(ctx) {
			break
		}
	}
	return found
}
