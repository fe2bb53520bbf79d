package stores

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
)

var must = testutil.Must

// contract is what every objstore.Store must do. Each case gets an empty store.
var contract = map[string]func(*testing.T, objstore.Store){
	"ranges": testRanges, "empty objects": testEmptyObjects, "listings": testListings, "many objects": testManyObjects,
	"odd keys": testOddKeys, "failed puts": testFailedPuts, "cancelled": testCancelled,
}

// TestContractInMemory keeps the store of the unit tests equal to the real servers.
func TestContractInMemory(t *testing.T) {
	for name, test := range contract {
		t.Run(name, func(t *testing.T) { test(t, &membucket.Store{}) })
	}
}

func put(t *testing.T, s objstore.Store, key string, content []byte) {
	t.Helper()
	must(t, s.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
}

func get(t *testing.T, s objstore.Store, key string, at, sizeBytes int64) ([]byte, error) {
	body, err := s.Get(t.Context(), key, at, sizeBytes)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(body)
	return content, errors.Join(err, body.Close())
}

func wantKeys(t *testing.T, s objstore.Store, prefix, after string, want ...string) {
	t.Helper()
	objects, err := s.List(t.Context(), prefix, after)
	must(t, err)
	var got []string
	for _, o := range objects {
		got = append(got, o.Key)
	}
	if !slices.Equal(got, want) {
		t.Errorf("%v: List(%q, %q) has %d keys, %.600s; want %d, %.600s", s, prefix, after, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func randomBytes(n int) []byte {
	content := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content) // it never fails
	return content
}

func testRanges(t *testing.T, s objstore.Store) {
	const size = 9<<20 + 7 // several of either server's own blocks
	content := randomBytes(size)
	must(t, s.Put(t.Context(), "k", bytes.NewReader(append(content, "not stored"...)), size))
	for _, c := range []struct {
		at, sizeBytes, end int64
		err                error
	}{
		{0, objstore.Whole, size, nil}, {size - 3, objstore.Whole, size, nil}, {0, size, size, nil}, {0, 1, 1, nil}, {size - 1, 1, size, nil},
		{8<<20 - 5, 10, 8<<20 + 5, nil}, {5, 0, 5, nil}, {size, 0, size, nil}, {size, objstore.Whole, size, nil},
		{size - 1, 2, 0, objstore.ErrShort}, {size, 1, 0, objstore.ErrShort}, {size + 9, 1, 0, objstore.ErrShort}, {0, size + 1, 0, objstore.ErrShort},
	} {
		got, err := get(t, s, "k", c.at, c.sizeBytes)
		if !errors.Is(err, c.err) || err == nil && !bytes.Equal(got, content[c.at:c.end]) {
			t.Errorf("%d bytes at %d: got %d bytes and %v, want %v", c.sizeBytes, c.at, len(got), err, c.err)
		}
	}
	for _, key := range []string{"missing", "k/below"} {
		for _, sizeBytes := range []int64{objstore.Whole, 0, 1} {
			if _, err := get(t, s, key, 0, sizeBytes); !errors.Is(err, objstore.ErrNotFound) {
				t.Errorf("%d bytes of %s: %v", sizeBytes, key, err)
			}
		}
	}
}

func testEmptyObjects(t *testing.T, s objstore.Store) {
	put(t, s, "empty", nil)
	wantKeys(t, s, "", "", "empty")
	for sizeBytes, want := range map[int64]error{objstore.Whole: nil, 0: nil, 1: objstore.ErrShort} {
		if got, err := get(t, s, "empty", 0, sizeBytes); len(got) > 0 || !errors.Is(err, want) {
			t.Errorf("%d bytes: %q and %v, want %v", sizeBytes, got, err, want)
		}
	}
}

func testListings(t *testing.T, s objstore.Store) {
	wantKeys(t, s, "", "")
	wantKeys(t, s, "a/", "a/1")
	keys := []string{"a-b/1", "a.b/1", "a/1-1/x", "a/1-1/y.2", "a/1-10/x", "a/2-1/x", "a0/1", "ab", "b/1"} // ascending
	for _, i := range testutil.Rand(t).Perm(len(keys)) {
		put(t, s, keys[i], []byte(keys[i]))
		put(t, s, keys[i], []byte(keys[i])) // a retry
	}
	for _, prefix := range []string{"", "a", "a/", "a/1", "a/1-1", "a/1-1/", "a/1-1/x", "a/3", "c/"} {
		for _, after := range append([]string{"", "0", "a", "a/", "a/1", "a/1-1", "a/1-1/", "a/1-1/y", "a/1-5/z", "z"}, keys...) {
			wantKeys(t, s, prefix, after, slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return !strings.HasPrefix(k, prefix) || k <= after })...)
		}
	}
	objects, err := s.List(t.Context(), "", "")
	must(t, err)
	for _, o := range objects {
		if o.SizeBytes != int64(len(o.Key)) || time.Since(o.Modified).Abs() > 10*time.Minute {
			t.Errorf("listed as %+v", o)
		}
	}
	must(t, s.Delete(t.Context(), nil))
	must(t, s.Delete(t.Context(), []string{"a/1-1/x", "never there", "a/1-1/y.2", "a/1-1/x", "b"}))
	wantKeys(t, s, "", "a.b/1", keys[4:]...)
}

// testManyObjects exceeds one page of a listing and one request of a deletion.
func testManyObjects(t *testing.T, s objstore.Store) {
	var keys []string
	for i := range 1010 {
		keys = append(keys, fmt.Sprintf("m/%d/%04d", i/400, i))
	}
	var running sync.WaitGroup
	for some := range slices.Chunk(keys, 128) {
		running.Go(func() {
			for _, key := range some {
				if err := s.Put(t.Context(), key, strings.NewReader("x"), 1); err != nil {
					t.Error(err)
					return
				}
			}
		})
	}
	running.Wait()
	wantKeys(t, s, "m/", "", keys...)
	wantKeys(t, s, "m/", keys[4], keys[5:]...)
	wantKeys(t, s, "m/", keys[9], keys[10:]...)
	must(t, s.Delete(t.Context(), keys[1:]))
	wantKeys(t, s, "", "", keys[0])
}

func testOddKeys(t *testing.T, s objstore.Store) {
	keys := []string{"a b", "a#b", "a%20b", "a&b=<c>", "a+b", "a?b", "é"}
	for _, key := range keys {
		put(t, s, key, []byte(key))
	}
	for i, key := range keys {
		if got, err := get(t, s, key, 0, objstore.Whole); string(got) != key || err != nil {
			t.Errorf("%s has %q, %v", key, got, err)
		}
		wantKeys(t, s, key, "", key)
		wantKeys(t, s, "", key, keys[i+1:]...)
	}
	must(t, s.Delete(t.Context(), keys))
	wantKeys(t, s, "", "")
}

func testFailedPuts(t *testing.T, s objstore.Store) {
	if err := s.Put(t.Context(), "k", strings.NewReader("short"), 6); err == nil {
		t.Error("a body that ends early was accepted")
	}
	wantKeys(t, s, "", "")
}

func testCancelled(t *testing.T, s objstore.Store) {
	put(t, s, "k", []byte("x"))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, getErr := s.Get(ctx, "k", 0, 1)
	_, listErr := s.List(ctx, "", "")
	for i, err := range []error{getErr, listErr, s.Put(ctx, "other", strings.NewReader("x"), 1), s.Delete(ctx, []string{"k"})} {
		if !errors.Is(err, context.Canceled) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	wantKeys(t, s, "", "", "k")
}
