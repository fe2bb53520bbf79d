// Package objstore is the interface to an object store, with an implementation in memory for tests.
// It needs read-after-write consistency, listings included, and no conditional writes.
package objstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"
)

var (
	// ErrNotFound says that the bucket exists and has no object with this key.
	ErrNotFound = errors.New("no such object")
	// ErrShort says that an object ends before the end of the requested range.
	ErrShort = errors.New("the object is shorter than expected")
	// ErrSetup marks what lasts until somebody corrects the URL, the credentials or the permissions.
	ErrSetup = errors.New("cannot use the bucket")
	// ErrDenied is an ErrSetup in which the server has rejected the credentials or denied access.
	ErrDenied = fmt.Errorf("%w", ErrSetup)
)

// Whole is the size with which Get reads to the end of an object.
const Whole = -1

// Object is an entry of a listing.
type Object struct {
	Key       string
	SizeBytes int64
	Modified  time.Time // by the store's clock
}

// Store holds the objects below one prefix of a bucket. Keys are relative to the prefix. Its methods may
// be called concurrently. They retry a few times, and fail when the store makes no progress. After an
// error, a Put or Delete may still take effect, even later.
type Store interface {
	// Put stores sizeBytes of body, which it may read several times.
	Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error
	// Get reads sizeBytes from a position. The reader fails if it cannot deliver them all.
	Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error)
	// List returns the objects whose keys have the prefix and sort after a key, ascending.
	// It costs one request per 1,000 objects.
	List(ctx context.Context, prefix, after string) ([]Object, error)
	// Delete removes objects. A key that does not exist is no error.
	Delete(ctx context.Context, keys []string) error
	// String returns the URL for messages.
	String() string
}

// MostListed is how many objects fit into a third of a memory limit, with the caller's parsed copy.
func MostListed(memoryBytes int64) int64 {
	const objectHeapBytes = 256
	return memoryBytes / 3 / objectHeapBytes
}
