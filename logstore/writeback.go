package logstore

import (
	"errors"
	"fmt"
)

// The client of a network volume writes pages back on its own, for example when any descriptor of the file is
// closed. If the server refuses them, it drops them, and they read as zeros. It reports that once, to the next
// write or sync, whichever comes first.

// errWriteBack marks a failed write after which earlier writes to the file may be lost.
var errWriteBack = errors.New("earlier writes may not have reached the network volume")

// noteFailedWrite treats a failed write to a network volume as a failed sync: no later sync counts, and the
// recovery restores the acknowledged records from the journal.
//
// +checklocks:p.mu
func (p *Partition) noteFailedWrite(err error) error {
	if !p.store.segments.Network() {
		return err
	}
	err = fmt.Errorf("%w: %w", errWriteBack, markFull(err))
	if p.syncErr == nil {
		p.syncErr = err
	}
	return err
}
