package azurestore

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"kaas/archive/httpstore"
	"kaas/internal/objstore"
)

// wantFailure requires that two listings fail with the same line, which has a text and no secret.
func wantFailure(t *testing.T, s *store, want string) error {
	t.Helper()
	_, err := s.List(t.Context(), "claims/", "")
	_, again := s.List(t.Context(), "claims/", "")
	text := fmt.Sprint(err)
	if !strings.Contains(text, want) || text != fmt.Sprint(again) {
		t.Errorf("got %v, then %v; want twice the same with %q", err, again, want)
	}
	if strings.Contains(text, secret) || strings.Contains(text, "\n") {
		t.Errorf("%q has a secret or several lines", text)
	}
	return err
}

func answer(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, text) }
}

func TestWrongVariables(t *testing.T) {
	const connection = connectionVariable + "=SharedAccessSignature=sig=" + secret
	for want, variables := range map[string][]string{
		"no Azure credentials":                 {sasVariable + "="},
		"set AZURE_STORAGE_ACCOUNT":            {keyVariable + "=a2V5", accountVariable + "=/" + secret},
		"AZURE_STORAGE_KEY is not base64":      {keyVariable + "=" + secret},
		"is no SAS token":                      {sasVariable + "=" + secret},
		"the part of a SAS URL":                {sasVariable + "=https://shop.test/?sv=1&sig=" + secret},
		"must have the form":                   {endpointVariable + "=shop.test"},
		"without a SAS":                        {endpointVariable + "=https://shop.test?sig=" + secret},
		"CONNECTION_STRING is invalid":         {connectionVariable + "=" + secret},
		"its endpoint is no http":              {connection + ";BlobEndpoint=::"},
		"workload identity needs https":        {sasVariable + "=", identityVariable + "=token"},
		"host shpo.test does not exist; check": {endpointVariable + "=https://shpo.test"},
	} {
		s := serve(t, answer(emptyListing), variables...)
		if err := wantFailure(t, s, want); !errors.Is(err, objstore.ErrSetup) {
			t.Errorf("%v is no mistake in the setup", err)
		}
	}
}

func TestRefusals(t *testing.T) {
	setup, denied := objstore.ErrSetup, objstore.ErrDenied
	rejected := func(detail string) http.HandlerFunc { return refuseWith(403, "AuthenticationFailed", detail) }
	cut := func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }
	bareBlob := "<EnumerationResults><Blobs><Blob><Name>k</Name></Blob></Blobs></EnumerationResults>"
	for _, c := range []struct {
		handler http.HandlerFunc
		want    string
		kind    error
		outlook httpstore.Outlook
	}{
		{refuse(404, "ContainerNotFound"), "the container kaas does not exist", setup, httpstore.Lasting},
		{rejected("The signature " + secret), sasVariable, denied, httpstore.Lasting},
		{rejected("Signature not valid in the specified time frame"), "has expired", denied, httpstore.Lasting},
		{rejected("Request date header too old"), "set the clock", setup, httpstore.Lasting},
		{refuse(403, "AuthorizationPermissionMismatch"), "Data Contributor", denied, httpstore.Lasting},
		{refuse(403, "AuthorizationFailure"), "firewall", denied, httpstore.Lasting},
		{refuse(403, "AccountIsDisabled"), "AccountIsDisabled: no to", denied, httpstore.Lasting},
		{refuse(409, "BlobImmutableDueToPolicy"), "Immutable", nil, httpstore.Lasting},
		{refuse(503, "ServerBusy"), "ServerBusy", nil, httpstore.Passing},
		{refuse(400, "Md5Mismatch"), "Md5Mismatch", nil, httpstore.Passing},
		{refuse(502, ""), "502", nil, httpstore.Doubtful},
		{cut, "no answer from 127.0.0.1", nil, httpstore.Doubtful},
		{http.NotFound, "check the URL", setup, httpstore.LikelySetup},
		{http.RedirectHandler("/other", http.StatusFound).ServeHTTP, "302", setup, httpstore.Lasting},
		{answer("<html></html>"), "no listing", setup, httpstore.LikelySetup},
		{answer(""), "no listing", setup, httpstore.LikelySetup},
		{answer(bareBlob), "no listing", setup, httpstore.LikelySetup},
	} {
		s := serve(t, c.handler)
		s.limits.Attempts = 1
		err := wantFailure(t, s, c.want)
		if errors.Is(err, setup) != (c.kind != nil) || errors.Is(err, denied) != (c.kind == denied) {
			t.Errorf("%v is of the wrong kind", err)
		}
		if got := httpstore.OutlookOf(err); got != c.outlook {
			t.Errorf("%v has the outlook %d, want %d", err, got, c.outlook)
		}
	}
}

func TestOnlyBlobNotFoundIsAMissingObject(t *testing.T) {
	for _, code := range []string{"BlobNotFound", "ContainerNotFound", "ResourceNotFound", ""} {
		s, missing := serve(t, refuse(404, code)), code == "BlobNotFound"
		if _, err := s.Get(t.Context(), "k", 0, 1); err == nil || errors.Is(err, objstore.ErrNotFound) != missing {
			t.Errorf("a get with %q: %v", code, err)
		}
		if err := s.Delete(t.Context(), []string{"k"}); (err == nil) != missing {
			t.Errorf("a delete with %q: %v", code, err)
		}
	}
}
