package config

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// listenersOf renders each listener as NAME/PROTOCOL bound>advertised.
func listenersOf(b *Broker) string {
	var parts []string
	for _, l := range b.Listeners {
		parts = append(parts, fmt.Sprintf("%s/%s %s:%d>%s:%d", l.Name, l.Protocol, l.Host, l.Port, l.AdvertisedHost, l.AdvertisedPort))
	}
	return strings.Join(parts, ", ")
}

func TestListenersAsPeopleSetThem(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ name, file, env, want string }{
		{"Confluent, one listener", "", "KAFKA_ZOOKEEPER_CONNECT=zk:2181 KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:29092 KAFKA_CONFLUENT_LICENSE_TOPIC_REPLICATION_FACTOR=1",
			"PLAINTEXT/PLAINTEXT :29092>localhost:29092"},
		{"Confluent, two listeners", "", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=PLAINTEXT:PLAINTEXT,PLAINTEXT_HOST:PLAINTEXT KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://broker:29092,PLAINTEXT_HOST://localhost:9092",
			"PLAINTEXT/PLAINTEXT :29092>broker:29092, PLAINTEXT_HOST/PLAINTEXT :9092>localhost:9092"},
		{"Bitnami behind a port mapping", "", "KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", "PLAINTEXT/PLAINTEXT :9092>localhost:19092"},
		{"Bitnami without the prefix", "", "ALLOW_PLAINTEXT_LISTENER=yes KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://localhost:19092", "PLAINTEXT/PLAINTEXT :9092>localhost:19092"},
		{"Bitnami, KRaft", "", "KAFKA_ENABLE_KRAFT=yes KAFKA_CFG_NODE_ID=0 KAFKA_CFG_PROCESS_ROLES=controller,broker KAFKA_CFG_CONTROLLER_LISTENER_NAMES=CTRL " +
			"KAFKA_CFG_LISTENERS=PLAINTEXT://:9092,CTRL://:9093,EXTERNAL://:9094 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://:9092,EXTERNAL://localhost:9094 " +
			"KAFKA_CFG_LISTENER_SECURITY_PROTOCOL_MAP=CTRL:SASL_PLAINTEXT,EXTERNAL:PLAINTEXT,PLAINTEXT:PLAINTEXT KAFKA_CFG_SASL_ENABLED_MECHANISMS=PLAIN KAFKA_CONTROLLER_PASSWORD=x",
			"PLAINTEXT/PLAINTEXT :9092>:9092, EXTERNAL/PLAINTEXT :9094>localhost:9094"},
		{"a short wildcard address", "", "KAFKA_LISTENERS=PLAINTEXT://0000:9092", "PLAINTEXT/PLAINTEXT 0.0.0.0:9092>:0"},
		{"both prefixes", "", "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://a:1 KAFKA_CFG_ADVERTISED_LISTENERS=PLAINTEXT://b:2", "PLAINTEXT/PLAINTEXT :9092>a:1"},
		{"wurstmeister", "", "KAFKA_ADVERTISED_HOST_NAME=192.168.99.100 KAFKA_BROKER_ID=-1", "PLAINTEXT/PLAINTEXT :9092>192.168.99.100:9092"},
		{"wurstmeister with ports", "", "KAFKA_PORT=9094 KAFKA_ADVERTISED_HOST_NAME=kafka KAFKA_ADVERTISED_PORT=32000", "PLAINTEXT/PLAINTEXT :9094>kafka:32000"},
		{"Kubernetes Services", "", "KUBERNETES_SERVICE_HOST=10.0.0.4 KAFKA_PORT=tcp://10.0.0.1:9094 KAFKA_ACL_UI_SERVICE_HOST=10.0.0.2 KAFKA_RETENTION_JOB_PORT=tcp://10.0.0.3:80", "PLAINTEXT/PLAINTEXT :9092>:0"},
		{"a file behind a proxy", "advertised.listeners=PLAINTEXT://proxy:443", "", "PLAINTEXT/PLAINTEXT :9092>proxy:443"},
		{"a file with another name", "advertised.listeners=SASL_PLAINTEXT://a:9093", "", "SASL_PLAINTEXT/SASL_PLAINTEXT :9093>a:9093"},
		{"an empty advertised host", "listeners=PLAINTEXT://:9092\nadvertised.listeners=PLAINTEXT://:19092", "", "PLAINTEXT/PLAINTEXT :9092>:19092"},
		{"host.name and port", "host.name=10.1.1.1\nport=6667", "", "PLAINTEXT/PLAINTEXT 10.1.1.1:6667>10.1.1.1:6667"},
		{"host.name for all addresses", "host.name=0.0.0.0", "", "PLAINTEXT/PLAINTEXT 0.0.0.0:9092>:9092"},
		{"host.name of IPv6", "host.name=::1", "", "PLAINTEXT/PLAINTEXT ::1:9092>::1:9092"},
		{"advertised.port alone", "advertised.port=19092", "", "PLAINTEXT/PLAINTEXT :9092>:19092"},
		{"advertised.host.name beside listeners", "listeners=PLAINTEXT://:9095\nadvertised.host.name=a", "", "PLAINTEXT/PLAINTEXT :9095>a:9095"},
		{"current keys win", "listeners=PLAINTEXT://:1\nadvertised.listeners=PLAINTEXT://a:2\nport=x\nhost.name=b\nadvertised.host.name=<your ip>\nadvertised.port=4", "", "PLAINTEXT/PLAINTEXT :1>a:2"},
		{"mechanisms of one listener", "listeners=APPS-9093://:9093\nlistener.security.protocol.map=APPS-9093:SASL_PLAINTEXT\nsasl.enabled.mechanisms=\nlistener.name.apps-9093.sasl.enabled.mechanisms=SCRAM-SHA-512", "",
			"APPS-9093/SASL_PLAINTEXT :9093>:0"},
	} {
		b, warnings, err := load(t, c.file, strings.Fields(c.env))
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if got := listenersOf(b); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
		if b.Authenticates() && !reflect.DeepEqual(b.SaslEnabledMechanisms, []string{"SCRAM-SHA-512"}) {
			t.Errorf("%s: mechanisms %q", c.name, b.SaslEnabledMechanisms)
		}
		for _, w := range warnings {
			if strings.Contains(w.Message, "unknown") {
				t.Errorf("%s: %s", c.name, w.Message)
			}
		}
	}
}

func TestBitnamiVariablesAndLegacyKeysAreInForce(t *testing.T) {
	t.Parallel()
	b := mustLoad(t, "log.retention.hours=1\nlog.message.timestamp.difference.max.ms=5000\nlog.message.timestamp.after.max.ms=7",
		"KAFKA_CFG_LOG_RETENTION_HOURS=8760", "KAFKA_CFG_AUTHORIZER_CLASS_NAME=kafka.security.auth.SimpleAclAuthorizer", "KAFKA_MAX_MESSAGE_BYTES=2000000")
	if b.TopicDefaults.RetentionMs != 8760*3_600_000 || !b.EnforcesACLs() || b.TopicDefaults.MaxMessageBytes != 2_000_000 {
		t.Errorf("%+v", b)
	}
	if before, after := b.inForce("log.message.timestamp.before.max.ms"), b.inForce("log.message.timestamp.after.max.ms"); before != "5000" || after != "7" {
		t.Errorf("timestamps may be %s ms early and %s ms late", before, after)
	}
}

func TestClusterIDOfBitnamiNamesOnlyANewDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	env := []string{"KAFKA_KRAFT_CLUSTER_ID=abcdefghijklmnopqrstuv", "KAFKA_CFG_LOG_DIRS=" + dir}
	if id := mustLoad(t, "", env...).ClusterID; id != "abcdefghijklmnopqrstuv" {
		t.Errorf("new directory: %q", id)
	}
	if err := os.WriteFile(filepath.Join(dir, "meta.properties"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if id := mustLoad(t, "", env...).ClusterID; id != "" {
		t.Errorf("existing directory: %q", id)
	}
}

func TestCreateTopicsVariable(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ list, separator, want string }{
		{"a:1:1,b:3:2:compact", "", "[{a 1 map[]} {b 3 map[cleanup.policy:compact]}]"},
		{`"a:1:1, b:2:1,"`, "", "[{a 1 map[]} {b 2 map[]}]"},
		{"a:1:1:compact,delete,b,c:2", "", "[{a 1 map[cleanup.policy:compact,delete]} {b -1 map[]} {c 2 map[]}]"},
		{"a:1:1:compact,delete;b:2:1", ";", "[{a 1 map[cleanup.policy:compact,delete]} {b 2 map[]}]"},
		{"a:1:1\nn:2:1\n", `$'\n'`, "[{a 1 map[]} {n 2 map[]}]"},
		{"true", "", "[]"},
	} {
		b := mustLoad(t, "", "KAFKA_CREATE_TOPICS="+c.list, "KAFKA_CREATE_TOPICS_SEPARATOR="+c.separator)
		if got := fmt.Sprint(b.InitialTopics); got != c.want {
			t.Errorf("%q: %s, want %s", c.list, got, c.want)
		}
	}
}

func TestBadImageVariablesAreNamed(t *testing.T) {
	t.Parallel()
	const sasl = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092 "
	for env, want := range map[string]string{
		"KAFKA_CREATE_TOPICS=a:": `"a:"`,
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_PLAINTEXT,A:PLAINTEXT":    "A has both",
		"KAFKA_CREATE_TOPICS=a:0:1":                                            "KAFKA_CREATE_TOPICS",
		"KAFKA_CREATE_TOPICS=a:1:one":                                          `"a:1:one"`,
		"KAFKA_CREATE_TOPICS=:1:1":                                             "name:partitions:replicas",
		"KAFKA_CREATE_TOPICS=a:1:1:compacted":                                  ":compact",
		"KAFKA_CREATE_TOPICS=a:1:1:compact:more":                               "KAFKA_CREATE_TOPICS",
		"KAFKA_CFG_NUM_PARTITIONS=many":                                        "KAFKA_CFG_NUM_PARTITIONS",
		"KAFKA_PORT=70000":                                                     "KAFKA_PORT",
		"ALLOW_PLAINTEXT_LISTENER=no":                                          "ALLOW_PLAINTEXT_LISTENER",
		sasl + "KAFKA_CFG_SASL_ENABLED_MECHANISMS=OAUTHBEARER":                 "no unsecured JWTs",
		"KAFKA_ADVERTISED_LISTENERS=OTHER://a:9093":                            "derived from advertised.listeners",
		"KAFKA_ADVERTISED_HOST_NAME=$DOCKER_HOST":                              "advertised.host.name",
		"KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://_{HOSTNAME_COMMAND}:9092":      "NAME://host:port",
		sasl + "KAFKA_CFG_SASL_ENABLED_MECHANISMS=GSSAPI":                      "not built",
		sasl + "KAFKA_CLIENT_USERS=a,b KAFKA_CLIENT_PASSWORDS=hunter2":         "one password for each user",
		sasl + "KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS_FILE=/nonexistent": "KAFKA_CLIENT_PASSWORDS_FILE",
	} {
		if _, _, err := load(t, "", strings.Fields(env)); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v; want %q", env, err, want)
		}
	}
}

func TestClientUsersNeedAListenerThatAuthenticates(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(file, []byte("one;two\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	env := []string{"KAFKA_CLIENT_USERS=a,b", "KAFKA_CLIENT_PASSWORDS_FILE=" + file}
	if got := fmt.Sprint(mustLoad(t, "listeners=SASL_PLAINTEXT://:1", env...).InitialUsers); got != "[{a one} {b two}]" {
		t.Errorf("users %s", got)
	}
	b, warnings, err := load(t, "", env)
	if err != nil || len(b.InitialUsers) != 0 || len(warnings) != 1 || !strings.Contains(warnings[0].Message, "nobody has to log in") {
		t.Errorf("without a SASL listener: %v, %v", warnings, err)
	}
}

func TestMechanismsOfBitnami(t *testing.T) {
	t.Parallel()
	const sasl, all = "KAFKA_CFG_LISTENERS=SASL_PLAINTEXT://:9092", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512"
	for _, c := range []struct{ file, env, want string }{
		{"", sasl, all},
		{"", sasl + " KAFKA_CFG_SASL_ENABLED_MECHANISMS=", all},
		{"", "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092 KAFKA_CLIENT_USERS=a KAFKA_CLIENT_PASSWORDS=b", all},
		{"", sasl + " KAFKA_CFG_SASL_ENABLED_MECHANISMS=SCRAM-SHA-256", "SCRAM-SHA-256"},
		{"sasl.enabled.mechanisms=SCRAM-SHA-256", sasl, "SCRAM-SHA-256"},
		{"listener.name.sasl_plaintext.sasl.enabled.mechanisms=SCRAM-SHA-256", sasl, "SCRAM-SHA-256"},
		{"", "KAFKA_LISTENERS=SASL_PLAINTEXT://:9092", "SCRAM-SHA-512"},
		{"", "KAFKA_CFG_LISTENERS=PLAINTEXT://:9092", "SCRAM-SHA-512"},
	} {
		if got := strings.Join(mustLoad(t, c.file, strings.Fields(c.env)...).SaslEnabledMechanisms, ","); got != c.want {
			t.Errorf("%q %s: %s, want %s", c.file, c.env, got, c.want)
		}
	}
}
