package kube_test

import (
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/meta"
)

func TestInternalTopicKeepsItsPartitionCount(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mayGrow    bool
		onDisk     int32
		wantReason string
		wantCount  int32
	}{
		"edited":      {false, 0, "InvalidPartitionCount", 50},
		"status lost": {false, 40, "InvalidPartitionCount", 40},
		"allowed":     {true, 0, "Reconciled", 60},
	} {
		t.Run(name, func(t *testing.T) {
			s := openStore(t, t.TempDir())
			startReconciler(t, s, func(o *kube.ReconcilerOptions) {
				o.Facts.Config.ControllerUnstableAllowInternalCoordinatorPartitionIncrease, o.ExistingPartitions = c.mayGrow, func(string, meta.UUID) int32 { return c.onDisk }
			})
			topic := meta.NewKafkaTopic(meta.ConsumerOffsetsTopic)
			topic.Spec.Partitions = new(int32(50))
			_, err := s.Create(t.Context(), topic)
			testutil.Must(t, err)
			eventually(t, "it has an id", func() bool { return !mustTopic(t, s, topic.Metadata.Name).Status.TopicID.IsZero() })
			_, err = s.Patch(t.Context(), meta.KindTopic, topic.Metadata.Name, []byte(`{"spec":{"partitions":60}}`))
			testutil.Must(t, err)
			eventually(t, "the edit is judged", func() bool {
				got := mustTopic(t, s, topic.Metadata.Name)
				return got.Status.ObservedGeneration == got.Metadata.Generation && readyOf(got).Reason == c.wantReason && got.Status.PartitionCount == c.wantCount
			})
		})
	}
}

func TestTopicThatWaitsForAVolumeIsNotReady(t *testing.T) {
	t.Parallel()
	s := openStore(t, t.TempDir())
	startReconciler(t, s, nil)
	topic := meta.NewKafkaTopic("orders")
	topic.Spec.Storage.Volumes = []string{"fast"}
	_, err := s.Create(t.Context(), topic)
	testutil.Must(t, err)
	topic = awaitReason(t, s, "orders", "Reconciled")
	topic.Status.Storage.Waiting = 1
	_, err = s.UpdateStatus(t.Context(), topic)
	testutil.Must(t, err)
	if awaitReason(t, s, "orders", "NotServed").Ready() {
		t.Error("it is Ready")
	}
}
