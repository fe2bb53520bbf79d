package bucket

import (
	"errors"
	"fmt"
)

var (
	// ErrEmpty says that the bucket has no cut.
	ErrEmpty = errors.New("no backup has finished")
	// ErrTooOld says that a time lies before the restore window.
	ErrTooOld = errors.New("before the restore window")
	// ErrDamaged says that an object is missing, or is not what was written.
	ErrDamaged = errors.New("damaged")
	// ErrRefused says that the bucket belongs to another volume. It lasts until somebody acts.
	ErrRefused = errors.New("refused")
	// ErrOtherCluster is an ErrRefused because of another cluster id.
	ErrOtherCluster = fmt.Errorf("%w: another cluster", ErrRefused)
	// ErrOtherCopy is an ErrRefused because another copy of the volume has the prefix.
	ErrOtherCopy = fmt.Errorf("%w: another copy of the volume", ErrRefused)
	// ErrOlderVolume is an ErrOtherCopy in which this volume is certainly not the original.
	ErrOlderVolume = fmt.Errorf("%w, which is newer", ErrOtherCopy)
	// ErrCopy is an ErrRefused because the volume is a copy of the one that has the prefix.
	ErrCopy = fmt.Errorf("%w: a copy", ErrRefused)
	// ErrDeposed says that the writer's claim is no longer the highest. The writer is of no further use.
	ErrDeposed = errors.New("deposed")
	// ErrDropped says that a cut names an object that may have been deleted.
	ErrDropped = errors.New("dropped")
	// ErrInvalidLog says that the bytes given to PutSegment are not intact batches.
	ErrInvalidLog = errors.New("invalid log")
)

// classified is an error that is also of a class, whose text it does not repeat.
type classified struct {
	error
	class error
}

func (c classified) Unwrap() []error { return []error{c.error, c.class} }

// Classify returns err as an error of a class.
func Classify(err, class error) error { return classified{err, class} }

func errorf(class error, format string, args ...any) error {
	return classified{fmt.Errorf(format, args...), class}
}
