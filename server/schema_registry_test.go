package server

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

const (
	plainSchemas  = "schema.registry.listeners=http://127.0.0.1:0"
	secureSchemas = "schema.registry.listeners=https://127.0.0.1:0"
)

// schemaCaller is a client of a broker's schema registry.
type schemaCaller struct {
	t       *testing.T
	url     string
	headers http.Header
	tls     *tls.Config
}

func callerOf(t *testing.T, s *Server) schemaCaller {
	return schemaCaller{t: t, url: s.SchemaRegistryURL(), headers: http.Header{}}
}

func (c schemaCaller) with(header, value string) schemaCaller {
	c.headers = c.headers.Clone()
	c.headers.Set(header, value)
	return c
}

func (c schemaCaller) as(name, password string) schemaCaller {
	c.headers = c.headers.Clone()
	(&http.Request{Header: c.headers}).SetBasicAuth(name, password)
	return c
}

func (c schemaCaller) over(tls *tls.Config) schemaCaller {
	c.tls = tls
	return c
}

// send uses a new connection. It returns the response with its body read.
func (c schemaCaller) send(method, path, body string) (*http.Response, string, error) {
	request, err := http.NewRequestWithContext(c.t.Context(), method, c.url+path, strings.NewReader(body))
	testutil.Must(c.t, err)
	request.Header = c.headers.Clone()
	request.Header.Set("Content-Type", "application/vnd.schemaregistry.v1+json")
	client := http.Client{Transport: &http.Transport{TLSClientConfig: c.tls, DisableKeepAlives: true}, Timeout: patience}
	response, err := client.Do(request)
	if err != nil {
		return nil, "", err
	}
	text, err := io.ReadAll(response.Body)
	return response, string(text), errors.Join(err, response.Body.Close())
}

// expect requires the status 200, or an error with this error_code. It returns the body.
func (c schemaCaller) expect(code int, method, path, body string) string {
	c.t.Helper()
	response, text, err := c.send(method, path, body)
	testutil.Must(c.t, err)
	got := response.StatusCode
	if got != http.StatusOK {
		var refusal struct {
			Code int `json:"error_code"`
		}
		if err := json.Unmarshal([]byte(text), &refusal); err != nil || !strings.HasPrefix(fmt.Sprint(refusal.Code), fmt.Sprint(got)) {
			c.t.Fatalf("%s %s: the status %d has the body %q", method, path, got, text)
		}
		got = refusal.Code
	}
	if got != code {
		c.t.Errorf("%s %s with %v: %d, want %d: %s", method, path, c.headers, got, code, text)
	}
	if response.StatusCode == http.StatusUnauthorized && response.Header.Get("WWW-Authenticate") != basicChallenge {
		c.t.Errorf("%s %s does not ask for a password", method, path)
	}
	return text
}

func (c schemaCaller) register(code int, subject, schema string) string {
	c.t.Helper()
	return c.expect(code, "POST", "/subjects/"+subject+"/versions", fmt.Sprintf(`{"schema": %q}`, schema))
}

func (c schemaCaller) getsIn() {
	c.t.Helper()
	c.expect(200, "GET", "/schemas/types", "")
}

func (c schemaCaller) isTurnedAway() {
	c.t.Helper()
	c.expect(40101, "GET", "/schemas/types", "")
	c.expect(40101, "GET", "/schemas/ids/1", "")
	c.register(40101, "turned-away", `"string"`)
}

func TestSchemaFlagFollowsAListener(t *testing.T) {
	t.Parallel()
	for settings, want := range map[string]string{
		"listeners=PLAINTEXT://:9092":                                               "http://:8081",
		"listeners=PLAINTEXT://127.0.0.1:9092":                                      "http://127.0.0.1:8081",
		"listeners=PLAINTEXT://[::1]:9092":                                          "http://[::1]:8081",
		"listeners=SSL://localhost:9092":                                            "https://localhost:8081",
		"listeners=SASL_PLAINTEXT://127.0.0.1:9092":                                 "http://127.0.0.1:8081",
		"listeners=PLAINTEXT://127.0.0.1:9092,SASL_SSL://:9093":                     "https://:8081",
		"listeners=PLAINTEXT://:9092,SSL://127.0.0.1:9093 ssl.client.auth=required": "https://127.0.0.1:8081",
		"schema.registry.listeners=HTTP://127.0.0.2:1234":                           "http://127.0.0.2:1234",
	} {
		cfg := loadConfig(t, strings.Fields(settings)...)
		EnableSchemaRegistry(cfg)
		if !slices.Equal(cfg.RegistryListeners(), []string{want}) {
			t.Errorf("%s: the registry is at %v, want %s", settings, cfg.RegistryListeners(), want)
		}
	}
}

func TestClientsFindTheSchemaRegistry(t *testing.T) {
	t.Parallel()
	byFlag := loadConfig(t, "log.dirs="+t.TempDir())
	EnableEmbeddedSchemaRegistry(byFlag)
	for _, cfg := range []*config.Broker{byFlag, loadConfig(t, "log.dirs="+t.TempDir(), plainSchemas)} {
		c := &configured{t: t, Server: newServer(cfg)}
		testutil.Must(t, c.Start(t.Context()))
		c.client = c.newClient()
		t.Cleanup(c.end)
		described, err := kadm.NewClient(c.client).DescribeBrokerConfigs(t.Context(), 1)
		testutil.Must(t, err)
		keys := described[0].Configs
		key := keys[slices.IndexFunc(keys, func(k kadm.Config) bool { return k.Key == config.RegistryListenersKey })]
		if key.Source.String() != "STATIC_BROKER_CONFIG" {
			t.Errorf("the source is %v", key.Source)
		}
		caller := callerOf(t, c.Server)
		caller.url = key.MaybeValue()
		pageHas(t, caller.expect(200, "GET", "/v1/metadata/id", ""), c.store.ClusterID())
	}
}

func TestSchemaRegistryIsOffByDefault(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	if c.SchemaRegistryURL() != "" || c.schemas != nil || c.memory.Schemas != nil || c.images.Load().Topic("_schemas") != nil {
		t.Error("a part of the registry exists")
	}
	for series := range c.samples() {
		if strings.Contains(series, "schema") {
			t.Errorf("the metrics have %s", series)
		}
	}
}

func TestSchemaRegistryNeedsItsPort(t *testing.T) {
	t.Parallel()
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer taken.Close()
	address := "http://" + taken.Addr().String()
	_, err = tryStart(t, loadConfig(t, "log.dirs="+t.TempDir(), plainSchemas+","+address))
	pageHas(t, fmt.Sprint(err), address, "address already in use", config.RegistryListenersKey)
}

func TestSchemaMetrics(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), plainSchemas)
	caller := callerOf(t, c.Server)
	caller.register(200, "a", `"int"`)
	caller.register(200, "a", `"long"`)
	caller.expect(40403, "GET", "/schemas/ids/7", "")
	for series, want := range map[string]float64{
		`requests_total{status="2xx"}`: 2, `requests_total{status="4xx"}`: 1, `requests_total{status="5xx"}`: 0,
		"subjects": 1, "versions": 2, "skipped_records": 0, "writable": 1,
	} {
		c.awaitSample("kaas_schema_registry_"+series, want, want)
	}
	c.awaitSample(`kaas_memory_share_used_bytes{share="schemas"}`, 1, 1<<20)
	c.fill("validated", 0, map[string]*string{config.ValueValidationKey: new("true")})
	var text strings.Builder
	c.registry.Write(&text)
	for _, f := range obs.Families {
		if strings.HasPrefix(f.Help, "Schema registry:") {
			pageHas(t, text.String(), "\n"+f.Name)
		}
	}
}

func TestStoredSchemasAreCountedWithoutARequest(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	first := startIn(t, dir, plainSchemas)
	callerOf(t, first.Server).register(200, "a", `"int"`)
	first.end()
	startIn(t, dir, plainSchemas).awaitSample(`kaas_memory_share_used_bytes{share="schemas"}`, 1, 1<<20)
}

func TestOtherSitesCannotChangeSchemas(t *testing.T) {
	t.Parallel()
	caller := callerOf(t, startIn(t, t.TempDir(), plainSchemas).Server)
	caller.with("Sec-Fetch-Site", "cross-site").register(40301, "a", `"int"`)
	caller.with("Origin", "http://site.example").register(40301, "a", `"int"`)
	caller.expect(40401, "GET", "/subjects/a/versions", "")
}

func TestStopAnswersASchemaRequestInFlight(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), plainSchemas)
	address := strings.TrimPrefix(c.SchemaRegistryURL(), "http://")
	conn, err := net.Dial("tcp", address)
	testutil.Must(t, err)
	defer conn.Close()
	const body, goOn = `{"schema": "\"int\""}`, "HTTP/1.1 100 Continue\r\n\r\n"
	_, err = fmt.Fprintf(conn, "POST /subjects/a/versions HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"+
		"Expect: 100-continue\r\nContent-Length: %d\r\n\r\n", len(body))
	testutil.Must(t, err)
	_, err = io.ReadFull(conn, make([]byte, len(goOn))) // the handler has begun to read
	testutil.Must(t, err)

	stopped := make(chan error)
	go func() { stopped <- c.Shutdown(t.Context()) }()
	testutil.Await(t, "the port is closed", func() bool {
		other, err := net.Dial("tcp", address)
		if err == nil {
			testutil.Must(t, other.Close())
		}
		return err != nil
	})
	_, err = io.WriteString(conn, body)
	testutil.Must(t, err)
	response, err := io.ReadAll(conn)
	testutil.Must(t, errors.Join(err, <-stopped))
	pageHas(t, string(response), "200 OK", `"id":1`)
}
