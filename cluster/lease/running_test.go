package lease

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
			lease := o.start()
			synctest.Wait()
			server.with(func() {
				spec := server.lease.Object["spec"].(map[string]any)
				spec["renewTime"] = time.Now().Add(step).UTC().Format(metav1.RFC3339Micro)
			})
			dead := &fakeServer{}
			server.with(func() { dead.lease = *server.lease.DeepCopy() })
			expect := func(o testBroker, what string, want bool) {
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

func TestStartSeesARunningBrokerAfterAClockStep(t *testing.T) {
	t.Parallel()
	for _, step := range []time.Duration{time.Hour, -time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			server, dead := &fakeServer{}, &fakeServer{}
			o := options(t, server)
			o.Incarnation = 1
			o.Unused = func() bool { return true }
			lease := o.start()
			stepClock := func() {
				synctest.Wait()
				server.with(func() {
					spec := server.lease.Object["spec"].(map[string]any)
					spec["renewTime"] = time.Now().Add(step).UTC().Format(metav1.RFC3339Micro)
					dead.lease = *server.lease.DeepCopy()
				})
			}
			for _, asked := range []*fakeServer{server, dead} {
				stepClock()
				cluster, err := ExpectedCluster(t.Context(), options(t, asked).Client, o.Config)
				if err != nil || cluster.Unused != (asked == dead) {
					t.Errorf("step of %v, killed %t: %+v, %v", step, asked == dead, cluster, err)
				}
			}
			stepClock()
			began := time.Now()
			time.AfterFunc(time.Minute, lease.Stop)
			testutil.Must(t, awaitNodeID(t.Context(), o.Client, o.Config, runningNode(t), func(string) {}))
			if took := time.Since(began); took < time.Minute {
				t.Errorf("step of %v: the node.id was taken after %v", step, took)
			}
		})
	}
}
