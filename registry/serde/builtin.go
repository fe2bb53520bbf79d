package serde

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"

	"github.com/twmb/franz-go/pkg/sr"
)

// identityBytes is the largest response to the question for a registry's cluster.
const identityBytes = 64 << 10

// BuiltIn is the registry that the brokers say they serve.
type BuiltIn struct {
	URLs      []string
	ClusterID string
	// DialTLS connects with the Kafka client's trust store and certificate. With nil, the
	// properties schema.registry.ssl.* apply.
	DialTLS func(ctx context.Context, address string) (net.Conn, error)
	// Login may be nil.
	Login func(*http.Request) error
	// LoginAdvice says what to do if the registry refuses the login, or its absence.
	LoginAdvice string
}

// BuiltInClient does not connect yet. It leaves out the login in the properties, which is meant for
// the hosts of schema.registry.url.
func (c Connection) BuiltInClient(b BuiltIn) (_ *sr.Client, warnings []string, _ error) {
	transport, stores, err := newTransport(c.Properties)
	if err != nil {
		return nil, nil, err
	}
	transport.Proxy = nil // the Kafka connection goes through none
	if b.DialTLS != nil {
		transport.DialTLSContext = func(ctx context.Context, _, address string) (net.Conn, error) {
			return b.DialTLS(ctx, address)
		}
	}
	client, err := c.newClient(b.URLs, &builtInTransport{BuiltIn: b, next: transport})
	return client, warningsOf(stores), err
}

// builtInTransport logs in, and makes sure that each address belongs to the cluster. A container's
// port may be mapped elsewhere, and another registry on that port has other schemas for the same ids.
type builtInTransport struct {
	BuiltIn
	next http.RoundTripper
	// verified has the URLs whose cluster id was right.
	verified sync.Map
}

// builtInError is a failure that already has its remedy.
type builtInError struct{ error }

func (e builtInError) Unwrap() error { return e.error }

// Cause returns the failure of a request without the request's URL, if it names the registry itself.
func Cause(err error) error {
	if own, ok := errors.AsType[builtInError](err); ok {
		return own
	}
	return err
}

func (t *builtInTransport) RoundTrip(request *http.Request) (response *http.Response, err error) {
	base := t.baseOf(request)
	if _, done := t.verified.Load(base); !done {
		err = t.verify(request.Context(), base)
	}
	if err == nil {
		response, err = t.send(request.Clone(request.Context()))
	} else if request.Body != nil {
		_ = request.Body.Close() // it is in memory
	}
	if err != nil {
		return nil, builtInError{fmt.Errorf("the broker's registry at %s: %w", base, err)}
	}
	return response, nil
}

// baseOf returns the URL of the request's registry, which may have a path.
func (t *builtInTransport) baseOf(request *http.Request) string {
	full := request.URL.String()
	for _, base := range t.URLs {
		if len(full) > len(base) && full[:len(base)+1] == base+"/" {
			return base
		}
	}
	return t.URLs[0]
}

const addressAdvice = "set schema.registry.url, or the broker's schema.registry.advertised.url"

func (t *builtInTransport) send(request *http.Request) (*http.Response, error) {
	if t.Login != nil {
		if err := t.Login(request); err != nil {
			return nil, err
		}
	}
	response, err := t.next.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%w; %s", err, addressAdvice)
	}
	if response.StatusCode == http.StatusUnauthorized {
		_ = response.Body.Close() // nothing is read from it
		return nil, errors.New(t.LoginAdvice)
	}
	return response, nil
}

func (t *builtInTransport) verify(ctx context.Context, base string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, base+"/v1/metadata/id", nil)
	if err != nil {
		return err
	}
	response, err := t.send(request)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // it was only read
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusNotFound {
		return fmt.Errorf("it answers with status %d; try again, or %s", response.StatusCode, addressAdvice)
	}
	var identity struct {
		Scope struct{ Clusters map[string]string }
	}
	err = json.NewDecoder(io.LimitReader(response.Body, identityBytes)).Decode(&identity)
	if err != nil || identity.Scope.Clusters["kafka-cluster"] != t.ClusterID {
		return fmt.Errorf("the address leads to a server that is not of cluster %s; %s", t.ClusterID, addressAdvice)
	}
	t.verified.Store(base, true)
	return nil
}
