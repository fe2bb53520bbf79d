package admin

import (
	"context"
	"fmt"
	"math"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/meta"
)

// countedBatches counts the batches that are not empty.
type countedBatches struct {
	meta.ResourceStore
	creations, statuses, deletions atomic.Int32
}

func (s *countedBatches) CreateAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	s.creations.Add(int32(min(len(objects), 1)))
	return s.ResourceStore.CreateAll(ctx, objects)
}

func (s *countedBatches) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	s.statuses.Add(int32(min(len(objects), 1)))
	return s.ResourceStore.UpdateStatusAll(ctx, objects)
}

func (s *countedBatches) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	s.deletions.Add(int32(min(len(deletions), 1)))
	return s.ResourceStore.DeleteAll(ctx, deletions)
}

func TestQuotasOfARequestAreOneBatchWithTheirStatus(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{quotas: true})
	store := &countedBatches{ResourceStore: h.store}
	h.admin.writer.Backend = change.Files{Storage: change.Storage{Store: store}}
	reconciler, err := kube.StartConfigs(t.Context(), kube.ConfigOptions{
		Kind: meta.KindQuota, Store: store, Logger: testLogger(t),
		Apply: func(configs meta.NamedConfigs) {
			if err := h.admin.Quotas.SetEntities(configs); err != nil {
				t.Error(err)
			}
			h.images.SetConfigs(meta.KindQuota, configs)
		},
	})
	testutil.Must(t, err)
	defer reconciler.Close()
	const clients = 10
	alter := func(rate float64, wantStored int) {
		t.Helper()
		var entries []kmsg.AlterClientQuotasRequestEntry
		for i := range clients {
			entry := quotaChange(fmt.Sprint("client-", i), map[string]float64{"producer_byte_rate": rate})
			entry.Entity[0].Type = quotaEntityClientID
			entries = append(entries, entry)
		}
		if got := h.alterQuotas(1, false, entries...); !equalCodes(got, make([]int16, clients)...) {
			t.Fatal(got)
		}
		objects, _, err := h.store.List(t.Context(), meta.KindQuota)
		if err != nil || len(objects) != wantStored {
			t.Fatalf("%d resources (%v), want %d", len(objects), err, wantStored)
		}
		for _, object := range objects {
			status := object.(*meta.KafkaConfig).Status
			if status.Config["producer_byte_rate"] != fmt.Sprint(int(rate)) || status.Conditions[0].Status != "True" {
				t.Errorf("status %+v", status)
			}
		}
	}
	alter(1e6, clients)
	alter(2e6, clients)
	alter(math.NaN(), 0)
	if c, s, d := store.creations.Load(), store.statuses.Load(), store.deletions.Load(); c != 1 || s != 0 || d != 1 {
		t.Errorf("%d batches of creations, %d of statuses and %d of deletions, want 1, 0 and 1", c, s, d)
	}
}
