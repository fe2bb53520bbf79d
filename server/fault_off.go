//go:build !guardtest

package server

import "kaas/netio"

// faulty is the handler itself; a guardtest build wraps it.
func faulty(h netio.Handler) netio.Handler { return h }
