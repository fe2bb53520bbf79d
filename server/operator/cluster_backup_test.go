package operator

import (
	"fmt"
	"testing"
	"time"

	"k8s.io/client-go/util/workqueue"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/testkit/testutil"
	"kaas/kube/crd"
	"kaas/meta"
)

func TestBackupInTheStatus(t *testing.T) {
	t.Parallel()
	start := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	api := &patchRecorder{}
	c := &clusterController{clusters: api, queue: workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())}
	defer c.queue.ShutDown()
	var stored crd.ClusterStatus
	// expect reconciles at a second at which the cut is new.
	expect := func(second time.Duration, liveFor time.Duration, report *assignment.BackupStatus, want string) {
		t.Helper()
		now, writes := start.Add(second*time.Second), len(api.patches)
		members := []member{{Broker: lease.Broker{ID: 0}, liveFor: liveFor}, {Broker: lease.Broker{ID: 1, Backup: report}, liveFor: liveFor}}
		if report != nil {
			report.URL, members[0].Backup = "s3://b", &assignment.BackupStatus{URL: "s3://b"}
			if report.Active {
				report.LastCut = now
			}
		}
		status := clusterStatus(members, &stored, 1, now)
		addBackup(&status, &stored, members, now)
		testutil.Must(t, c.writeStatus(t.Context(), "kaas", stored, status, now))
		if len(api.patches) > writes {
			stored = status
		}
		got := fmt.Sprint(len(api.patches), " writes")
		if condition := meta.FindCondition(stored.Conditions, crd.ConditionBackedUp); condition != nil || stored.Backup != nil {
			got += fmt.Sprintf(": %s %s, cut at %v", condition.Status, condition.Reason, stored.Backup.LastCutTime.Sub(start))
		}
		if got != want {
			t.Errorf("at %d s: %s, want %s", second, got, want)
		}
	}
	expect(0, 1, nil, "1 writes")
	expect(1, 1, &assignment.BackupStatus{Active: true, Reason: "Current"}, "2 writes: True Current, cut at 1s")
	expect(11, 1, &assignment.BackupStatus{Active: true, Reason: "Current"}, "2 writes: True Current, cut at 1s")
	expect(31, 1, &assignment.BackupStatus{Active: true, Reason: "Current"}, "3 writes: True Current, cut at 31s")
	expect(32, 1, &assignment.BackupStatus{Active: true, Reason: "Failing", Message: "a"}, "4 writes: False Failing, cut at 32s")
	expect(33, 1, &assignment.BackupStatus{Active: true, Reason: "Failing", Message: "b"}, "4 writes: False Failing, cut at 32s")
	expect(34, 1, &assignment.BackupStatus{}, "5 writes: Unknown NoArchiver, cut at 32s")
	expect(35, 0, nil, "6 writes: Unknown NoArchiver, cut at 32s")
	expect(36, 1, nil, "7 writes")
}
