package cache

import (
	"context"
	"encoding/json"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func newSchema(name string) *meta.KafkaSchema {
	schema := meta.NewObject(meta.KindSchema).(*meta.KafkaSchema)
	schema.Metadata.Name = name
	schema.Spec.Schema = `"string"`
	return schema
}

func TestOptionalRecordsAreSkippedByOtherReleases(t *testing.T) {
	t.Parallel()
	k := key{Kind: meta.KindSchema, Name: "s"}
	written := &cacheFile{entries: map[key]entry{k: {object: newSchema("s")}}}
	line, err := written.appendRecords(nil, []key{k})
	testutil.Must(t, err)
	payload, _ := checkLine(line)
	var older []struct{ Object, Quota json.RawMessage }
	if err := json.Unmarshal(payload, &older); err != nil || older[0].Object != nil || older[0].Quota != nil {
		t.Errorf("an older release would decode %s: %v", payload, err)
	}
	read := &cacheFile{entries: map[key]entry{}}
	testutil.Must(t, read.replay(payload))
	testutil.Must(t, read.replay([]byte(`[{"kind": "KafkaFuture", "name": "f", "optional": {"spec": 1}}]`)))
	schema, ok := read.entries[k].object.(*meta.KafkaSchema)
	if !ok || schema.Spec.Schema != `"string"` || len(read.entries) != 1 {
		t.Errorf("read back %+v", read.entries)
	}
}

// withoutSchemas is an API server that serves KafkaSchemas only while installed is set.
type withoutSchemas struct {
	meta.ResourceStore
	installed *atomic.Bool
}

func (u withoutSchemas) List(ctx context.Context, kind meta.Kind) ([]meta.Object, string, error) {
	if kind == meta.KindSchema && !u.installed.Load() {
		return nil, "", meta.ErrNotInstalled
	}
	return u.ResourceStore.List(ctx, kind)
}

func TestKindThatIsNotInstalled(t *testing.T) {
	f := newFixture(t, newSchema("s"))
	var installed atomic.Bool
	start := func(t *testing.T) *Cache {
		options := f.openOptions()
		options.Upstream = withoutSchemas{options.Upstream, &installed}
		cache, err := Open(options)
		testutil.Must(t, err)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		testutil.Must(t, cache.Fill(ctx))
		cache.Follow(ctx)
		return cache
	}
	want := func(t *testing.T, cache *Cache, count int, listed bool) {
		t.Helper()
		objects, _, err := cache.List(t.Context(), meta.KindSchema)
		if err != nil || len(objects) != count || cache.Listed(meta.KindSchema) != listed || cache.Waiting() != "" {
			t.Errorf("%d schemas, error %v, listed %v, waiting for %q; want %d, listed %v",
				len(objects), err, cache.Listed(meta.KindSchema), cache.Waiting(), count, listed)
		}
	}
	synctest.Test(t, func(t *testing.T) {
		cache := start(t)
		want(t, cache, 0, false)

		installed.Store(true)
		time.Sleep(2 * limits.ResourceCacheRetry)
		want(t, cache, 1, true)
		testutil.Must(t, cache.Close())

		// A revoked rule must not look like a deletion, neither to the registry nor to a backup.
		installed.Store(false)
		cache = start(t)
		want(t, cache, 1, false)
		testutil.Must(t, cache.Close())
	})
	if saved, err := ReadObjects(vfs.OS, f.dir); err != nil || len(saved) != 1 {
		t.Errorf("a backup gets %v, %v", saved, err)
	}
}
