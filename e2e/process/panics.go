package process

import (
	"os"

	"kaas/internal/contain"
)

// Every broker that a test starts inherits this, so a panic ends it and cannot pass unnoticed.
func init() {
	if err := os.Setenv(contain.FatalVariable, "1"); err != nil {
		panic(err)
	}
}
