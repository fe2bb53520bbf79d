package brokerlease

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"kaas/internal/testkit/testutil"
)

func TestRunningBrokerIsFoundWhateverItsClockSays(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{0, time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			server := &fakeServer{}
			o := options(t, server)
			lease := Start(o)
			synctest.Wait()
			server.with(func() {
				spec := server.lease.Object["spec"].(map[string]any)
				spec["renewTime"] = time.Now().Add(step).UTC().Format(metav1.RFC3339Micro)
			})
			dead := &fakeServer{}
			server.with(func() { dead.lease = *server.lease.DeepCopy() })
			expect := func(o Options, what string, want bool) {
				_, found, err := Running(t.Context(), o.Client, o.Config)
				testutil.Must(t, err)
				if found != want {
					t.Errorf("a %s broker whose clock is off by %v: found is %v", what, step, found)
				}
			}
			expect(o, "running", true)
			lease.Stop()
			expect(o, "stopped", false)
			expect(options(t, dead), "killed", false)
		})
	}
}
