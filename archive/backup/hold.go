package backup

import (
	"context"
	"log/slog"
	"time"

	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/internal/limits"
)

// backupLongestHold bounds the pauses that follow one that was too short. It is far below clients' request timeouts.
const backupLongestHold = 16 * limits.BackupHoldTime

// holder pauses the transaction coordinators during one search for a cut. A pause ends the search only if two
// passes fit into it, which takes longer on a slow volume. So each pause that was too short doubles the next.
type holder struct {
	hold   func(context.Context) (release func()) // see ArchiverOptions.Hold
	pauses int                                    // so far
	next   time.Time
	end    func()
	logger *slog.Logger
}

// beforePass begins a pause if one is due. Transactions get at least as much time as the pauses take.
func (h *holder) beforePass(ctx context.Context) {
	if h.hold == nil || time.Now().Before(h.next) {
		return
	}
	h.release()
	backoff := clock.Backoff{First: limits.BackupHoldTime, Max: backupLongestHold}
	length := backoff.Delay(h.pauses)
	h.pauses++
	h.next = time.Now().Add(max(2*length, backupHoldInterval))
	// A coordinator goes on by itself after BackupHoldTime, in case this process dies. A longer pause is renewed.
	renewing, stop := context.WithTimeout(ctx, length-limits.BackupHoldTime)
	release, done := h.hold(ctx), make(chan struct{})
	go func() {
		defer close(done)
		// A panic is logged, and only ends the pause early. No cut relies on it to be consistent.
		_ = contain.Archiver.Run(h.logger, func() error {
			for pause(renewing, limits.BackupHoldTime/4) == nil {
				release = h.hold(ctx)
			}
			return nil
		})
	}()
	h.end = func() {
		stop()
		<-done
		release()
	}
}

func (h *holder) release() {
	if h.end != nil {
		h.end()
		h.end = nil
	}
}
