package broker

import "kaas/admin"

// The broker cannot import admin, so the compiler checks this here.
var _ admin.Client = (*connection)(nil)
