package netio

// Chore is short work that may be left out.
//
// Deprecated: no chore is run.
type Chore interface{ Run() }

// WhenIdle leaves the chore out.
//
// Deprecated: it has no effect.
func (c *Conn) WhenIdle(Chore) {}
