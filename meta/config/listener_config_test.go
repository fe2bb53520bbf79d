package config

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/text"
	"kaas/meta/jaas"
)

const (
	fourListeners = "listeners=OPEN://:1,IN://:2,IN_SSL://:3,APPS://:4\n" +
		"listener.security.protocol.map=OPEN:PLAINTEXT,IN:SSL,IN_SSL:SASL_SSL,APPS:SASL_PLAINTEXT\n"
	plainModule = securityPackage + "plain.PlainLoginModule required "
)

func expectValues(t *testing.T, c ListenerConfig, want map[string]string) {
	t.Helper()
	for key, value := range want {
		if got := c.Get(key); got != value {
			t.Errorf("%s, %s: %q, want %q", c, key, got, value)
		}
	}
}

func TestListenerOverrides(t *testing.T) {
	t.Parallel()
	b, warnings, err := load(t, fourListeners+"authorizer.class.name="+StandardAuthorizer+"\nssl.keystore.location=/all\nconnections.max.reauth.ms=1\n"+
		"listener.name.in_ssl.ssl.keystore.location=/file\nlistener.name.apps.connections.max.reauth.ms=2\nlistener.name.open.max.connections=7\n"+
		"http.tls.enable=true\nlistener.name.http.ssl.keystore.type=PEM\n"+
		"config.providers=env\nconfig.providers.env.class="+providerPackage+"EnvVarConfigProvider\nlistener.name.in.ssl.key.password=${env:KEY}\n", []string{
		"KEY=from a provider", "KAFKA_LISTENER_NAME_IN_SSL_SSL_KEYSTORE_LOCATION=/variable", "KAFKA_LISTENER_NAME_IN_SSL_KEYSTORE_TYPE=PKCS12",
		"KAFKA_LISTENER_NAME_APPS_SASL_ENABLED_MECHANISMS=PLAIN,SCRAM-SHA-256", "KAFKA_LISTENER_NAME_APPS_SCRAM___SHA___256_CONNECTIONS_MAX_REAUTH_MS=3",
		"KAFKA_LISTENER_NAME_APPS_PLAIN_SASL_JAAS_CONFIG=" + plainModule + `user_a="${b}";`,
	})
	if err != nil || len(warnings) > 0 {
		t.Fatal(warnings, err)
	}
	expectValues(t, b.ForListener("IN"), map[string]string{"ssl.keystore.location": "/all", "ssl.keystore.type": "PKCS12", "ssl.key.password": "from a provider"})
	expectValues(t, b.ForListener("IN_SSL"), map[string]string{"ssl.keystore.location": "/variable", "ssl.keystore.type": "JKS", "ssl.key.password": "",
		mechanismsKey: "SCRAM-SHA-512", "connections.max.reauth.ms": "1"})
	expectValues(t, b.ForListener("APPS").ForMechanism("PLAIN"), map[string]string{jaasKey: plainModule + `user_a="${b}";`, "connections.max.reauth.ms": "2"})
	expectValues(t, b.ForListener("APPS").ForMechanism("SCRAM-SHA-256"), map[string]string{jaasKey: "", "connections.max.reauth.ms": "3"})
	expectValues(t, b.ForListener(HTTPListener), map[string]string{"ssl.keystore.type": "PEM"})
	if open := b.ForListener("OPEN"); open.Int("max.connections") != 7 || !open.Overrides("max.connections") || b.ForListener("IN").Overrides("max.connections") {
		t.Error("max.connections of one listener")
	}
	described := fmt.Sprint(b.Describe())
	if strings.Contains(described, "from a provider") || strings.Contains(described, "user_a") || !strings.Contains(described, "listener.name.in.ssl.key.password") {
		t.Error("Describe must name a listener's password keys and hide their values")
	}
}

func TestClientAuthThatDoesNotApplyIsNamed(t *testing.T) {
	t.Parallel()
	_, warnings, err := load(t, fourListeners+"ssl.client.auth=required", nil)
	if err != nil || !strings.Contains(fmt.Sprint(warnings), "set listener.name.in_ssl.ssl.client.auth") {
		t.Error(warnings, err)
	}
}

func TestDynamicListenerKeys(t *testing.T) {
	t.Parallel()
	const password = "listener.name.in.ssl.keystore.password"
	b := mustLoad(t, fourListeners+password+"=static")
	for setting, want := range map[string]string{
		"ssl.keystore.location=/a":                               "listener prefix",
		password + "=hunter2":                                    "a resource holds no password",
		password + "=${secret:missing}":                          "kaas-broker-passwords does not have",
		"listener.name.in.ssl.client.auth=maybe":                 "one of none",
		"listener.name.in.ssl.principal.mapping.rules=":          "read when the broker starts",
		"listener.name.apps.oauthbearer." + jwksKey + "=file:/a": "read when the broker starts",
		"listener.name.open.ssl.client.auth=required":            "no listener uses it",
		"listener.name.other.max.connections=1":                  "no listener uses it",
		"listener.name.apps." + mechanismsKey + "=":              "at least one mechanism",
		mechanismsKey + "=OAUTHBEARER":                           "no unsecured JWTs",
		ipOverridesKey + "=10.0.0.1":                             "host:count",
	} {
		key, value, _ := strings.Cut(setting, "=")
		values := map[string]string{key: value}
		err := b.CheckDynamic(ForBroker, values)
		if err == nil {
			_, err = b.WithDynamic(values, nil)
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v; want %q", setting, err, want)
		}
	}
	values := map[string]string{password: PasswordReference("new"), ipOverridesKey: "[::1]:3, a:0"}
	if err := b.CheckDynamic(ForCluster, values); err == nil || !strings.Contains(err.Error(), "broker id must be specified") {
		t.Errorf("for all brokers: %v", err)
	}
	before := b.ForListener("IN")
	b.SetPasswords(map[string]string{"new": "dynamic"})
	if err := b.SetDynamic(nil, values); err != nil {
		t.Fatal(err)
	}
	expectValues(t, before, map[string]string{"ssl.keystore.password": "static"})
	expectValues(t, b.ForListener("IN"), map[string]string{"ssl.keystore.password": "dynamic"})
	if got := fmt.Sprint(b.CurrentConnectionOverrides()); got != "map[::1:3 a:0]" {
		t.Error(got)
	}
}

// loadWithFiles reads variables as if dir, which holds the files, were each image's directory.
func loadWithFiles(t *testing.T, files map[string]string, env ...string) (b *Broker, dir string, err error) {
	t.Helper()
	dir = t.TempDir()
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for i := range env {
		env[i] = strings.ReplaceAll(env[i], "$DIR", dir)
	}
	in, err := readInput(nil, env, []string{"authorizer.class.name=" + StandardAuthorizer})
	if err != nil {
		t.Fatal(err)
	}
	in.dirs = imageDirs{dir, []string{dir}}
	b, warnings, err := build(in)
	if len(warnings) > 0 {
		t.Error(warnings)
	}
	return b, dir, err
}

func TestKeyStoresOfTheImages(t *testing.T) {
	t.Parallel()
	files := map[string]string{"store": "one\n", "key": "two", "kafka.keystore.jks": "", "kafka.truststore.jks": "",
		"kafka.keystore.key": "KEY", "kafka.keystore.pem": "CHAIN", "kafka.truststore.pem": ""}
	for env, want := range map[string]string{
		"KAFKA_LISTENERS=SSL://:1 KAFKA_SSL_KEYSTORE_FILENAME=a.jks KAFKA_SSL_KEYSTORE_CREDENTIALS=store KAFKA_SSL_KEY_CREDENTIALS=key KAFKA_SSL_TRUSTSTORE_CREDENTIALS=absent": "keystore.location=$DIR/a.jks keystore.password=one key.password=two truststore.password= client.auth=none",
		"KAFKA_LISTENERS=SSL://:1 KAFKA_SSL_CLIENT_AUTH=required KAFKA_SSL_TRUSTSTORE_FILENAME=b.jks KAFKA_SSL_TRUSTSTORE_CREDENTIALS=store":                                    "truststore.location=$DIR/b.jks truststore.password=one client.auth=required",
		"KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_CERTIFICATE_PASSWORD_FILE=$DIR/key":                                                                                                 "keystore.location=$DIR/kafka.keystore.jks keystore.password=two truststore.location=$DIR/kafka.truststore.jks truststore.password=two client.auth=required",
		"KAFKA_CFG_LISTENERS=SSL://:1 KAFKA_TLS_TYPE=PEM KAFKA_TLS_CLIENT_AUTH=none KAFKA_TLS_SSL_CLIENT_AUTH=requested":                                                        "keystore.type=PEM keystore.key=KEY keystore.certificate.chain=CHAIN keystore.location= truststore.type=PEM client.auth=requested",
	} {
		b, dir, err := loadWithFiles(t, files, strings.Fields(env)...)
		if err != nil {
			t.Fatal(env, err)
		}
		for setting := range strings.FieldsSeq(want) {
			key, value, _ := strings.Cut(setting, "=")
			expectValues(t, b.ForListener("SSL"), map[string]string{"ssl." + key: strings.ReplaceAll(value, "$DIR", dir)})
		}
	}
	_, _, err := loadWithFiles(t, nil, "KAFKA_LISTENERS=SSL://:1", "KAFKA_SSL_KEY_CREDENTIALS=hunter2")
	if err == nil || !strings.Contains(err.Error(), "KAFKA_SSL_KEY_CREDENTIALS") || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("a password in place of a file name: %v", err)
	}
}

const jaasFile = `/* KafkaServer { Old required; }; */
KafkaServer {
  org.apache.kafka.common.security.scram.ScramLoginModule required; // it's not PLAIN
  ` + plainModule + `user_a="x;}//\"";
};
b.KafkaServer { ` + plainModule + `user_b="y"; };
Client { com.example.Module required; };`

func TestUsersOfAJAASFile(t *testing.T) {
	t.Parallel()
	env := []string{"KAFKA_LISTENERS=A://:1,B://:2,C://:3", "KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=A:SASL_PLAINTEXT,B:SASL_PLAINTEXT,C:SASL_PLAINTEXT",
		"KAFKA_SASL_ENABLED_MECHANISMS=PLAIN", "KAFKA_LISTENER_NAME_C_PLAIN_SASL_JAAS_CONFIG=" + plainModule + ";", "KAFKA_OPTS=-Xss1m -Djava.security.auth.login.config=$DIR/jaas"}
	b, _, err := loadWithFiles(t, map[string]string{"jaas": jaasFile}, slices.Clone(env)...)
	if err != nil {
		t.Fatal(err)
	}
	for listener, users := range map[string]string{"A": `user_a="x;}//\"";`, "B": `user_b="y";`, "C": ";"} {
		expectValues(t, b.ForListener(listener).ForMechanism("PLAIN"), map[string]string{jaasKey: plainModule + users})
	}
	b, _, err = loadWithFiles(t, map[string]string{"jaas": text.ByteOrderMark + "KafkaServer{" + plainModule + `user_a="x";};`}, slices.Clone(env)...)
	if err != nil {
		t.Fatal(err)
	}
	expectValues(t, b.ForListener("A").ForMechanism("PLAIN"), map[string]string{jaasKey: plainModule + `user_a="x";`})
	if _, _, err := loadWithFiles(t, map[string]string{"jaas": "KafkaServer { com.example.Ldap required; };"}, env...); err == nil || !strings.Contains(err.Error(), "Java plug-ins") {
		t.Errorf("a login module of another class: %v", err)
	}
}

func FuzzJAASFile(f *testing.F) {
	f.Add(jaasFile)
	f.Fuzz(func(t *testing.T, text string) {
		sections, _ := jaas.Sections(text) // those before an error are used too
		for name, entries := range sections {
			if name == "" || slices.ContainsFunc(entries, func(entry string) bool {
				return len(entry) < 2 || len(entry) > len(text) || !strings.HasSuffix(entry, ";")
			}) {
				t.Errorf("section %q: %q", name, entries)
			}
		}
	})
}

func TestErrorsNameNoPassword(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"ssl.key.password:hunter2", "hunter2", "listener.name.in.ssl.key.password=${hunter2:a}", "listener.name.apps.scram.sha.512.sasl.jaas.config=${hunter2}",
	} {
		_, _, err := LoadBroker(nil, nil, append(strings.Fields(fourListeners), setting))
		if err == nil || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: %v", setting, err)
		}
	}
}
