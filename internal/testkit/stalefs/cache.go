package stalefs

import (
	"bytes"
	"context"
	"math"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
)

// Cache says for how long a mount repeats the result of a read.
type Cache struct {
	perDescriptor bool
	lifetime      time.Duration
}

var (
	// None reads the directory each time.
	None = Cache{}
	// UntilReopened is like JuiceFS: an open descriptor never sees another mount's write.
	UntilReopened = Cache{perDescriptor: true, lifetime: math.MaxInt64}
	// Timed is like GlusterFS with performance.quick-read: every descriptor is stale for 0.6 s.
	Timed = Cache{lifetime: 600 * time.Millisecond}
)

// reads are the cached results of one descriptor or of one file.
type reads struct {
	results sync.Map // extent to result
}

type extent struct {
	offset int64
	length int
}

type result struct {
	data   []byte
	at     time.Time
	writes int64 // node.writes before the read
}

func (h *handle) Read(ctx context.Context, buffer []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	key := extent{offset, len(buffer)}
	writes := h.node.writes.Load()
	if found, ok := h.reads.results.Load(key); ok {
		if r := found.(result); r.writes == writes && time.Since(r.at) < h.node.cache.lifetime {
			return fuse.ReadResultData(r.data), 0
		}
	}
	began := time.Now()
	read, errno := h.LoopbackFile.Read(ctx, buffer, offset)
	if errno != 0 {
		return nil, errno
	}
	defer read.Done()
	data, status := read.Bytes(buffer)
	if !status.Ok() {
		return nil, syscall.Errno(status)
	}
	data = bytes.Clone(data)
	h.reads.results.Store(key, result{data, began, writes})
	return fuse.ReadResultData(data), 0
}
