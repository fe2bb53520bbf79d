package coordinators

import "kaas/internal/share/sharestate"

// ShareState is the durable state of share partitions, wherever their coordinators are.
func (c *Coordinators) ShareState() sharestate.Store { return &c.shareState }
