package client

import (
	"maps"
	"net/http"
	"strings"
	"sync"

	"kaas/obs"
)

// Request is a class of requests, in the terms of an RBAC rule.
type Request struct {
	Verb     string // get, list, watch, create, update, patch or delete
	Resource string // such as kafkatopics or kafkatopics/status; "other" for a non-resource URL
}

// Requests returns how many requests were sent so far, including those that failed.
func (c *Client) Requests() map[Request]uint64 {
	c.requests.mu.Lock()
	defer c.requests.mu.Unlock()
	return maps.Clone(c.requests.sent)
}

// RegisterMetrics adds kaas_kubernetes_requests_total to the registry.
func (c *Client) RegisterMetrics(registry *obs.Registry) {
	registry.Collect(func(add obs.Add) {
		for request, count := range c.Requests() {
			add("kaas_kubernetes_requests_total", float64(count), request.Verb, request.Resource)
		}
	})
}

type requestCounts struct {
	mu sync.Mutex
	// +checklocks:mu
	sent map[Request]uint64
}

func (c *requestCounts) add(request Request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.sent == nil {
		c.sent = make(map[Request]uint64)
	}
	c.sent[request]++
}

type countingTransport struct {
	next   http.RoundTripper
	counts *requestCounts
}

func (t *countingTransport) RoundTrip(request *http.Request) (*http.Response, error) {
	t.counts.add(classify(request))
	return t.next.RoundTrip(request)
}

// WrappedRoundTripper lets client-go reach the transport to close idle connections.
func (t *countingTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

// classify parses .../api/VERSION/REST or .../apis/GROUP/VERSION/REST, where REST is
// [namespaces/NAMESPACE/]RESOURCE[/NAME[/SUBRESOURCE]].
func classify(request *http.Request) Request {
	var rest []string
	parts := strings.Split(request.URL.Path, "/")
	for i, part := range parts {
		if part == "api" {
			rest = parts[min(i+2, len(parts)):]
			break
		}
		if part == "apis" {
			rest = parts[min(i+3, len(parts)):]
			break
		}
	}
	if len(rest) > 2 && rest[0] == "namespaces" {
		rest = rest[2:]
	}
	class := Request{Verb: strings.ToLower(request.Method), Resource: "other"}
	if len(rest) == 0 {
		return class
	}
	class.Resource = rest[0]
	if len(rest) > 2 {
		class.Resource += "/" + rest[2]
	}
	switch {
	case request.Method == http.MethodPost:
		class.Verb = "create"
	case request.Method == http.MethodPut:
		class.Verb = "update"
	case request.Method == http.MethodGet && request.URL.Query().Get("watch") == "true":
		class.Verb = "watch"
	case request.Method == http.MethodGet && len(rest) == 1:
		class.Verb = "list"
	}
	return class
}
