package capacity

import (
	"context"
	"iter"
	"slices"
	"sync"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/obs"
)

// Follow counts the resources of a store and the topics of the images until stop is called. The
// images add the topics that are served without a resource.
//
// A remote store is an API server. It may be away, so Follow does not wait for it.
func (l *Ledger) Follow(ctx context.Context, store meta.ResourceStore, remote bool) (stop func(), err error) {
	counted := meta.KindsWhere(func(k meta.KindInfo) bool { return k.Name != meta.KindBrokerConfig })
	// An API server may lack the definition of one kind, so there each has its own loop.
	groups := [][]meta.Kind{append(counted, meta.KindSecret)}
	if remote {
		groups = slices.Collect(slices.Chunk(counted, 1))
	}
	var loops []*watch.Loop
	for _, group := range groups {
		w := &watcher{ledger: l, remote: remote}
		loop := watch.New(watch.Options{
			Store: store, Kinds: group, Sync: w.sync, Apply: w.apply, MinBackoff: limits.ReconcileRetry,
			Logger: obs.Discard(), // the store's other watchers log the same failures
		})
		loops = append(loops, loop)
		if remote {
			loop.StartInBackground()
		} else if err := loop.Start(ctx); err != nil {
			return nil, err
		}
	}
	following, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var running sync.WaitGroup
	running.Go(func() { l.followImages(following) })
	return func() {
		cancel()
		running.Wait()
		for _, loop := range loops {
			loop.Stop()
		}
	}, nil
}

func (l *Ledger) followImages(ctx context.Context) {
	var counted *meta.Image
	for l.images.Await(ctx, func(image *meta.Image) bool { return image != counted }) == nil {
		l.mu.Lock()
		counted = l.images.Load()
		l.countImage(counted)
		l.mu.Unlock()
	}
}

// countImage walks two sorted lists, in which unchanged topics are the same pointers.
//
// +checklocks:l.mu
func (l *Ledger) countImage(image *meta.Image) {
	before, now := l.served, image.Topics()
	if len(now) > 0 && len(before) == len(now) && &before[0] == &now[0] {
		return
	}
	l.served = now
	for len(before)+len(now) > 0 {
		if len(before) > 0 && len(now) > 0 && before[0] == now[0] {
			before, now = before[1:], now[1:]
			continue
		}
		if len(now) == 0 || len(before) > 0 && before[0].Name < now[0].Name {
			l.change(subject{meta.KindTopic, before[0].Name}, func(a *account) { a.servedBytes = 0 })
			before = before[1:]
			continue
		}
		d := ofServed(now[0].Name, int32(len(now[0].Partitions)))
		l.change(d.subject, func(a *account) { a.servedBytes = d.bytes })
		if len(before) > 0 && before[0].Name == d.name {
			before = before[1:]
		}
		now = now[1:]
	}
}

// watcher counts stored resources. Its state belongs to its loop.
type watcher struct {
	ledger  *Ledger
	remote  bool
	counted map[resource]Demand
}

type resource struct {
	kind meta.Kind
	name string
}

func resourceOf(object meta.Object) resource {
	return resource{object.ResourceKind(), object.Meta().Name}
}

func (w *watcher) sync(_ context.Context, objects []meta.Object) {
	before := w.counted
	w.counted = make(map[resource]Demand, len(objects))
	for _, object := range objects {
		key := resourceOf(object)
		w.counted[key] = w.demandOf(object)
		w.ledger.replace(before[key], w.counted[key])
		delete(before, key)
	}
	for _, gone := range before {
		w.ledger.replace(gone, Demand{})
	}
}

func (w *watcher) apply(_ context.Context, events iter.Seq[meta.Event]) {
	for event := range events {
		if event.Object == nil {
			continue
		}
		key := resourceOf(event.Object)
		before := w.counted[key]
		if event.Type == meta.Deleted {
			delete(w.counted, key)
		} else {
			w.counted[key] = w.demandOf(event.Object)
		}
		w.ledger.replace(before, w.counted[key])
	}
}

// demandOf counts the partitions that wait for the operator too: it accepts them without a claim,
// however long it was away.
func (w *watcher) demandOf(object meta.Object) Demand {
	topic, isTopic := object.(*meta.KafkaTopic)
	if w.remote && isTopic && topic.Spec.Partitions != nil &&
		topic.Status.ObservedGeneration < topic.Metadata.Generation {
		return OfTopic(topic, max(*topic.Spec.Partitions, topic.Status.PartitionCount))
	}
	return Of(object)
}

// replace counts the next version of a stored resource. The zero Demand stands for none.
func (l *Ledger) replace(before, now Demand) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if before.subject == now.subject {
		now.bytes -= before.bytes
	} else if before.bytes > 0 {
		l.change(before.subject, func(a *account) { a.storedBytes -= before.bytes })
	}
	l.change(now.subject, func(a *account) { a.storedBytes += now.bytes })
}
