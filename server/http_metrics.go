package server

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	// metricsMemoryRatio is the memory limit divided by the pages that readers may hold.
	metricsMemoryRatio = 32
	// leastMetricsPages lets a few scrapers overlap, however large the page is.
	leastMetricsPages = 3
	metricsChunkBytes = 16 << 10
)

// metricsPages serves /metrics in bounded memory. One page is rendered at a time, and all requests
// that arrived before it began share it. If slow readers hold too many pages, those of the oldest
// are cut off, so that no scrape waits for them.
type metricsPages struct {
	render     func(io.Writer)
	limitBytes int64
	// turn holds a token while a page is rendered.
	turn chan struct{}

	mu sync.Mutex
	// next is the page that new requests wait for, or nil.
	// +checklocks:mu
	next *metricsPage
	// held are the rendered pages that have readers, the oldest first.
	// +checklocks:mu
	held []*metricsPage
}

type metricsPage struct {
	ready chan struct{}
	// text is nil if the page was dropped, or if its rendering panicked.
	text atomic.Pointer[string]
	// readers is guarded by metricsPages.mu.
	readers int
}

func newMetricsPages(render func(io.Writer), limitBytes int64) *metricsPages {
	return &metricsPages{render: render, limitBytes: limitBytes, turn: make(chan struct{}, 1)}
}

// serve sends the series whose names the caller may describe. With nil, it sends all.
func (m *metricsPages) serve(w http.ResponseWriter, r *http.Request, mayDescribe describer) {
	page := m.join()
	defer m.leave(page)
	m.await(r.Context(), page)
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	chunk := make([]byte, 0, metricsChunkBytes) // a blocked write must not keep the page in memory
	for done, complete := 0, false; !complete; {
		text := page.text.Load()
		if text == nil {
			panic(http.ErrAbortHandler) // or the reader would take a part for the whole page
		}
		var taken int
		chunk, taken = nextChunk(chunk[:0], (*text)[done:], mayDescribe)
		done += taken
		complete = done == len(*text)
		if _, err := w.Write(chunk); err != nil {
			return // a peer that is gone needs no metrics
		}
	}
}

// nextChunk fills an empty chunk from the start of text, and returns how much of text it has used.
func nextChunk(chunk []byte, text string, mayDescribe describer) (_ []byte, taken int) {
	if mayDescribe == nil {
		taken = min(len(text), metricsChunkBytes)
		return append(chunk, text[:taken]...), taken
	}
	for line := range strings.Lines(text) {
		if len(chunk) > 0 && len(chunk)+len(line) > metricsChunkBytes {
			break
		}
		if mayDescribe.seesLine(line) {
			chunk = append(chunk, line...)
		}
		taken += len(line)
	}
	return chunk, taken
}

func (m *metricsPages) join() *metricsPage {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next == nil {
		m.next = &metricsPage{ready: make(chan struct{})}
	}
	m.next.readers++
	return m.next
}

func (m *metricsPages) leave(page *metricsPage) {
	m.mu.Lock()
	defer m.mu.Unlock()
	page.readers--
	m.held = slices.DeleteFunc(m.held, func(p *metricsPage) bool { return p.readers == 0 })
}

// await returns when this request or another has rendered the page, or when the client has left.
func (m *metricsPages) await(ctx context.Context, page *metricsPage) {
	// A free turn comes first: ctx also ends when a client such as nc only stops sending.
	select {
	case m.turn <- struct{}{}:
	default:
		select {
		case m.turn <- struct{}{}:
		case <-page.ready:
			return
		case <-ctx.Done():
			return
		}
	}
	defer func() { <-m.turn }()
	if m.begin(page) {
		defer close(page.ready)
		var text strings.Builder
		m.render(&text)
		m.hold(page, text.String())
	}
}

// begin is false if another request has rendered the page.
func (m *metricsPages) begin(page *metricsPage) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.next != page {
		return false
	}
	m.next = nil
	return true
}

func (m *metricsPages) hold(page *metricsPage, text string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	page.text.Store(&text)
	m.held = append(m.held, page)
	// Consecutive pages have about the same size.
	for len(m.held) > leastMetricsPages && int64(len(m.held)*len(text)) > m.limitBytes {
		m.held[0].text.Store(nil)
		m.held = slices.Delete(m.held, 0, 1)
	}
}
