package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"kaas/internal/budget"
)

// mediumBytes is the declared length up to which a body does not wait for larger ones.
const mediumBytes = 256 << 10

// The errors of Uploads.Read, beside those of the connection.
var (
	ErrTooLarge = errors.New("the body is too large")
	ErrNoMemory = errors.New("other requests have the memory for its body")
	ErrTooSlow  = fmt.Errorf("its body took more than %v to arrive while other requests waited for memory",
		Patience)
)

// UploadLimits describe the bodies of one kind of request.
type UploadLimits struct {
	// BodyBytes is the largest body.
	BodyBytes int64
	// Copies is how often a body is in memory while its request is served, and at least 2.
	Copies int64
	// PoolBytes is for large bodies. Medium ones have half as much again.
	PoolBytes int64
	// Wait is the time after which a request stops waiting for memory.
	Wait time.Duration
}

// Uploads reads the bodies of requests.
type Uploads struct {
	limits               UploadLimits
	small, medium, large *Pool
}

// NewUploads counts bodies as work in a share, which may be nil.
func NewUploads(share *budget.Share, limits UploadLimits) *Uploads {
	return &Uploads{
		limits: limits,
		small:  NewPool(share, budget.Unlimited),
		medium: NewPool(share, limits.PoolBytes/2),
		large:  NewPool(share, limits.PoolBytes),
	}
}

// IsShort reports whether a body waits for memory.
func (u *Uploads) IsShort() bool { return u.medium.IsShort() || u.large.IsShort() }

// Read returns a request's body, and the memory for its copies. A body counts with what has arrived
// of it, so a client cannot take memory by announcing a length. After an error nothing is held.
func (u *Uploads) Read(w http.ResponseWriter, r *http.Request) ([]byte, *Hold, error) {
	if r.ContentLength > u.limits.BodyBytes {
		return nil, nil, ErrTooLarge
	}
	first, err := io.ReadAll(io.LimitReader(r.Body, SmallBytes+1))
	if err != nil {
		return nil, nil, err
	}
	if len(first) <= SmallBytes {
		held := u.small.Hold()
		held.Add(u.limits.Copies * int64(len(first)))
		return first, held, nil
	}
	pool := u.large
	if r.ContentLength >= 0 && r.ContentLength <= mediumBytes {
		pool = u.medium
	}
	held := pool.Hold()
	body, err := u.readRest(w, r, first, held)
	if err != nil {
		held.Release()
		// Otherwise the response would wait for the rest of the body.
		w.Header().Set("Connection", "close")
		return nil, nil, err
	}
	return body, held, nil
}

func (u *Uploads) readRest(w http.ResponseWriter, r *http.Request, first []byte, held *Hold) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.Context(), u.limits.Wait)
	defer cancel()
	pieces, sizeBytes := [][]byte{first}, int64(len(first))
	// Only the time in which the broker waits for the client counts against it.
	patience := Patience
	for complete := false; !complete; {
		if held.GrowTo(ctx, held.Bytes()+SmallBytes) != nil {
			return nil, ErrNoMemory
		}
		began := time.Now()
		watching := startWatch(patience, held.pool.IsShort, func() { interruptRead(w) })
		piece, err := readPiece(r.Body)
		if watching.stop() {
			return nil, ErrTooSlow
		}
		complete = err == io.EOF
		if err != nil && !complete {
			return nil, err
		}
		patience -= time.Since(began)
		pieces = append(pieces, piece)
		sizeBytes += int64(len(piece))
		if sizeBytes > u.limits.BodyBytes {
			return nil, ErrTooLarge
		}
	}
	if held.GrowTo(ctx, u.limits.Copies*sizeBytes) != nil {
		return nil, ErrNoMemory
	}
	return bytes.Join(pieces, nil), nil
}

// readPiece differs from io.ReadFull in that a body's end differs from that of its connection.
func readPiece(body io.Reader) (piece []byte, err error) {
	piece = make([]byte, 0, SmallBytes)
	for len(piece) < cap(piece) && err == nil {
		var n int
		n, err = body.Read(piece[len(piece):cap(piece)])
		piece = piece[:len(piece)+n]
	}
	return piece, err
}
