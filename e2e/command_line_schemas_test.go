//go:build e2e

package e2e

import (
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/memregistry"
)

// orderWith returns an Avro schema with more fields.
func orderWith(fields ...string) string {
	return `{"type":"record","name":"Order","fields":[{"name":"id","type":"long"}` + strings.Join(append([]string{""}, fields...), ",") + `]}`
}

func TestCommandLineWithTheBuiltInRegistry(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	url := "http://" + freeAddress(t)
	b := startBrokerWithoutDisk(t, "schema.registry.listeners="+url)
	c, dir := commandLine{t, []string{"--bootstrap", b.Address}}, t.TempDir()
	file := func(name, content string) string {
		must(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600))
		return filepath.Join(dir, name)
	}
	const required, optional = `{"name":"note","type":"string"}`, `{"name":"note","type":"string","default":""}`

	c.prints("schemas list -o json", "[]\n")
	const first = "subject orders-value has the schema as version 1, with id 1\n"
	c.prints("schemas register orders-value "+file("order.avsc", orderWith()), first)
	c.prints("schemas register orders-value "+file("saved.avsc", "\ufeff"+c.ok("", "schemas show orders-value")), first)
	c.fails(orderWith(required), "schemas register orders-value - --type avro", "READER_FIELD_MISSING_DEFAULT_VALUE")
	mustContain(t, c.ok(orderWith(optional), "schemas register orders-value - --type avro --normalize -o json"), `"version": 2`)
	c.ok("", "schemas register shared/money "+file("money.proto", "syntax = \"proto3\";\r\nmessage Money { int32 cents = 1; }\r\n"))
	c.ok("", "schemas register bills-value --reference money.proto=shared/money "+
		file("bill.proto", `syntax = "proto3"; import "money.proto"; message Bill { Money total = 1; }`))
	c.prints("schemas list", "SUBJECT\nbills-value\norders-value\nshared/money\n")
	c.shows("schemas list orders-value bills-value", "bills-value 1 4 PROTOBUF shared/money:1 orders-value 1 1 AVRO - orders-value 2 2")
	c.prints("schemas show --id 3", "syntax = \"proto3\";\nmessage Money { int32 cents = 1; }\n")
	c.shows("schemas show orders-value --version 1 -o json", `"version": 1, "id": 1, "schemaType": "AVRO"`)
	c.fails("", "schemas show absent", "see kaas schemas list")

	c.ok("", "topics create orders bills -p 1")
	c.ok(`{"id":7}`, "produce orders --value-schema orders-value:1")
	c.ok(`{"total":{"cents":5}}`, "produce bills --value-schema bills-value")
	const consume = "consume orders --from-beginning --exit"
	c.prints(consume, `{"id":7}`+"\n")
	c.prints("consume bills --from-beginning --exit --filter value.total.cents==5", `{"total":{"cents":5}}`+"\n")
	c.prints(consume+" -X schema.registry.url=", "\x00\x00\x00\x00\x01\x0e\n")
	other := httptest.NewServer(memregistry.StaticHandler("", memregistry.StaticSchema{Text: `"int"`}))
	defer other.Close()
	c.prints(consume+" -X schema.registry.url="+other.URL, "7\n")

	manifest := "{apiVersion: kaas.io/v1alpha1, kind: KafkaSchema, metadata: {name: orders-value}, spec: {schema: '%s'}}"
	withoutBroker := commandLine{t, []string{"--bootstrap", freeAddress(t)}}
	file("order.yaml", fmt.Sprintf(manifest, orderWith(`{"name":"note","type":"int"}`)))
	mustContain(t, c.fails("", "schemas check "+dir, "failed"), "order.yaml:1: error: subject orders-value: ", "version 2")
	file("order.yaml", fmt.Sprintf(manifest, orderWith(required)))
	withoutBroker.shows("schemas check "+dir+" -X schema.registry.url="+url, "new versions: 1, errors: 0")
	withoutBroker.fails("", "schemas check "+dir, "connection refused")
	withoutBroker.fails("", "schemas check "+dir+" -X schema.registry.url=http://"+freeAddress(t), "nothing was checked")
	withoutBroker.shows("schemas check "+dir+" --allow-empty --against "+t.TempDir(), "new versions: 1, errors: 0")

	if out, err := c.typed("n\n", "schemas delete orders-value"); err == nil || !strings.Contains(out, "Delete all versions of subject orders-value on "+url) {
		t.Errorf("%v: %s", err, out)
	}
	c.fails("", "schemas delete shared/money", "42206")
	c.fails("", "schemas delete orders-value --version 0", "at least 1")
	c.fails("", "schemas show --id 99999999999", "at most 2147483647")
	c.fails("", "schemas delete orders-value --permanent", "without --permanent first")
	c.prints("schemas delete orders-value --version 2", "version 2 of subject orders-value deleted\n")
	c.shows("schemas list orders-value --deleted", "1 1 AVRO - false orders-value 2 2 AVRO - true")
	mustContain(t, c.fails("", "schemas delete absent orders-value", "subject absent"), "subject orders-value deleted")
	c.shows("schemas list --deleted", "bills-value false orders-value true")
	c.prints(consume, `{"id":7}`+"\n")
	c.prints("schemas delete orders-value --permanent", "subject orders-value deleted permanently\n")
	c.prints("schemas delete orders-value --if-exists", "subject orders-value does not exist\n")
	c.fails("", "schemas show --id 1", "40403")
}

func TestConsumeAsksForARegistryOnce(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("the metric is kaas's own")
	}
	b := harness.StartBroker(t, harness.Options{HTTP: true})
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	const framed = "\x00\x00\x00\x00\x01\x0e\n"
	for topic, lines := range map[string]string{"plain": "a\nb\n", "framed": framed + framed} {
		c.ok("", "topics create -p 1 "+topic)
		c.ok(lines, "produce --input binary-lines "+topic)
		const requests = `kaas_requests_total{api="DescribeConfigs"}`
		before := b.Metric(requests)
		stdout, stderr, err := c.try("", "consume --from-beginning --exit "+topic)
		if asked := b.Metric(requests) - before; err != nil || stdout != lines || stderr != "" || asked != 1 {
			t.Errorf("%s: %v after %v requests: %q, %q", topic, err, asked, stdout, stderr)
		}
	}
	c.fails("", "schemas list", "start it with --schema-registry")
	c.fails("7", "produce plain --value-schema 1", "no registry is known")
}

func TestCommandLineLogsInToTheBuiltInRegistry(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	url := "https://" + freeAddress(t)
	s := startSecureBroker(t, "schema.registry.listeners="+url)
	trust := "ssl.truststore.type=PEM\nssl.truststore.location=" + s.ca.file
	with := func(listener string, properties ...string) commandLine {
		file := secretFile(t, []byte(strings.Join(append(properties, trust), "\n")))
		return commandLine{t, []string{"--bootstrap", s.listeners[listener], "--command-config", file}}
	}
	login := func(mechanism, user string) commandLine {
		return with("SASL_SSL", "security.protocol=SASL_SSL", "sasl.mechanism="+mechanism, "sasl.username="+user, "sasl.password="+user+"-secret")
	}
	admin, reader := login("PLAIN", "admin"), login("SCRAM-SHA-512", "scram512")
	admin.ok(orderWith(), "schemas register orders-value - --type avro")
	admin.ok(`"int"`, "schemas register hidden-value - --type avro")
	const both = "SUBJECT\nhidden-value\norders-value\n"
	with("MTLS", "security.protocol=SSL", "ssl.keystore.type=PEM", "ssl.keystore.location="+s.ca.issue(t, "admin", time.Hour)).prints("schemas list", both)
	with("SASL_SSL", "security.protocol=SASL_SSL", "sasl.mechanism=OAUTHBEARER",
		"sasl.oauthbearer.token.endpoint.url=file://"+secretFile(t, []byte(s.issuer.token(t, "admin", nil, nil)))).prints("schemas list", both)

	admin.ok("", "topics create orders -p 1")
	admin.ok("7", "produce orders --value-schema hidden-value")
	admin.ok(`{"id":7}`, "produce orders --value-schema orders-value")
	admin.ok("", "acls create --principal scram512 --operation read --topic orders")
	reader.shows("topics list", "orders")
	reader.fails("", "schemas list", "needs DescribeConfigs on the cluster")
	if _, stderr, err := reader.try("", "consume orders --from-beginning --exit"); err != nil || strings.Count(stderr, "needs DescribeConfigs") != 1 {
		t.Errorf("consume does not say once why it prints bytes: %v, %q", err, stderr)
	}
	reader.fails("", "schemas list -X schema.registry.url="+url, "set schema.registry.ssl.truststore.location")
	named := "schemas list -X schema.registry.url=" + url + " -X schema.registry.ssl.ca.location=" + s.ca.file
	reader.fails("", named, "status 401")
	reader.fails("", named, "SASL_INHERIT")
	reader.prints(named+" -X basic.auth.credentials.source=SASL_INHERIT", "SUBJECT\norders-value\n")
	admin.ok("", "acls create --principal scram512 --operation describe-configs --cluster")
	reader.shows("schemas list", "SUBJECT orders-value")
	reader.prints("consume orders --from-beginning --exit", "\x00\x00\x00\x00\x02\x0e\n"+`{"id":7}`+"\n")
	reader.fails("", "schemas delete orders-value", "have an ACL added")
}
