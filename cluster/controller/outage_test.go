package controller

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"kaas/cluster/assignment"
)

// firstExpired shows the Lease of incarnation 1 as expired.
type firstExpired struct {
	Leases
	excused bool
}

func (l firstExpired) Status(id assignment.IncarnationID) assignment.LeaseStatus {
	return assignment.LeaseStatus{Live: id != 1, Expired: id == 1, Excused: l.excused}
}

func TestOutageIsReportedBeforeAnyAppend(t *testing.T) {
	t.Parallel()
	s := simulate(t, 3)
	s.want(6)
	s.settle()
	c := &Controller{Options: Options{Log: s.log, Leases: firstExpired{}}}
	c.elected.Store(true)
	got := map[string]float64{}
	c.collect(func(name string, value float64, labels ...string) {
		got[fmt.Sprint(name, labels)] = value
	})
	if got["kaas_controller_brokers[running]"] != 2 || got["kaas_controller_offline_partitions[]"] != 2 {
		t.Errorf("the metrics are %v", got)
	}
	if nodes, partitions := c.outage(); !slices.Equal(nodes, []int32{0}) || partitions != 2 {
		t.Errorf("the outage has nodes %v and %d partitions", nodes, partitions)
	}
}

func TestExcusedBrokerIsNotDeclaredDead(t *testing.T) {
	t.Parallel()
	state := simulate(t, 2).log.Current()
	for excused, want := range map[bool]verdict{false: expire, true: keep} {
		got := phaseClock{}.verdicts(state, firstExpired{excused: excused}, time.Now())[1]
		if got != want {
			t.Errorf("excused: %v: the verdict is %d, want %d", excused, got, want)
		}
	}
}
