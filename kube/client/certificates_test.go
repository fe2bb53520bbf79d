package client

import (
	"os"
	"testing"

	"k8s.io/client-go/rest"

	"kaas/auth/expiry"
	"kaas/internal/testkit/testutil"
)

func TestCertificatesComeFromDataAndFiles(t *testing.T) {
	t.Parallel()
	const stores = "../../auth/tlsconfig/testdata/"
	ca, err := os.ReadFile(stores + "ca.pem")
	testutil.Must(t, err)
	c := &Client{Config: &rest.Config{TLSClientConfig: rest.TLSClientConfig{CAData: ca, CertFile: stores + "cert.pem"}}}
	if got := c.Certificates()(); len(got) < 2 || got[0].Store != expiry.TrustStore || got[1].Subject != "CN=localhost" {
		t.Errorf("got %v", got)
	}
}
