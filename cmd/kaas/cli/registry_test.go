package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestRegistryURLFromABrokersSettings(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ listeners, advertised, host, want string }{
		{"", "", "kafka", "the broker serves none"},
		{"", "https://elsewhere", "kafka", "the broker serves none"},
		{"http://:8081", "", "kafka", "http://kafka:8081"},
		{"http://0.0.0.0:8081", "", "::1", "http://[::1]:8081"},
		{"http://[::]:8081,https://10.0.0.1:8082", "", "kafka", "https://kafka:8082"},
		{"http://10.0.0.1:8081", "", "kafka", "http://10.0.0.1:8081"},
		{"http://127.0.0.1:8081", "", "localhost", "http://127.0.0.1:8081"},
		{"http://127.0.0.1:8081", "", "kafka", "the broker's own listens only on its loopback address"},
		{"http://:8081", "https://a:b@ingress/schemas/", "kafka", "https://ingress/schemas"},
		{"http://:8081", "file:///etc", "kafka", "the address of the broker's own is not"},
	} {
		u, err := registryURL(map[string]string{registryListenersKey: c.listeners, registryAdvertisedKey: c.advertised}, c.host)
		got := fmt.Sprint(err)
		if err == nil {
			got = u.String()
		}
		if !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func sessionWith(t *testing.T, bootstrap string, properties ...string) *Session {
	t.Helper()
	s, err := configure(Options{Bootstrap: bootstrap, Overrides: properties, Timeout: time.Minute, Err: io.Discard})
	testutil.Must(t, err)
	return s
}

func saslProperties(protocol, mechanism string) []string {
	return []string{"security.protocol=" + protocol, "sasl.mechanism=" + mechanism, "sasl.username=ann", "sasl.password=secret"}
}

func TestKafkaLoginGoesOnlyWhereKafkaSendsIt(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		protocol, mechanism, url string
		want                     withholding
	}{
		{"SASL_SSL", "SCRAM-SHA-512", "https://broker:8081", ""},
		{"SASL_SSL", "PLAIN", "https://SEED:8081", ""},
		{"SASL_SSL", "PLAIN", "http://broker:8081", clearText},
		{"SASL_SSL", "PLAIN", "https://broker.example:8081", otherHost},
		{"SASL_SSL", "PLAIN", "https://localhost:8081", otherHost},
		{"SASL_PLAINTEXT", "PLAIN", "http://broker:8081", ""},
		{"SASL_PLAINTEXT", "PLAIN", "http://ingress", otherHost},
		{"SASL_PLAINTEXT", "SCRAM-SHA-256", "http://seed:8081", clearText},
		{"SASL_PLAINTEXT", "SCRAM-SHA-256", "https://seed:8081", ""},
		{"SASL_PLAINTEXT", "SCRAM-SHA-256", "https://broker:8081", unproven},
	} {
		u, err := url.Parse(c.url)
		testutil.Must(t, err)
		s := sessionWith(t, "seed:9092", saslProperties(c.protocol, c.mechanism)...)
		if got := s.withholds(u, []string{"broker"}); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}

func TestFoundRegistryGetsOnlyWhatIsMeantForIt(t *testing.T) {
	t.Parallel()
	const inherit = "basic.auth.credentials.source=SASL_INHERIT"
	for _, c := range []struct {
		cluster    string
		properties []string
		want       string
	}{
		{"ours", saslProperties("SASL_PLAINTEXT", "PLAIN"), "ann:secret /v1/metadata/id, ann:secret /subjects, <nil>"},
		{"ours", saslProperties("SASL_PLAINTEXT", "SCRAM-SHA-256"), ": /v1/metadata/id, the broker's registry at URL: it needs a login, and Kafka's was not sent because it has no TLS"},
		{"ours", append(saslProperties("SASL_PLAINTEXT", "SCRAM-SHA-256"), inherit), "ann:secret /v1/metadata/id, ann:secret /subjects, <nil>"},
		{"ours", []string{"basic.auth.user.info=for:another"}, ": /v1/metadata/id, the broker's registry at URL: it needs a login; log in"},
		{"theirs", saslProperties("SASL_PLAINTEXT", "PLAIN"), "ann:secret /v1/metadata/id, the broker's registry at URL: the address leads to a server that is not of cluster ours"},
	} {
		var got strings.Builder
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			name, password, given := r.BasicAuth()
			fmt.Fprintf(&got, "%s:%s %s, ", name, password, r.URL.Path)
			switch {
			case !given:
				w.WriteHeader(http.StatusUnauthorized)
			case r.URL.Path == "/subjects":
				fmt.Fprint(w, "[]")
			default:
				fmt.Fprintf(w, `{"scope":{"clusters":{"kafka-cluster":%q}}}`, c.cluster)
			}
		}))
		u, err := url.Parse(server.URL)
		testutil.Must(t, err)
		s := sessionWith(t, u.Hostname(), c.properties...)
		client, err := s.builtInClient(s.registryConnection(), builtInAddresses{clusterID: "ours", urls: []*url.URL{u}})
		testutil.Must(t, err)
		_, err = (&SchemaSession{s, client}).SubjectNames(t.Context())
		server.Close()
		if text := strings.ReplaceAll(fmt.Sprint(&got, err), server.URL, "URL"); !strings.HasPrefix(strings.ReplaceAll(text, ",  ", ", "), c.want) {
			t.Errorf("%v: %s", c.properties, text)
		}
	}
}
