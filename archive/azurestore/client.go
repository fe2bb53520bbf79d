// Package azurestore is objstore.Store over Azure Blob Storage. It is the only package that knows
// the Azure SDK.
package azurestore

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"kaas/archive/httpstore"
	"kaas/internal/clock"
	"kaas/internal/objstore"
)

// StallTime outlasts the 30 s for which Azure may work on a request before it answers. With less,
// a slow page of a listing could fail every time.
const StallTime = 35 * time.Second

type store struct {
	url       objstore.URL
	limits    httpstore.Limits
	transport *http.Transport
	settings  settings

	mu sync.Mutex
	// +checklocks:mu
	client *container.Client
}

// Open returns the store at a URL without any I/O. It reads the AZURE_ variables, and each request
// reports a mistake in them.
func Open(u objstore.URL, limits httpstore.Limits) objstore.Store {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, ExpectContinueTimeout: time.Second}
	limits.ConfigureTransport(transport)
	return &store{url: u, limits: limits, transport: transport, settings: readSettings()}
}

func (s *store) String() string { return s.url.String() }

func (s *store) connect() (*container.Client, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.client != nil {
		return s.client, nil
	}
	client, err := s.settings.newClient(s.url.Bucket, policy.ClientOptions{
		Transport: &http.Client{
			Transport: s.transport,
			// A redirect would hand a SAS to another server, in the Referer header.
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
		},
		Retry: policy.RetryOptions{MaxRetries: -1}, // send repeats requests
	})
	if err != nil {
		return nil, httpstore.SetupError(s.url, "%v", err)
	}
	s.client = client
	return client, nil
}

// send makes the attempts of one request, and describes the last failure. Unlike the SDK's retry
// policy, it gives up early on a silent server, and lets each attempt have a body of its own.
func (s *store) send(ctx context.Context, op objstore.Op, key string, request func(*container.Client) error) error {
	client, err := s.connect()
	if err != nil {
		return err
	}
	for attempt := 1; ; attempt++ {
		err := request(client)
		if err == nil {
			return nil
		}
		if attempt >= s.limits.Attempts || !worthRepeating(err) {
			return s.describe(ctx, op, key, err)
		}
		pause, tooSlow := httpstore.Backoff(attempt, err)
		if tooSlow != nil || !clock.Sleep(ctx, pause) {
			return s.describe(ctx, op, key, err)
		}
	}
}
