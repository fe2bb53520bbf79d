package apistore

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"

	"kaas/internal/parallel"
	"kaas/meta"
)

// kubernetesParallelWrites is how many writes of one batch are in flight. It hides the latency
// of etcd's syncs and stays within the seats that the API server gives a service account.
const kubernetesParallelWrites = 16

// CreateAll implements meta.ResourceStore.
func (s *Store) CreateAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return writeAll(ctx, objects, s.Create)
}

// UpdateStatusAll implements meta.ResourceStore.
func (s *Store) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return writeAll(ctx, objects, s.UpdateStatus)
}

// DeleteAll implements meta.ResourceStore.
func (s *Store) DeleteAll(ctx context.Context, deletions []meta.Deletion) []error {
	return inParallel(len(deletions), func(i int) error {
		d := deletions[i]
		return s.deleteIf(ctx, d.Kind, d.Name, d.UID, d.Version)
	})
}

func writeAll(ctx context.Context, objects []meta.Object, write func(context.Context, meta.Object) (meta.Object, error)) []meta.WriteResult {
	results := make([]meta.WriteResult, len(objects))
	for i, err := range inParallel(len(objects), func(i int) (err error) {
		results[i].Object, err = write(ctx, objects[i])
		return err
	}) {
		results[i].Err = err
	}
	return results
}

// inParallel runs n writes, a bounded number at a time. After one has timed out, the rest is not
// sent: each would wait as long.
func inParallel(n int, write func(i int) error) []error {
	var timedOut atomic.Bool
	return parallel.Map(n, kubernetesParallelWrites, func(i int) error {
		if timedOut.Load() {
			return fmt.Errorf("%w: %w", meta.ErrUnavailable, errNoResponse)
		}
		err := write(i)
		if errors.Is(err, errNoResponse) {
			timedOut.Store(true)
		}
		return err
	})
}
