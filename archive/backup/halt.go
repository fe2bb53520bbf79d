package backup

import (
	"errors"
	"fmt"
	"log/slog"

	"kaas/internal/contain"
)

// guard runs work on one log. After a panic, what is known of the log cannot be trusted. So it is
// halted: cuts keep its last entry and mark it stale, until the partition moves or the term ends.
func (l *partitionLog) guard(logger *slog.Logger, step string, work func() error) error {
	if l.halted != nil {
		return l.halted
	}
	err := runStep(logger, step, l.name, work)
	if errors.Is(err, contain.ErrPanic) {
		l.halted = fmt.Errorf("%w; report this bug with the broker's log, and restart the broker to try again", err)
		return l.halted
	}
	return err
}

// guard runs a part of a job. The next round halts the log if the job has ended with a panic.
func (j *job) guard(step string, work func() error) error {
	return runStep(j.logger, step, j.log.name, work)
}

func runStep(logger *slog.Logger, step, partition string, work func() error) (err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = contain.Archiver.Recovered(logger, cause, "partition", partition)
		}
	}()
	contain.Point(step, partition)
	return work()
}
