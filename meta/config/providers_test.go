package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const providers = `config.providers=env,file,dir
config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider
config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider
`

// secretsDir has ok/app.properties, ok/rack, ok-not/rack and ok/link, which points to the last.
func secretsDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"ok/app.properties": "hours=1\r\nhours=8760\r\npassword=hunter2\r\n", "ok/rack": "r1\n", "ok-not/rack": "hunter2"} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Symlink("../ok-not/rack", filepath.Join(dir, "ok/link")); err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestProvidersReplaceReferences(t *testing.T) {
	t.Parallel()
	text := strings.ReplaceAll(providers+`config.providers.env.param.allowlist.pattern=POD_.*
config.providers.file.param.allowed.paths=DIR/ok/app.properties
config.providers.dir.param.allowed.paths=DIR/ok-not, DIR/ok/
advertised.listeners=PLAINTEXT://${env:POD_IP}:${env:POD_PORT}
log.retention.hours=${file:DIR/ok/app.properties:hours}
profiling.pyroscope.basic.auth.password=${file:DIR/ok/app.properties:password}${plain}
broker.rack=${dir:DIR/ok:rack}
admin.argocd.application=${env:POD_NESTED}
`, "DIR", secretsDir(t))
	b, warnings, err := load(t, text, []string{"POD_IP=10.0.0.7", "POD_PORT=31000", "POD_NESTED=${env:POD_IP}", "POD_N=4", "KAFKA_NUM_PARTITIONS=${env:POD_N}"})
	if err != nil || len(warnings) != 0 {
		t.Fatal(err, warnings)
	}
	l := b.Listeners[0]
	got := fmt.Sprintln(l.AdvertisedHost, l.AdvertisedPort, b.TopicDefaults.RetentionMs, b.ProfilingPyroscopeBasicAuthPassword, b.BrokerRack, b.AdminArgoCDApplication, b.NumPartitions)
	if want := "10.0.0.7 31000 31536000000 hunter2${plain} r1 ${env:POD_IP} 4\n"; got != want {
		t.Errorf("got %swant %s", got, want)
	}
	for _, e := range b.Describe() {
		if strings.Contains(e.Value, "hunter2") {
			t.Errorf("%s shows the password", e.Key.Name)
		}
	}
}

func TestUnresolvedReferenceIsAnErrorWithoutTheSecret(t *testing.T) {
	t.Parallel()
	dir := secretsDir(t)
	const (
		onlyOK  = "config.providers.dir.param.allowed.paths=DIR/ok\nconfig.providers.file.param.allowed.paths=DIR/ok\n"
		badRack = "broker.rack="
	)
	for text, want := range map[string]string{
		badRack + "${env:MISSING}":                        "not set",
		badRack + "${env:ZONE:-a}":                        "without a path or a default",
		badRack + "${vault:a:b}":                          "not in config.providers",
		"log.dirs=${DATA}/kafka":                          "was not expanded",
		"listeners=${env:MISSING}":                        "not set",
		"port=${env:MISSING}":                             "not set",
		badRack + "${file:DIR/none:a}":                    "no such file",
		badRack + "${file:DIR/ok/app.properties:rack}":    "does not have this key",
		badRack + "${file:rack}":                          "${provider:path:key}",
		badRack + "${dir:DIR/ok:../ok-not/rack}":          "name of a file",
		badRack + "${dir:DIR:ok}":                         "not a regular file",
		onlyOK + badRack + "${dir:DIR/ok-not:rack}":       "outside allowed.paths",
		onlyOK + badRack + "${dir:DIR/ok:link}":           "outside allowed.paths",
		onlyOK + badRack + "${file:DIR/ok/link:hunter}":   "outside allowed.paths",
		onlyOK + badRack + "${dir:DIR/ok/../ok-not:rack}": "outside allowed.paths",

		"config.providers.env.param.allowlist.pattern=SEC\n" + badRack + "${env:SECRET}": "allowlist.pattern",
		"config.providers.env.param.allowlist.patern=SEC\n" + badRack + "${env:SECRET}":  "allowlist.patern",
		"config.providers.env.class=com.example.Vault\n" + badRack + "${env:SECRET}":     "Java plug-ins",
		"profiling.pyroscope.basic.auth.password=${hunter2:x}":                           "not in config.providers",

		// Resolved, but not a value of the key.
		"num.partitions=${env:SECRET}":       "${env:SECRET}",
		"advertised.listeners=${env:SECRET}": "${env:SECRET}",
		"log.dir=${env:SECRET},,":            "${env:SECRET}",
		"port=${env:SECRET}":                 "${env:SECRET}",
		"node.id=1\nbroker.id=${env:SECRET}": "${env:SECRET}",
	} {
		_, _, err := load(t, providers+strings.ReplaceAll(text, "DIR", dir), []string{"SECRET=hunter2"})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(strings.ToLower(err.Error()), "hunter2") {
			t.Errorf("%q: %v; want %q", text, err, want)
		}
	}
}

func TestUnresolvedReferenceInAKeyWithoutEffectIsHarmless(t *testing.T) {
	t.Parallel()
	mustLoad(t, providers+"ssl.keystore.password=${file:/nonexistent:password}\nnum.io.threads=${env:MISSING}\nsasl.jaas.config=${vault:a}")
}
