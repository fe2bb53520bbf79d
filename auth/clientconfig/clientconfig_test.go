package clientconfig

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/meta/jaas"
)

func TestMistakesNeverMeanPlaintext(t *testing.T) {
	t.Parallel()
	const plain = "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
	for text, want := range map[string]string{
		"security.protocol=TLS":                                  "security.protocol must be",
		"securty.protocol=SSL":                                   "securty.protocol is not supported",
		"SECURITY_PROTOCOL=ssl":                                  "SECURITY_PROTOCOL is not supported",
		"sasl.mechanism=PLAIN":                                   "security.protocol is not",
		"security.protocol=SSL\nssl.keystore.pasword=hunter2":    "ssl.keystore.pasword is not supported",
		"security.protocol=SSL\nssl.truststore.location=/absent": "cannot read /absent",
		"security.protocol=SASL_SSL\nsasl.mechanism=GSSAPI":      "sasl.mechanism must be",
		plain: "needs username",
		plain + `sasl.jaas.config=M required username="a" password="hunter2"`: "must have the form",
		plain + "sasl.login.callback.handler.class=com.example.Handler":       "Java class",
	} {
		path := filepath.Join(t.TempDir(), "client.properties")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(path); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q and no password", text, err, want)
		}
	}
}

func TestJAASOptions(t *testing.T) {
	t.Parallel()
	entry, err := jaas.Parse(` a.Module required username = 'a b' password="x\"; \\n" tokenauth=true ; `)
	if got, want := fmt.Sprint(entry.Options), `map[password:x"; \n tokenauth:true username:a b]`; err != nil || got != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestClientCredentials(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, secret, _ := r.BasicAuth(); secret != "right" {
			http.Error(w, "not hunter2", http.StatusUnauthorized)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"access_token":"granted"}`)
	}))
	defer issuer.Close()
	for secret, want := range map[string]string{"right": "Bearer granted", "hunter2": "401"} {
		m, err := (&Config{properties: map[string]string{"sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": issuer.URL,
			"sasl.jaas.config": "M required clientId=app clientSecret=" + secret + ";"}}).mechanism()
		if err != nil {
			t.Fatal(err)
		}
		_, first, err := m.Authenticate(t.Context(), "")
		if got := fmt.Sprint(string(first), err); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("got %q, want %q and no secret", got, want)
		}
	}
}
