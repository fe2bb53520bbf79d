package clientconfig

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
)

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	testutil.Must(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func load(t *testing.T, text string) Config {
	t.Helper()
	c, err := Load(write(t, text))
	testutil.Must(t, err)
	return c
}

func firstMessage(t *testing.T, c Config) string {
	t.Helper()
	_, first, err := c.SASL.Authenticate(t.Context(), "")
	testutil.Must(t, err)
	return string(first)
}

func TestFilesOfProviders(t *testing.T) {
	t.Parallel()
	const plain = "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\n"
	const module = plain + "sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required"
	const login = module + " username='a' password='b';\n"
	provider := "config.providers=file\nconfig.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider\n"
	for text, want := range map[string]string{
		login + "client.dns.lookup=use_all_dns_ips\nsession.timeout.ms=45000\nacks=all\nschema.registry.url=https://x\nbasic.auth.user.info=${KEY}": "a b",
		login + "ssl.keymanager.algorithm=SunX509\nssl.trustmanager.algorithm=PKIX\nssl.protocol=TLS\nsasl.kerberos.service.name=kafka":             "a b",
		module + "/* test */ \\\r\n  username=a \\\r\n  password=\"b\"; // old":                                                                     "a b",
		module + ` username="$ConnectionString" password="Endpoint=sb://x/;Key=y=";`:                                                                "$ConnectionString Endpoint=sb://x/;Key=y=",
		provider + module + ` username="a" password="${file:` + write(t, "p=b") + `:p}";`:                                                           "a b",
		"security.protocol=sasl_ssl\nsasl.mechanisms=PLAIN\nsasl.username=a\nsasl.password=b\nssl.ca.location=probe":                                "a b",
		plain + "sasl.username=a\nsasl.password=b\nssl.endpoint.identification.algorithm=none":                                                      "a b",
	} {
		c := load(t, text)
		if got := strings.ReplaceAll(firstMessage(t, c)[1:], "\x00", " "); got != want || c.tls == nil || len(c.Warnings) > 0 {
			t.Errorf("%q: logs in as %q with the warnings %q", text, got, c.Warnings)
		}
	}
}

func TestDefaultsNeedNoProtocol(t *testing.T) {
	t.Parallel()
	if c := load(t, "ssl.trustmanager.algorithm=PKIX\nssl.enabled.protocols=TLSv1.2, TLSv1.3\nsasl.mechanism=GSSAPI"); c.tls != nil || len(c.Warnings) > 0 {
		t.Errorf("%+v", c)
	}
}

func TestJAASFile(t *testing.T) {
	t.Setenv("KAFKA_OPTS", "-Xmx1G -Djava.security.auth.login.config="+write(t, "KafkaServer { M required username=x; };\nKafkaClient {\n M required // mine\n username=a\n password=\"b\";\n};"))
	if got := firstMessage(t, load(t, "security.protocol=SASL_SSL\nsasl.mechanism=PLAIN")); got != "\x00a\x00b" {
		t.Errorf("got %q", got)
	}
}

func TestIssuerWithItsOwnAuthority(t *testing.T) {
	t.Parallel()
	issuer := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		id, secret, _ := r.BasicAuth()
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprintf(w, `{"access_token":"%s.%s.%s"}`, id, secret, r.FormValue("scope"))
	}))
	defer issuer.Close()
	ca := write(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: issuer.Certificate().Raw})))
	for _, text := range []string{
		"sasl.oauthbearer.token.endpoint.url=URL\nsasl.jaas.config=M required clientId=a clientSecret=b scope=c extension_k=v ssl.truststore.location='CA';",
		"sasl.login.callback.handler.class=io.strimzi.kafka.oauth.client.JaasClientOauthLoginCallbackHandler\nsasl.jaas.config=M required extension_k=v " +
			"oauth.token.endpoint.uri='URL' oauth.client.id=a oauth.client.secret=b oauth.scope=c oauth.ssl.truststore.location='CA';",
		"sasl.oauthbearer.token.endpoint.url=URL\nsasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\n" +
			"sasl.oauthbearer.scope=c\nsasl.oauthbearer.extensions=k=v\nhttps.ca.location=CA",
	} {
		c := load(t, "security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n"+strings.NewReplacer("URL", issuer.URL, "CA", ca).Replace(text))
		if got := firstMessage(t, c); !strings.Contains(got, "Bearer a.b.c\x01k=v") {
			t.Errorf("%q: got %q", text, got)
		}
	}
}

func TestSeeds(t *testing.T) {
	t.Parallel()
	for list, want := range map[string]string{
		"PLAINTEXT://a:1,\tAPPS://[::1]:2,": "[a:1 [::1]:2]", "sasl_ssl://a:1": "set security.protocol=SASL_SSL", "a:1/x": "host:port", ",": "host:port",
	} {
		if got := fmt.Sprint(Config{}.Seeds(list)); !strings.Contains(got, want) {
			t.Errorf("%q: got %s, want %s", list, got, want)
		}
	}
	if seeds, err := load(t, "security.protocol=SSL").Seeds("SSL://a:1"); err != nil || seeds[0] != "a:1" {
		t.Error(seeds, err)
	}
}

func TestNoKeyIsIgnoredSilently(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"isolation.levl=read_committed":                         "unknown keys are ignored: isolation.levl",
		"security.protocol=SSL\nproducer.security.protocol=SSL": "unknown keys are ignored: producer.security.protocol",
		"producer.security.protocol=SSL":                        "is not supported",
		"hunter2":                                               "a malformed name",
		"isolation.level=committed":                             "isolation.level must be",
		"auto.offset.reset=by_duration:P9999999D":               "auto.offset.reset must be",
		"acks=1\nenable.idempotence=true":                       "acks must be all",
		"acks=1\nrequest.required.acks=0":                       "same setting and differ",
		"security.protocol=SSL\nsasl.username=a":                "does not use sasl.username",
		"acks=0":                                                "can be lost",
		"transactional.id=a":                                    "transactional.id is ignored",
		"group.protocol=consumer":                               "classic protocol",
		"partitioner.class=com.example.P":                       "may go to other partitions",
		"interceptor.classes=com.example.I":                     "interceptor.classes is ignored",
		"value.deserializer=com.example.AvroDeserializer":       "value.deserializer is ignored",

		"security.protocol=SSL\nenable.ssl.certificate.verification=false": "must be true",
	} {
		c, err := Load(write(t, text))
		consumer, consumerErr := c.Consumer()
		producer, producerErr := c.Producer()
		if got := fmt.Sprint(err, c.Warnings, consumerErr, consumer.Warnings, producerErr, producer.Warnings); !strings.Contains(got, want) || strings.Contains(got, "hunter2") {
			t.Errorf("%q: got %s, want %q", text, got, want)
		}
	}
}

func TestKeysOfConsumersAndProducers(t *testing.T) {
	t.Parallel()
	c := load(t, "isolation.level=read_committed\ngroup.id=g\nenable.auto.commit=False\nauto.offset.reset=by_duration:P1DT1H30M\ngroup.instance.id=i\n"+
		"partition.assignment.strategy=org.apache.kafka.clients.consumer.RoundRobinAssignor, cooperative-sticky\n"+
		"key.deserializer=org.apache.kafka.common.serialization.StringDeserializer\nacks=1\ncompression.codec=zstd\nmax.request.size=1000\npartitioner=consistent_random")
	consumer, err := c.Consumer()
	testutil.Must(t, err)
	if !consumer.ReadCommitted || consumer.Group != "g" || !consumer.NoCommit || *consumer.Back != 25*time.Hour+30*time.Minute || len(consumer.GroupOptions) != 2 || len(consumer.Warnings) > 0 {
		t.Errorf("%+v", consumer)
	}
	producer, err := c.Producer()
	testutil.Must(t, err)
	client, err := kgo.NewClient(producer.Options...)
	testutil.Must(t, err)
	defer client.Close()
	partition := producer.Partitioner.ForTopic("t").Partition(&kgo.Record{Key: []byte("123456789")}, 1000)
	if producer.Compression != "zstd" || producer.MaxBytes != 1000 || client.OptValue(kgo.RequiredAcks) != kgo.LeaderAck() || partition != 0xcbf43926%1000 {
		t.Errorf("%+v, partition %d", producer, partition)
	}
}
