package capacity

import (
	"fmt"

	"kaas/meta"
)

// A change of a user may have to parse and encode its whole manifest. The YAML library needs this
// much for that, for a moment.
const (
	rewriteACLBytes   = 12 << 10
	rewriteTextCopies = 12
)

// RewriteBytes returns the memory that a change of this user takes while it is written.
func RewriteBytes(user *meta.KafkaUser) int64 {
	return countACLs(user)*rewriteACLBytes + int64(contentOf(user).textBytes)*rewriteTextCopies
}

// CheckRewrite refuses a change after which a user would be too large to change again. Its
// arguments are results of RewriteBytes.
func (l *Ledger) CheckRewrite(beforeBytes, afterBytes int64, priority Priority) error {
	if l == nil || priority == Required {
		return nil
	}
	limitBytes := l.share.PlannedBytes()
	if priority == Urgent {
		limitBytes += limitBytes / overdraftDivisor
	}
	// A user that is larger already came from a manifest or a larger limit, and may get deny ACLs.
	if afterBytes <= limitBytes || priority == Urgent && beforeBytes > limitBytes {
		return nil
	}
	l.share.CountRefusal()
	return fmt.Errorf("%w for this user: changing it would take %d MiB of %d MiB; "+
		"use prefixed ACLs or several users, or raise the broker's memory limit",
		ErrFull, afterBytes>>20+1, limitBytes>>20)
}
