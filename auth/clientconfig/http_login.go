package clientconfig

import (
	"context"
	"fmt"
	"net/http"
	"sync"
	"time"
)

// tokenReuse is how long HTTP requests share a token, so that not each of them asks the issuer.
const tokenReuse = 10 * time.Second

// httpLogin is the SASL login in the form that a schema registry takes.
type httpLogin struct {
	add func(*http.Request) error
	// sendsSecret says that the SASL mechanism sends the password or token itself, unlike SCRAM.
	sendsSecret bool
}

func passwordLogin(user, password string, sendsSecret bool) httpLogin {
	add := func(request *http.Request) error {
		request.SetBasicAuth(user, password)
		return nil
	}
	return httpLogin{add: add, sendsSecret: sendsSecret}
}

func tokenLogin(fetch func(context.Context) (string, error)) httpLogin {
	shared := &sharedToken{fetch: fetch}
	return httpLogin{add: shared.add, sendsSecret: true}
}

type sharedToken struct {
	fetch func(context.Context) (string, error)

	mu sync.Mutex
	// +checklocks:mu
	token string
	// +checklocks:mu
	fetched time.Time
}

func (t *sharedToken) add(request *http.Request) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if time.Since(t.fetched) > tokenReuse {
		token, err := t.fetch(request.Context())
		if err != nil {
			return fmt.Errorf("%w: %v", ErrToken, err)
		}
		t.token, t.fetched = token, time.Now()
	}
	request.Header.Set("Authorization", "Bearer "+t.token)
	return nil
}

// HTTPLogin returns a function that adds the client's password or token to a request. It is nil
// without SASL, and for a mechanism that has no such form. The caller decides who may get it.
func (c Config) HTTPLogin() func(*http.Request) error { return c.login.add }

// UsesTLS reports whether the connections to brokers are encrypted.
func (c Config) UsesTLS() bool { return c.tls != nil }

// ExposesLogin reports whether the connections to brokers carry the password or token in clear text.
func (c Config) ExposesLogin() bool { return c.login.sendsSecret && !c.UsesTLS() }
