package server

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
)

// Every password of these tests contains marker.
const (
	marker      = "m4rker"
	appsJAASKey = "listener.name.sasl_plaintext.plain.sasl.jaas.config"
)

func jaasWith(password string) string {
	return `org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="` + password + `";`
}

type markerLog struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *markerLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func serverWithPasswords(t *testing.T, dir string, log *markerLog, overrides ...string) *Server {
	t.Helper()
	cfg, _, err := config.LoadBroker(nil, nil, append([]string{"log.dirs=" + dir, "http.address=", "audit.log.enable=true",
		"listeners=PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0", "connection.failed.authentication.delay.ms=0",
		"sasl.enabled.mechanisms=PLAIN", appsJAASKey + "=" + jaasWith(marker+"-static"),
		"alter.config.policy=!effective.exists(key, effective[key].contains('" + marker[:4] + "'))"}, overrides...))
	testutil.Must(t, err)
	return New(Options{Config: cfg, LogLevel: new(slog.LevelVar), Logger: slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))})
}

func startWithPasswords(t *testing.T, dir string, log *markerLog, overrides ...string) *configured {
	t.Helper()
	c := &configured{Server: serverWithPasswords(t, dir, log, overrides...), t: t}
	testutil.Must(t, c.Start(t.Context()))
	var err error
	c.client, err = kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()))
	testutil.Must(t, err)
	t.Cleanup(c.end)
	return c
}

func (c *configured) aliceLogsIn(password string) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("SASL_PLAINTEXT").String()), kgo.SASL(plain.Auth{User: "alice", Pass: password}.AsMechanism()))
	testutil.Must(c.t, err)
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), 20*time.Second)
	defer cancel()
	return client.Ping(ctx)
}

func (c *configured) onlyPasswordIs(valid, former string) {
	c.t.Helper()
	if err := c.aliceLogsIn(marker + valid); err != nil {
		c.t.Errorf("password %s: %v", valid, err)
	}
	if err := c.aliceLogsIn(marker + former); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		c.t.Errorf("password %s: %v", former, err)
	}
}

// setOnBroker sets keys and values in one request, and checks the error code.
func (c *configured) setOnBroker(code int16, keysAndValues ...string) {
	c.t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}
	for pair := range slices.Chunk(keysAndValues, 2) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.Resources = append(request.Resources, resource)
	result := ask[*kmsg.IncrementalAlterConfigsResponse](c, request).Resources[0]
	var message string
	if result.ErrorMessage != nil {
		message = *result.ErrorMessage
	}
	if result.ErrorCode != code || strings.Contains(message, marker) {
		c.t.Fatalf("%s: error code %d, want %d: %s", keysAndValues[0], result.ErrorCode, code, message)
	}
}

func TestPasswordsChangeAtRunTimeAndStaySecret(t *testing.T) {
	t.Parallel()
	dir, log := t.TempDir(), &markerLog{}
	c := startWithPasswords(t, dir, log)
	c.setOnBroker(0, appsJAASKey, jaasWith(marker+"-first"))
	c.onlyPasswordIs("-first", "-static")
	c.setOnBroker(0, appsJAASKey, jaasWith(marker+"-second"))
	c.setOnBroker(kerr.InvalidRequest.Code, appsJAASKey, strings.TrimSuffix(jaasWith(marker+"-unclosed"), `";`))
	c.setOnBroker(kerr.InvalidRequest.Code, appsJAASKey, jaasWith("${env:"+marker+"}"))
	c.setOnBroker(kerr.InvalidConfig.Code, appsJAASKey+"s", jaasWith(marker+"-misspelt"))
	c.onlyPasswordIs("-second", "-first")
	if stored, err := c.security.secret.Read(t.Context()); err != nil || len(stored) != 1 {
		t.Errorf("the Secret has %d passwords, want the one in use: %v", len(stored), err)
	}

	request := kmsg.NewPtrDescribeConfigsRequest()
	request.IncludeSynonyms = true
	request.Resources = append(request.Resources, kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"})
	described := ask[*kmsg.DescribeConfigsResponse](c, request).AppendTo(nil)
	if !bytes.Contains(described, []byte(appsJAASKey)) {
		t.Error("DescribeConfigs lacks the key")
	}
	metrics := httptest.NewRecorder()
	c.registry.Write(metrics)
	c.end()

	c = startWithPasswords(t, dir, log)
	c.onlyPasswordIs("-second", "-static")
	c.end()
	texts := map[string][]byte{"DescribeConfigs": described, "the metrics": metrics.Body.Bytes(), "the log": log.text.Bytes()}
	var secretFile string
	testutil.Must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && strings.Contains(path, "kaas-broker-passwords") {
			secretFile = path
		} else if err == nil && !entry.IsDir() && strings.Contains(path, "resources") {
			texts[path], err = os.ReadFile(path)
		}
		return err
	}))
	for name, text := range texts {
		if bytes.Contains(text, []byte(marker)) {
			t.Errorf("a password is in %s", name)
		}
	}
	if info, err := os.Stat(secretFile); err != nil || info.Mode().Perm() != 0o600 || len(texts) < 5 {
		t.Fatalf("the Secret's file: %v, %v; %d texts were searched", info, err, len(texts))
	}

	// Without its Secret, the broker must not go back to the static password.
	testutil.Must(t, os.Remove(secretFile))
	s := serverWithPasswords(t, dir, log)
	if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "kaas-broker-passwords") {
		t.Errorf("start without the Secret: %v", errors.Join(err, s.Shutdown(t.Context())))
	}
}

func TestKafkaBrokerConfigRefersToPasswords(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startWithPasswords(t, dir, &markerLog{})
	resource := meta.NewKafkaBrokerConfig(&c.config.NodeID)
	resource.Spec.Config = map[string]any{appsJAASKey: jaasWith(marker + "-literal")}
	_, err := c.resources.Create(t.Context(), resource)
	testutil.Must(t, err)
	testutil.Eventually(t, func() error {
		object, err := c.resources.Get(t.Context(), meta.KindBrokerConfig, resource.Metadata.Name)
		testutil.Must(t, err)
		if status := fmt.Sprint(object.(*meta.KafkaBrokerConfig).Status); !strings.Contains(status, "a resource holds no password") || strings.Contains(status, marker) {
			return errors.New(status)
		}
		return nil
	})

	testutil.Must(t, c.security.secret.Change(t.Context(), map[string]string{"users": jaasWith(marker + "-own")}, nil))
	resource.Spec.Config[appsJAASKey] = config.PasswordReference("users")
	_, err = c.resources.Update(t.Context(), resource)
	testutil.Must(t, err)
	testutil.Eventually(t, func() error { return c.aliceLogsIn(marker + "-own") })

	if code := c.alter(kmsg.ConfigResourceTypeBroker, "1", appsJAASKey, ""); code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	c.onlyPasswordIs("-static", "-own")
	if stored, err := c.security.secret.Read(t.Context()); err != nil || stored["users"] == "" {
		t.Errorf("a password that the broker did not store was removed: %v", err)
	}
}

func selfSignedPEM(t *testing.T) (key, certificate string, trusting *tls.Config) {
	t.Helper()
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	testutil.Must(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), DNSNames: []string{"localhost"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, private.Public(), private)
	testutil.Must(t, err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(private)
	testutil.Must(t, err)
	certificatePEM, roots := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), x509.NewCertPool()
	roots.AppendCertsFromPEM(certificatePEM)
	return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})), string(certificatePEM), &tls.Config{RootCAs: roots, ServerName: "localhost"}
}

func TestCertificateChangesAtRunTime(t *testing.T) {
	t.Parallel()
	const prefix = "listener.name.ssl.ssl.keystore."
	oldKey, oldCertificate, _ := selfSignedPEM(t)
	key, certificate, trusting := selfSignedPEM(t)
	c := startWithPasswords(t, t.TempDir(), &markerLog{}, "listeners=PLAINTEXT://127.0.0.1:0,SSL://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"ssl.keystore.type=PEM", "ssl.keystore.key="+oldKey, "ssl.keystore.certificate.chain="+oldCertificate)
	c.setOnBroker(kerr.InvalidRequest.Code, prefix+"key", key) // it does not fit the certificate
	c.setOnBroker(0, prefix+"key", key, prefix+"certificate.chain", certificate)
	conn, err := tls.Dial("tcp", c.Addr("SSL").String(), trusting)
	testutil.Must(t, err)
	testutil.Must(t, conn.Close())
}

func TestCmdlineShowsNoSecret(t *testing.T) {
	t.Parallel()
	got := strings.Join(redactArguments([]string{"kaas", "broker", "--override", "ssl.key.password=" + marker, "--override=" + appsJAASKey + "=" + marker,
		"--override", "ssl.key.pasword=" + marker, "--override", "profiling.pyroscope.server.address=http://a:" + marker + "@b", "--override", "num.partitions=3"}), " ")
	if strings.Contains(got, marker) || !strings.Contains(got, "ssl.key.password=[hidden]") || !strings.HasSuffix(got, "num.partitions=3") {
		t.Error(got)
	}
}
