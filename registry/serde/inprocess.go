package serde

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"

	"github.com/twmb/franz-go/pkg/sr"
)

// InProcess returns a registry that calls the handler of the REST API without a connection.
func InProcess(handler http.Handler) (*Registry, error) {
	client, err := Connection{}.newClient([]string{"http://localhost"}, handlerTransport{handler})
	return New(client), err
}

type handlerTransport struct{ handler http.Handler }

func (t handlerTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	request = request.Clone(request.Context())
	request.RequestURI = request.URL.RequestURI()
	if request.Body == nil {
		request.Body = http.NoBody
	}
	w := &bufferedResponse{header: http.Header{}}
	t.handler.ServeHTTP(w, request)
	return &http.Response{StatusCode: cmp.Or(w.status, http.StatusOK), Header: w.header, Body: io.NopCloser(&w.Buffer)}, nil
}

type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

func (w *bufferedResponse) Header() http.Header    { return w.header }
func (w *bufferedResponse) WriteHeader(status int) { w.status = status }

// Viewer is somebody who decodes with a cache that others share. Records can name any id, so the
// right to read a topic does not give the right to its records' schemas. It is for one goroutine.
type Viewer struct {
	// own has the viewer's login.
	own     *Registry
	checked map[address]error
}

// NewViewer takes the registry as the viewer sees it. It remembers each answer, so it should not
// outlive one page.
func NewViewer(own *Registry) *Viewer { return &Viewer{own: own, checked: map[address]error{}} }

var errForbidden = errors.New("you may not describe a subject that has it or one of its references")

// check downloads the schema and its references with the viewer's login, and compiles nothing.
// shared is the client of the cache.
func (v *Viewer) check(ctx context.Context, shared *sr.Client, at address) error {
	err, known := v.checked[at]
	if !known {
		err = new(bundle).fetch(ctx, v.own.client, at)
		if errors.Is(err, errNoSchema) || errors.Is(err, errDenied) {
			err = explainRefusal(ctx, shared, at, err)
		}
		v.checked[at] = err
	}
	return err
}

// explainRefusal tells a hidden schema from one that was deleted after it was cached. A viewer gets
// the same answer for both, so the ACLs are the cause only if the shared login gets another one.
func explainRefusal(ctx context.Context, shared *sr.Client, at address, refusal error) error {
	err := new(bundle).fetch(ctx, shared, at)
	if errors.Is(err, ErrUnavailable) || err != nil && err.Error() == refusal.Error() {
		return err
	}
	return errForbidden
}
