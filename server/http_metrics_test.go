package server

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
)

// slowScrape is a request whose client reads nothing until reading is closed.
type slowScrape struct {
	*httptest.ResponseRecorder
	reading chan struct{}
	// ended gets the handler's panic, or nil.
	ended chan any
}

func (s slowScrape) Write(b []byte) (int, error) {
	<-s.reading
	return s.ResponseRecorder.Write(b)
}

func startSlowScrape(ctx context.Context, pages *metricsPages) slowScrape {
	s := slowScrape{httptest.NewRecorder(), make(chan struct{}), make(chan any, 1)}
	go func() {
		defer func() { s.ended <- recover() }()
		pages.serve(s, httptest.NewRequestWithContext(ctx, http.MethodGet, "/metrics", nil), nil)
	}()
	synctest.Wait()
	return s
}

func (s slowScrape) expect(t *testing.T, want string) {
	t.Helper()
	close(s.reading)
	got := fmt.Sprint(<-s.ended)
	if got == "<nil>" {
		got = s.Body.String()
	}
	if got != want {
		t.Errorf("got %.40q (%d bytes), want %.40q", got, len(got), want)
	}
}

func TestWaitingScrapesShareAFreshPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		texts := make(chan string)
		pages := newMetricsPages(func(w io.Writer) { fmt.Fprint(w, <-texts) }, 0)
		first := startSlowScrape(t.Context(), pages)
		ctx, disconnect := context.WithCancel(t.Context())
		gone := startSlowScrape(ctx, pages)
		var later []slowScrape
		for range 200 {
			later = append(later, startSlowScrape(t.Context(), pages))
		}
		disconnect()
		gone.expect(t, http.ErrAbortHandler.Error())

		texts <- "first"
		texts <- "second"
		first.expect(t, "first")
		for _, s := range later {
			s.expect(t, "second")
		}
		pages.mu.Lock()
		defer pages.mu.Unlock()
		if len(pages.held) != 0 {
			t.Errorf("%d pages stay in memory", len(pages.held))
		}
	})
}

func TestSlowScrapesHoldBoundedMemory(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		text := strings.Repeat("abc", metricsChunkBytes)
		pages := newMetricsPages(func(w io.Writer) { fmt.Fprint(w, text) }, int64(5*len(text)))
		var scrapes []slowScrape
		for range 8 {
			scrapes = append(scrapes, startSlowScrape(t.Context(), pages))
		}
		for _, s := range scrapes[:3] {
			s.expect(t, http.ErrAbortHandler.Error())
		}
		for _, s := range scrapes[3:] {
			s.expect(t, text)
		}
	})
}

func TestScrapeAfterAPanic(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		pages := newMetricsPages(func(io.Writer) { panic("a bug") }, 0)
		startSlowScrape(t.Context(), pages).expect(t, "a bug")
		pages.render = func(w io.Writer) { fmt.Fprint(w, "page") }
		startSlowScrape(t.Context(), pages).expect(t, "page")
	})
}
