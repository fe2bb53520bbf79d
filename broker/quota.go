package broker

import "kaas/auth/quota"

// Quota implements quota.Holder, through which admin requests charge their mutations.
func (c *connection) Quota() *quota.Connection { return &c.quota }
