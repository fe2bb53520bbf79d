package console

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"kaas/internal/transfer"
)

// receiveForm reads the body of a change into memory, so that nothing later waits for the client.
// It leaves a damaged body to admitChange, which gets the same error.
func (c *Console) receiveForm(w http.ResponseWriter, r *http.Request) (*transfer.Hold, error) {
	// It fails only if the client has gone, or for a test's writer, which has no deadline.
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(consoleRequestTimeout))
	body, held, err := c.memory.forms.Read(w, r)
	switch {
	case errors.Is(err, transfer.ErrNoMemory), errors.Is(err, transfer.ErrTooSlow):
		return nil, errNoMemory
	case err != nil:
		r.Body = io.NopCloser(failingReader{err})
	default:
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	return held, nil
}

type failingReader struct{ err error }

func (f failingReader) Read([]byte) (int, error) { return 0, f.err }

// servePage counts a finished page apart from those that are being built, because a slow browser
// keeps it. A page that finds no room there is dropped, and built again when there is.
func (c *Console) servePage(w http.ResponseWriter, r *http.Request, caller Caller, build func(*page) error) error {
	sending := c.memory.sending.Hold()
	defer sending.Release()
	// A change must not be made twice.
	for mayRepeat := r.Method != http.MethodPost; ; mayRepeat = false {
		p := c.newPage(r, caller)
		body, err := c.render(r.Context(), p, build)
		if err != nil {
			return err
		}
		sizeBytes := int64(cap(body))
		if sending.TryGrowTo(sizeBytes) || !mayRepeat {
			sending.Add(max(sizeBytes-sending.Bytes(), 0))
			c.send(w, r, p.status, p.redirect, body)
			return nil
		}
		ctx, cancel := context.WithTimeout(r.Context(), consoleTurnWait)
		err = sending.GrowTo(ctx, sizeBytes)
		cancel()
		if err != nil {
			return errNoMemory
		}
	}
}

func (c *Console) send(w http.ResponseWriter, r *http.Request, status int, redirect string, body []byte) {
	if redirect != "" {
		w.Header().Set("Location", redirect) // relative, for a proxy that adds a prefix
		w.WriteHeader(http.StatusSeeOther)
		return
	}
	// These fail only if the client has gone, or for a test's writer, which has no deadline.
	sender := http.NewResponseController(w)
	_ = sender.SetWriteDeadline(time.Now().Add(consoleRequestTimeout))
	stop := transfer.WatchResponse(w, r, func() bool {
		return c.memory.sending.IsShort() || r.Method == http.MethodPost && c.memory.forms.IsShort()
	})
	defer stop()
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	w.WriteHeader(status)
	_, _ = w.Write(body) // the view has escaped it
}
