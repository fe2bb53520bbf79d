package azurestore

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

// authority is a token server, and a container that accepts only the newest token.
type authority struct {
	lifetimeSeconds int
	issued          atomic.Int32
}

func (a *authority) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	switch r.URL.Path {
	case "/tenant/v2.0/.well-known/openid-configuration":
		fmt.Fprintf(w, `{"issuer": "%[1]s/v2.0", "authorization_endpoint": "%[1]s/authorize",
			"token_endpoint": "%[1]s/token"}`, "https://"+r.Host+"/tenant")
	case "/tenant/token":
		if r.FormValue("client_id") != "client" || r.FormValue("client_assertion") != secret ||
			!strings.Contains(r.FormValue("scope"), "storage.azure.com") {
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprintf(w, `{"error_description": "AADSTS700016: unknown\r\nTrace ID: %d"}`, time.Now().UnixNano())
			return
		}
		fmt.Fprintf(w, `{"access_token": "t%d", "expires_in": %d}`, a.issued.Add(1), a.lifetimeSeconds)
	default:
		if r.Header.Get("Authorization") != fmt.Sprint("Bearer t", a.issued.Load()) {
			refuse(401, "InvalidAuthenticationInfo")(w, r)
			return
		}
		fmt.Fprint(w, emptyListing)
	}
}

func (a *authority) open(t *testing.T, more ...string) *store {
	server := httptest.NewTLSServer(a)
	t.Cleanup(server.Close)
	file := filepath.Join(t.TempDir(), "token")
	testutil.Must(t, os.WriteFile(file, []byte(secret), 0o600))
	variables := []string{sasVariable + "=", identityVariable + "=" + file, clientVariable + "=client",
		tenantVariable + "=tenant", "AZURE_AUTHORITY_HOST=" + server.URL + "/"}
	s := openAt(t, server, append(variables, more...)...)
	s.transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
	s.transport.TLSClientConfig.RootCAs.AddCert(server.Certificate())
	return s
}

func TestWorkloadIdentityKeepsItsToken(t *testing.T) {
	a := &authority{lifetimeSeconds: 3600}
	s := a.open(t)
	for range 3 {
		wantKeys(t, s, "m/1")
	}
	if a.issued.Load() != 1 {
		t.Errorf("%d tokens for three requests", a.issued.Load())
	}
}

func TestWorkloadIdentityRenewsItsToken(t *testing.T) {
	a := &authority{lifetimeSeconds: 1}
	s := a.open(t)
	testutil.Await(t, "a second token is in use", func() bool {
		wantKeys(t, s, "")
		return a.issued.Load() > 1
	})
}

func TestWrongWorkloadIdentity(t *testing.T) {
	for variable, want := range map[string]string{
		clientVariable + "=other":                        "AADSTS700016",
		clientVariable + "=":                             "annotate the service account",
		tenantVariable + "=a b":                          tenantVariable,
		identityVariable + "=" + t.TempDir() + "/absent": "no such file",
	} {
		if err := wantFailure(t, new(authority).open(t, variable), want); !errors.Is(err, objstore.ErrSetup) {
			t.Errorf("%v is no mistake in the setup", err)
		}
	}
}
