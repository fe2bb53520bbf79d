package storetest

import (
	"context"

	"kaas/meta"
)

// Plain returns a store that makes each write of a batch through the single writes of store, keeps
// no history and admits no topics. So a fake or a wrapper that intercepts Create, UpdateStatus and
// Delete sees every such write.
func Plain(store meta.ResourceStore) meta.ResourceStore {
	return plain{delegate: delegate{store}}
}

// plain has NoHistory at a lesser depth than the store, so that its methods win.
type plain struct {
	meta.NoHistory
	delegate
}

type delegate struct{ meta.ResourceStore }

func (plain) SetTopicAdmitter(meta.TopicAdmitter) {}

func (s plain) CreateAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return meta.WriteEach(ctx, objects, s.Create)
}

func (s plain) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return meta.WriteEach(ctx, objects, s.UpdateStatus)
}

func (s plain) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	errs := make([]error, len(deletions))
	for i, d := range deletions {
		if d.Version == "" {
			errs[i] = s.Delete(ctx, d.Kind, d.Name, d.UID)
			continue
		}
		object := meta.NewObject(d.Kind)
		*object.Meta() = meta.ObjectMeta{Name: d.Name, UID: d.UID, ResourceVersion: d.Version}
		errs[i] = s.DeleteUnchanged(ctx, object)
	}
	return errs
}
