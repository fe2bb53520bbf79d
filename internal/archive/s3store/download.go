package s3store

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"kaas/internal/archive/objstore"
)

// download is the body of a Get. It continues with a new request when the connection breaks, which is
// safe because a key never has two contents. A Read after an error tries again from the same position.
type download struct {
	ctx           context.Context
	store         *store
	key           string
	at, leftBytes int64
	body          io.ReadCloser
	broken        bool
	breaks        int
}

func (s *store) Get(ctx context.Context, key string, at, sizeBytes int64) (io.ReadCloser, error) {
	d := &download{ctx: ctx, store: s, key: key, at: at, leftBytes: sizeBytes, body: http.NoBody}
	if err := d.request(); err != nil {
		return nil, err
	}
	return d, nil
}

func (d *download) request() error {
	s := d.store
	client, err := s.connect(d.ctx)
	if err != nil {
		return err
	}
	request := &s3.GetObjectInput{Bucket: &s.url.Bucket, Key: new(s.url.Prefix + d.key)}
	if d.leftBytes > 0 {
		request.Range = new(fmt.Sprintf("bytes=%d-%d", d.at, d.at+d.leftBytes-1))
	} else if d.leftBytes == objstore.Whole && d.at > 0 {
		request.Range = new(fmt.Sprintf("bytes=%d-", d.at))
	}
	response, err := client.GetObject(d.ctx, request)
	if err != nil {
		if err = s.describe(d.ctx, objstore.OpGet, d.key, err); d.leftBytes == objstore.Whole && errors.Is(err, objstore.ErrShort) {
			return nil // nothing lies behind the position
		}
		return err
	}
	switch {
	case response.ContentLength == nil || d.at > 0 && d.leftBytes != 0 && !strings.HasPrefix(aws.ToString(response.ContentRange), fmt.Sprintf("bytes %d-", d.at)):
		err = s.setupError("the server's answer is not the requested range; check AWS_ENDPOINT_URL and any proxy")
	case *response.ContentLength < d.leftBytes:
		err = fmt.Errorf("%s/%s: %w", s.url, d.key, objstore.ErrShort)
	case d.leftBytes == objstore.Whole:
		d.leftBytes = *response.ContentLength
	}
	if err != nil {
		_ = response.Body.Close() // only read from
		return err
	}
	d.body = response.Body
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
		if d.breaks%d.store.attempts == 0 || d.ctx.Err() != nil {
			return 0, d.store.describe(d.ctx, objstore.OpGet, d.key, err)
		}
	}
	return 0, io.EOF
}

func (d *download) Close() error { return d.body.Close() }
