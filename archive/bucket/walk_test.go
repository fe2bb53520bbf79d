package bucket

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

// walk runs archivers, restores and a leader against one bucket. Before a request, another of them may
// take a step, and the request may fail, lose its response, or arrive much later.
type walk struct {
	*world
	random   *rand.Rand
	faulty   objstore.Store
	volume   Place // the last one that was restored
	actors   []*actor
	late     []lateRequest
	promised []*Cut // that a commit or a poll has reported
	offset   int64
}

type lateRequest struct {
	isClaim bool
	call    func() error
}

type actor struct {
	busy     bool
	writer   *Writer
	follower *Follower
	uploads  []*Segment
}

func (k *walk) intercept(_ context.Context, op objstore.Op, key string, call func() error) error {
	if op == objstore.OpGet { // which run in parallel
		return call()
	}
	if k.random.IntN(8) == 0 {
		k.step()
	}
	switch k.random.IntN(40) {
	case 0:
	case 1:
		testutil.Must(k.t, call())
	case 2:
		k.late = append(k.late, lateRequest{strings.HasPrefix(key, claimsPrefix), call})
	default:
		return call()
	}
	return errLost
}

// deliverLate lets the delayed requests for claims arrive, or all the others.
func (k *walk) deliverLate(claims bool) {
	for _, request := range k.late {
		if request.isClaim == claims {
			testutil.Must(k.t, request.call())
		}
	}
}

func (k *walk) step() {
	a := k.actors[k.random.IntN(len(k.actors))]
	if a.busy {
		return
	}
	a.busy = true
	defer func() { a.busy = false }()
	k.pass(time.Duration(1+k.random.IntN(600)) * time.Second)
	var err error
	switch n := k.random.IntN(100); {
	case n < 4 && len(k.late) > 0:
		i := k.random.IntN(len(k.late))
		err, k.late = k.late[i].call(), slices.Delete(k.late, i, i+1)
	case n < 6:
		err = k.restore()
	case n < 20:
		err = k.poll(a)
	case n < 22 || a.writer == nil && n < 35:
		a.uploads = nil
		a.writer, err = Claim(ctx, k.faulty, k.volume, k.options())
	case a.writer != nil:
		err = k.round(a)
	}
	switch {
	case errors.Is(err, ErrDeposed), errors.Is(err, ErrDropped):
		a.writer = nil
	case errors.Is(err, ErrRefused):
		a.follower = nil
	case err != nil && !errors.Is(err, errLost) && !errors.Is(err, ErrEmpty) && !errors.Is(err, ErrTooOld):
		k.t.Fatal(err)
	}
}

func (k *walk) restore() error {
	at := k.now.Add(-time.Duration(k.random.IntN(150)) * time.Minute)
	writer, err := ClaimRestore(ctx, k.faulty, at, k.options())
	if err == nil {
		err = k.commit(writer, segmentsOf(writer.Cut()))
	}
	if err == nil && writer.Term().Compare(k.promised[len(k.promised)-1].ID.Term) == 0 {
		k.volume = k.place()
		err = k.volume.Record(k, writer.Term())
	}
	return err
}

func (k *walk) poll(a *actor) error {
	if a.follower == nil {
		a.follower = NewFollower(k.faulty, k.volume)
	}
	c, err := a.follower.Poll(ctx)
	if c != nil {
		k.promised = append(k.promised, c)
	}
	return err
}

func (k *walk) round(a *actor) error {
	k.offset++
	s, err := upload(a.writer, KindPack+Kind(k.random.IntN(3)), k.offset)
	if err != nil {
		return err
	}
	a.uploads = append(a.uploads, s)
	segments := slices.DeleteFunc(segmentsOf(a.writer.Cut()), func(*Segment) bool { return k.random.IntN(6) == 0 })
	n := k.random.IntN(len(a.uploads) + 1)
	if err := k.commit(a.writer, append(segments, a.uploads[:n]...)); err != nil {
		return err
	}
	a.uploads = a.uploads[n:]
	return a.writer.Collect(ctx)
}

func (k *walk) commit(writer *Writer, segments []*Segment) error {
	err := writer.Commit(ctx, k.cutOf(segments...))
	if err == nil {
		k.promised = append(k.promised, writer.Cut())
	}
	return err
}

// check finds every promised cut of the window in the history, and every cut of the history whole.
func (k *walk) check() {
	cuts, err := Cuts(ctx, k)
	if errors.Is(err, ErrEmpty) && len(k.promised) == 0 {
		return
	}
	testutil.Must(k.t, err)
	for _, c := range k.promised {
		if k.now.Sub(c.Time) < k.window && !slices.Contains(cuts, CutInfo{c.ID, c.Time}) {
			k.t.Fatalf("the committed cut %s is not among %v", c.ID, cuts)
		}
	}
	for _, info := range []CutInfo{cuts[0], cuts[k.random.IntN(len(cuts))], cuts[len(cuts)-1]} {
		c, err := Load(ctx, k, info.Time)
		testutil.Must(k.t, err)
		testutil.Must(k.t, k.whole(c))
		if i := slices.IndexFunc(k.promised, func(p *Cut) bool { return p.ID == c.ID }); i >= 0 && !equalCuts(c, k.promised[i]) {
			k.t.Fatalf("the cut %s has changed", c.ID)
		}
	}
}

func TestRandomWalks(t *testing.T) {
	t.Parallel()
	for seed := range uint64(testutil.Size(12, 500)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			k := &walk{world: newWorld(t), random: rand.New(rand.NewPCG(seed, 0)), actors: []*actor{{}, {}, {}}}
			k.faulty, k.volume = objstore.Intercept(k.world, k.intercept), k.place()
			for i := range 400 {
				if k.step(); i%8 == 0 {
					k.check()
				}
			}
			if len(k.promised) < 10 {
				t.Fatalf("only %d cuts were committed", len(k.promised))
			}
			// Once the faults have ended, nothing stays that the last cut does not name.
			// The late claim of a failed restore would have the number of the next restore, and
			// depose it if its random id is higher. That is a fault, so claims arrive first.
			k.deliverLate(true)
			_, volume := k.world.restore(newest)
			writer := k.claim(volume)
			k.deliverLate(false)
			for range 7 {
				k.pass(time.Hour)
				testutil.Must(t, writer.Commit(ctx, k.cutOf(segmentsOf(writer.Cut())...)))
				testutil.Must(t, writer.Collect(ctx))
			}
			k.expect(newest, writer.Cut())
			if keys := k.keys(""); len(keys) != 1+5+len(segmentsOf(writer.Cut())) {
				t.Fatalf("with %d segments, the bucket has %q", len(segmentsOf(writer.Cut())), keys)
			}
		})
	}
}
