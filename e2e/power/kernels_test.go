//go:build power && kernels

package power

import (
	"testing"

	"kaas/internal/testkit/testutil"
)

// forEachKernel has only the pair that leaves blocks unwritten, except at night.
func forEachKernel(t *testing.T, test func(*testing.T, *guest)) {
	kernels, fileSystems := []string{"6.12"}, []string{"ext4"}
	if testutil.IsNightly() {
		kernels = append(kernels, "6.1")
		fileSystems = append(fileSystems, "xfs")
	}
	for _, series := range kernels {
		for _, fileSystem := range fileSystems {
			t.Run(series+"-"+fileSystem, func(t *testing.T) {
				test(t, newGuest(t, series, smallVolume(fileSystem)))
			})
		}
	}
}

func TestKernelsSurvivePowerFailures(t *testing.T) {
	testutil.Nightly(t, "it boots four guests")
	seed := testutil.Seed(t)
	forEachKernel(t, func(t *testing.T, g *guest) {
		survivePowerFailures(g.machine(t), newLedger(seed))
	})
}
