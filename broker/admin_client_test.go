package broker

import "kaas/admin/change"

// The broker cannot import admin, so the compiler checks this here.
var _ change.Client = (*connection)(nil)
