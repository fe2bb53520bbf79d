package s3store

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

func TestRewrittenCredentialsFileIsReadAgain(t *testing.T) {
	for _, variable := range []string{"AWS_SHARED_CREDENTIALS_FILE", "AWS_CONFIG_FILE"} {
		signed, file := make(chan string, 1), filepath.Join(t.TempDir(), "file")
		s := serve(t, func(w http.ResponseWriter, r *http.Request) {
			signed <- r.Header.Get("Authorization")
			fmt.Fprint(w, emptyListing)
		})
		t.Setenv("AWS_ACCESS_KEY_ID", "")
		t.Setenv(variable, file)
		const profile = "[default]\naws_secret_access_key = secret\naws_access_key_id = "
		for _, step := range [][2]string{{profile + "old", "old"}, {"", "old"}, {profile + "newer", "newer"}} {
			testutil.Must(t, os.WriteFile(file, []byte(step[0]), 0o600))
			_, err := s.List(t.Context(), "claims/", "")
			testutil.Must(t, err)
			if got := <-signed; !strings.Contains(got, "Credential="+step[1]+"/") {
				t.Errorf("%s: signed with %s, want the key %s", variable, got, step[1])
			}
		}
	}
}

func TestExpiredTokenIsFetchedAgain(t *testing.T) {
	s := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.Header.Get("Authorization"), "Credential=old/") {
			refuse(400, "ExpiredToken")(w, r)
		}
	})
	config, keys := filepath.Join(t.TempDir(), "config"), filepath.Join(t.TempDir(), "keys")
	testutil.Must(t, os.WriteFile(config, []byte("[default]\ncredential_process = cat "+keys), 0o600))
	t.Setenv("AWS_CONFIG_FILE", config)
	t.Setenv("AWS_ACCESS_KEY_ID", "")
	for _, id := range []string{"old", "new"} {
		testutil.Must(t, os.WriteFile(keys, fmt.Appendf(nil, `{"Version": 1, "AccessKeyId": %q, "SecretAccessKey": "s"}`, id), 0o600))
		if err := s.Put(t.Context(), "k", strings.NewReader("x"), 1); (err == nil) != (id == "new") {
			t.Errorf("the %s key: %v", id, err)
		}
	}
}

func TestDenialHasTheServersReason(t *testing.T) {
	for _, c := range []struct{ code, reason, remedy string }{
		{"AccessDenied", strings.Repeat("a long role ", 30) + "may not perform kms:Decrypt on key/1234", "allow kms:GenerateDataKey and kms:Decrypt"},
		{"KMS.DisabledException", "key/1234 is disabled", "KMS key"},
		{"AccessDenied", "an explicit deny in a service control policy", "s3:GetObject"},
	} {
		_, err := serve(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", c.code, c.reason)
		}).Get(t.Context(), "k", 0, 1)
		if !errors.Is(err, objstore.ErrDenied) || !strings.Contains(err.Error(), c.reason) || !strings.Contains(err.Error(), c.remedy) {
			t.Errorf("got %v, want %+v", err, c)
		}
	}
}

func TestAddressingStyles(t *testing.T) {
	for style, want := range map[string]string{"": "s3.example.test/kaas/k", "path": "s3.example.test/kaas/k", "virtual": "kaas.s3.example.test/k"} {
		s := serve(t, http.NotFound)
		t.Setenv("AWS_ENDPOINT_URL", "https://s3.example.test")
		t.Setenv("AWS_S3_ADDRESSING_STYLE", style)
		client, err := s.connect(t.Context())
		testutil.Must(t, err)
		var got string
		_, err = client.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("kaas"), Key: new("k")}, func(o *s3.Options) {
			o.HTTPClient = smithyhttp.ClientDoFunc(func(r *http.Request) (*http.Response, error) { // nothing is sent
				got = r.URL.Host + r.URL.Path
				return httptest.NewRecorder().Result(), nil
			})
		})
		if err != nil || got != want {
			t.Errorf("%q: got %s, %v; want %s", style, got, err, want)
		}
	}
}
