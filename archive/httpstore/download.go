package httpstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"kaas/internal/objstore"
)

// Part is the response to a request for a range.
type Part struct {
	Body   io.ReadCloser
	Length *int64  // Content-Length, if the response has it
	Range  *string // Content-Range, likewise
}

func (p Part) beginsAt(at int64) bool {
	return p.Range != nil && strings.HasPrefix(*p.Range, fmt.Sprintf("bytes %d-", at))
}

// Downloader builds a store's Get from single requests.
type Downloader struct {
	URL      objstore.URL
	Attempts int
	// EndpointSetting names what the user should check if the server ignores a range.
	EndpointSetting string
	// Request asks for a range. For a size of 0 it only has to find the object.
	Request func(ctx context.Context, key string, at, sizeBytes int64) (Part, error)
	// Describe explains the error of a body that keeps breaking.
	Describe func(ctx context.Context, op objstore.Op, key string, err error) error
}

// Get is that of objstore.Store.
func (r Downloader) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	d := &download{Downloader: r, ctx: ctx, key: key, at: at, leftBytes: sizeBytes, body: http.NoBody}
	if err := d.request(); err != nil {
		return nil, err
	}
	return d, nil
}

// download is the body of a Get. It continues with a new request when the connection breaks, which is
// safe because a key never has two contents. A Read after an error tries again from the same position.
type download struct {
	Downloader
	ctx           context.Context
	key           string
	at, leftBytes int64
	body          io.ReadCloser
	broken        bool
	breaks        int
}

func (d *download) request() error {
	part, err := d.Request(d.ctx, d.key, d.at, d.leftBytes)
	if d.leftBytes == objstore.Whole && errors.Is(err, objstore.ErrShort) {
		return nil // nothing lies behind the position
	}
	if err != nil {
		return err
	}
	switch {
	case part.Length == nil || d.at > 0 && d.leftBytes != 0 && !part.beginsAt(d.at):
		err = SetupError(d.URL, "the server's answer is not the requested range; check %s and any proxy",
			d.EndpointSetting)
	case *part.Length < d.leftBytes:
		err = fmt.Errorf("%s/%s: %w", d.URL, d.key, objstore.ErrShort)
	case d.leftBytes == objstore.Whole:
		d.leftBytes = *part.Length
	}
	if err != nil {
		_ = part.Body.Close() // only read from
		return err
	}
	d.body = part.Body
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	for d.leftBytes > 0 {
		if d.broken {
			if err := d.request(); err != nil {
				return 0, err
			}
			d.broken = false
		}
		n, err := d.body.Read(p[:min(int64(len(p)), d.leftBytes)])
		d.at, d.leftBytes = d.at+int64(n), d.leftBytes-int64(n)
		if n > 0 || err == nil {
			return n, nil // the next read repeats the error
		}
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		_ = d.body.Close() // broken already
		d.body, d.broken = http.NoBody, true
		d.breaks++
		if d.breaks%d.Attempts == 0 || d.ctx.Err() != nil {
			return 0, d.Describe(d.ctx, objstore.OpGet, d.key, err)
		}
	}
	return 0, io.EOF
}

func (d *download) Close() error { return d.body.Close() }
