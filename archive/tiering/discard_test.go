package tiering

import (
	"context"
	"errors"
	"testing"

	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func TestPanicInTheListsEmptiesTheCache(t *testing.T) {
	for point, outcome := range map[string]error{"tiering.plan": nil, "tiering.unpin": errors.New("outage")} {
		t.Run(point, func(t *testing.T) {
			f := newFixture(t)
			cached, slow := f.upload(0, 1, 3, sized(10)), f.upload(1, 1, 3, sized(10))
			c := f.cache(1 << 20)
			testutil.Must(t, cached.consume(c, 0, cached.end(), 1))
			want := c.Stats()

			// This download outlives its entry.
			began, resume := make(chan struct{}), make(chan struct{})
			f.hook(func(context.Context, string) error {
				f.onGet.Store(nil)
				close(began)
				<-resume
				return outcome
			})
			waiting := make(chan error)
			go func() { waiting <- slow.consume(c, 0, slow.end(), 1) }()
			<-began
			stop := contain.Inject(point, c.options.Dir)
			defer stop()
			c.kick()
			testutil.Await(t, "reads fail", func() bool {
				return errors.Is(cached.consume(c, 0, cached.end(), 1), contain.ErrPanic)
			})
			if err := <-waiting; !errors.Is(err, contain.ErrPanic) || c.Stats().Blocks != 0 {
				t.Errorf("the waiting reader got %v, and the cache has %+v", err, c.Stats())
			}
			stop()
			close(resume)

			testutil.Eventually(t, func() error { return cached.consume(c, 0, cached.end(), 1) })
			if got := c.Stats(); got.SizeBytes != want.SizeBytes || got.Blocks != want.Blocks {
				t.Errorf("the cache has %+v, want %+v", got, want)
			}
			testutil.Must(t, slow.consume(c, 0, slow.end(), 1))
		})
	}
}
