package validate

import (
	"context"

	"kaas/obs"
	"kaas/registry"
	"kaas/registry/state"
)

// memoryRegistry is the broker's registry on a log that keeps only its image. It is for one goroutine.
type memoryRegistry struct {
	image   *state.Image
	offset  int64
	service *registry.Service
}

func newMemoryRegistry() *memoryRegistry { return &memoryRegistry{image: &state.Image{}} }

// fork returns a registry that does not see later changes of this one.
func (r *memoryRegistry) fork() *memoryRegistry {
	return &memoryRegistry{image: r.image, offset: r.offset}
}

func (r *memoryRegistry) apply(ctx context.Context, m registry.Manifest) (registry.Registered, error) {
	if r.service == nil {
		r.service = registry.New(registry.Options{Log: r, Logger: obs.Discard()})
	}
	return r.service.ApplyManifest(ctx, m)
}

func (r *memoryRegistry) versions() int64 { return r.image.Counts().Versions }

func (r *memoryRegistry) Image() *state.Image { return r.image }

func (r *memoryRegistry) CatchUp(context.Context) (*state.Image, error) { return r.image, nil }

func (r *memoryRegistry) Submit(_ context.Context, change []byte) ([]byte, error) {
	records, result := state.Decide(r.image, change)
	return result, r.append(records)
}

func (r *memoryRegistry) append(records []state.Record) error {
	editor := r.image.Edit()
	for _, record := range records {
		if err := editor.Apply(r.offset, record); err != nil {
			return err
		}
		r.offset++
	}
	r.image = editor.Image()
	return nil
}
