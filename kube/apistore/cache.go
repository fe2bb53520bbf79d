package apistore

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kaas/meta"
)

// kindCache holds the objects of one kind and their latest changes. It numbers the changes itself,
// because the resourceVersions of several namespaces arrive in no common order. Objects in it are
// never changed.
type kindCache struct {
	kind meta.Kind
	// endWatchesAtGaps and rule are set before the reflectors start; see Store.EndWatchesAtGaps.
	endWatchesAtGaps bool
	rule             backlogRule
	// listProgress counts the objects that lists have read.
	listProgress atomic.Int64

	mu sync.Mutex
	// +checklocks:mu
	objects map[string]meta.Object
	// +checklocks:mu
	sources map[string]*sourceState // by namespace
	// +checklocks:mu
	history history
	// unseen is the result of Store.ListSeen.
	// +checklocks:mu
	unseen map[string]error
	// backlogBytes is the size of the backlog among objects, and trimmedBytes the least since the last trim.
	// +checklocks:mu
	backlogBytes int64
	// +checklocks:mu
	trimmedBytes int64
	// changed is closed at the next change of anything above. It is nil while nobody waits.
	// +checklocks:mu
	changed chan struct{}
}

// sourceState is what the cache knows of one reflector.
type sourceState struct {
	watching bool
	// err is why the last attempt to list and watch failed.
	err error
	// version is the resourceVersion that the cache has reached. expected is the highest one that
	// the store has seen in a response.
	version, expected uint64
	// gone has the objects that are known to be deleted although the cache may still hold them. The
	// response to a deletion has no resourceVersion to wait for.
	gone map[string]*meta.ObjectMeta
}

func newKindCache(kind meta.Kind, namespaces []string) *kindCache {
	sources := make(map[string]*sourceState)
	for _, namespace := range namespaces {
		sources[namespace] = &sourceState{gone: make(map[string]*meta.ObjectMeta)}
	}
	return &kindCache{kind: kind, objects: make(map[string]meta.Object), sources: sources, unseen: make(map[string]error)}
}

// parseVersion relies on KEP-5504: the resourceVersions of one resource are growing integers.
// Anything else counts as 0, for which nobody waits.
func parseVersion(resourceVersion string) uint64 {
	version, err := strconv.ParseUint(resourceVersion, 10, 64)
	if err != nil {
		return 0
	}
	return version
}

// +checklocks:c.mu
func (c *kindCache) sourceOf(namespace string) *sourceState {
	if state := c.sources[namespace]; state != nil {
		return state
	}
	return c.sources[allNamespaces]
}

// +checklocks:c.mu
func (c *kindCache) notify() {
	if c.changed != nil {
		close(c.changed)
		c.changed = nil
	}
}

// +checklocks:c.mu
func (c *kindCache) nextChange() <-chan struct{} {
	if c.changed == nil {
		c.changed = make(chan struct{})
	}
	return c.changed
}

func (c *kindCache) setState(namespace string, watching bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.sources[namespace]
	state.watching, state.err = watching, err
	c.notify()
}

// beginList forgets the expectations, since the list that starts is newer than all of them. After
// a restore of etcd they could otherwise never be met.
func (c *kindCache) beginList(namespace string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.sources[namespace]
	state.watching, state.version, state.expected = false, 0, 0
	clear(state.gone)
}

func (c *kindCache) expectVersion(namespace, resourceVersion string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	state := c.sourceOf(namespace)
	state.expected = max(state.expected, parseVersion(resourceVersion))
}

// expectGone notes that an object was deleted, or left the cluster, after this version of it.
func (c *kindCache) expectGone(last *meta.ObjectMeta) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if state := c.sourceOf(last.Namespace); c.stillHas(state, last) {
		state.gone[last.Name] = last
	}
}

// stillHas reports whether the cache holds that version of an object, or has yet to get it.
//
// +checklocks:c.mu
func (c *kindCache) stillHas(state *sourceState, last *meta.ObjectMeta) bool {
	cached := c.objects[last.Name]
	return state.version < parseVersion(last.ResourceVersion) || cached != nil && cached.Meta().ResourceVersion == last.ResourceVersion
}

func (c *kindCache) advance(namespace, resourceVersion string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sources[namespace].version = parseVersion(resourceVersion)
	c.notify()
}

// apply takes one event of a watch.
func (c *kindCache) apply(namespace string, changed *item, deleted bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	metadata, state := changed.object.Meta(), c.sources[namespace]
	if deleted {
		c.remove(metadata.Name, changed.size)
	} else {
		c.put(changed)
	}
	state.version = parseVersion(metadata.ResourceVersion)
	if last := state.gone[metadata.Name]; last != nil && !c.stillHas(state, last) {
		delete(state.gone, metadata.Name)
	}
	c.trimIfDue()
	c.notify()
}

// replace takes a complete list and records how it differs from the cache. Deletions come first,
// so that a name is free before its next owner appears.
func (c *kindCache) replace(namespace string, items []*item, crowded map[string]bool, resourceVersion string) {
	listed := make(map[string]bool, len(items))
	for _, i := range items {
		listed[i.object.Meta().Name] = true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.history.revision
	for _, name := range slices.Sorted(maps.Keys(c.objects)) {
		if !listed[name] && (namespace == allNamespaces || namespace == c.objects[name].Meta().Namespace) {
			c.remove(name, 0)
		}
	}
	for _, i := range items {
		c.put(i)
	}
	partial := c.replaceUnseen(namespace, crowded)
	if (c.endWatchesAtGaps || partial) && c.history.revision != before {
		c.endWatches()
	}
	c.trimIfDue()
	state := c.sources[namespace]
	state.version, state.err = parseVersion(resourceVersion), nil
	for name, last := range state.gone {
		if !c.stillHas(state, last) {
			delete(state.gone, name)
		}
	}
	c.notify()
}

// +checklocks:c.mu
func (c *kindCache) put(i *item) {
	metadata, eventType := i.object.Meta(), meta.Added
	switch old := c.objects[metadata.Name]; {
	case old == nil:
	case old.Meta().UID != metadata.UID: // deleted and created again between two watches
		c.remove(metadata.Name, i.size)
	case old.Meta().ResourceVersion == metadata.ResourceVersion:
		return
	default:
		if eventType = meta.Modified; i.badStatus {
			meta.ShareStatus(i.object, old) // without its status, a topic would look deleted
		}
		c.backlogBytes -= c.rule.bytesOf(old)
	}
	c.backlogBytes += c.rule.bytesOf(i.object)
	c.objects[metadata.Name] = i.object
	c.history.add(change{eventType, i.object, i.size})
}

// +checklocks:c.mu
func (c *kindCache) remove(name string, size int) {
	if old := c.objects[name]; old != nil {
		delete(c.objects, name)
		c.backlogBytes -= c.rule.bytesOf(old)
		c.history.add(change{meta.Deleted, old, size})
	}
}

func (c *kindCache) lookup(name string) meta.Object {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.objects[name]
}

// snapshot returns the cached objects themselves, sorted by name.
func (c *kindCache) snapshot() (_ []meta.Object, unseen map[string]error, _ uint64) {
	c.mu.Lock()
	objects, revision := slices.AppendSeq(make([]meta.Object, 0, len(c.objects)), maps.Values(c.objects)), c.history.revision
	unseen = maps.Clone(c.unseen)
	c.mu.Unlock()
	slices.SortFunc(objects, func(a, b meta.Object) int { return strings.Compare(a.Meta().Name, b.Meta().Name) })
	return objects, unseen, revision
}

// expectation is what the store had seen of one source when a List began. Later writes do not
// count, or a steady stream of them would starve the List.
type expectation struct {
	version uint64
	gone    []*meta.ObjectMeta
}

func (c *kindCache) expectations() map[string]*expectation {
	c.mu.Lock()
	defer c.mu.Unlock()
	expected := make(map[string]*expectation, len(c.sources))
	for namespace, state := range c.sources {
		expected[namespace] = &expectation{state.expected, slices.Collect(maps.Values(state.gone))}
	}
	return expected
}

// awaitCurrent waits until every source is watching and has caught up with the store.
func (c *kindCache) awaitCurrent(ctx context.Context, closed <-chan struct{}) error {
	expected, progress := c.expectations(), c.listProgress.Load()
	timeout := time.NewTimer(kubernetesRequestTimeout)
	defer timeout.Stop()
	for ctx.Err() == nil {
		changed, err := c.check(expected)
		if changed == nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-closed:
			return errClosed
		case <-timeout.C:
			if progress == c.listProgress.Load() {
				return fmt.Errorf("%s: %w: %w", plural(c.kind), meta.ErrUnavailable, errNoResponse)
			}
			progress = c.listProgress.Load()
			timeout.Reset(kubernetesRequestTimeout)
		}
	}
	return fmt.Errorf("%s: %w: %w", plural(c.kind), meta.ErrUnavailable, ctx.Err())
}

// check returns a channel to wait on, or else the result.
func (c *kindCache) check(expected map[string]*expectation) (<-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	current := true
	for namespace, state := range c.sources {
		if !c.isAwaited(namespace) {
			continue
		}
		if state.err != nil {
			return nil, state.err
		}
		e := expected[namespace]
		for len(e.gone) > 0 && state.gone[e.gone[0].Name] == nil {
			e.gone = e.gone[1:]
		}
		current = current && state.watching && state.version >= min(e.version, state.expected) && len(e.gone) == 0
	}
	if current {
		return nil, nil
	}
	return c.nextChange(), nil
}
