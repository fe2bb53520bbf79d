//go:build e2e

package e2e

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/e2e/process"
	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
)

// startApicurio returns the URL of an empty registry's Confluent-compatible API.
func startApicurio(t *testing.T) string {
	needJava(t)
	jar := strings.TrimSpace(run(t, nil, fromRoot(t, "e2e/registry/fetch")))
	address := freeAddress(t)
	host, port, err := net.SplitHostPort(address)
	must(t, err)
	p, err := process.Start(t.TempDir(), "java", "-XX:TieredStopAtLevel=1", "-Dquarkus.http.host="+host, "-Dquarkus.http.port="+port, "-jar", jar)
	must(t, err)
	t.Cleanup(p.Kill)
	url := "http://" + address + "/apis/ccompat/v6"
	eventually(t, readyTimeout, func() error {
		response, err := http.Get(url + "/subjects")
		if err != nil {
			return fmt.Errorf("%w\n%s", err, p.Said)
		}
		if must(t, response.Body.Close()); response.StatusCode != http.StatusOK {
			return fmt.Errorf("%s\n%s", response.Status, p.Said)
		}
		return nil
	})
	return url
}

func registerSchema(t *testing.T, url string, s memregistry.StaticSchema) {
	body, err := json.Marshal(map[string]any{"schema": s.Text, "schemaType": s.Type, "references": s.References})
	must(t, err)
	response, err := http.Post(url+"/subjects/"+s.Subject+"/versions", "application/vnd.schemaregistry.v1+json", bytes.NewReader(body))
	must(t, err)
	defer response.Body.Close()
	if said, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("subject %s: %s, %v: %s", s.Subject, response.Status, err, said)
	}
}

func TestCommandLineWithApicurio(t *testing.T) {
	testutil.Nightly(t, "downloads a schema registry")
	t.Parallel()
	url, b := startApicurio(t), startBrokerWithoutDisk(t)
	refers := func(name, subject string) []memregistry.StaticReference {
		return []memregistry.StaticReference{{Name: name, Subject: subject, Version: 1}}
	}
	const draft = `{"$schema":"http://json-schema.org/draft-07/schema#",` // Apicurio recognizes JSON Schema by it
	for _, s := range []memregistry.StaticSchema{
		{Subject: "place", Type: "AVRO", Text: `{"type":"record","name":"Place","namespace":"shop","fields":[{"name":"city","type":"string"}]}`},
		{Subject: "avro", Type: "AVRO", References: refers("shop.Place", "place"),
			Text: `{"type":"record","name":"Order","namespace":"shop","fields":[{"name":"id","type":"int"},{"name":"to","type":["null","Place"]}]}`},
		{Subject: "place.proto", Type: "PROTOBUF", Text: `syntax = "proto3"; package shop; message Place { string city = 1; }`},
		{Subject: "proto", Type: "PROTOBUF", References: refers("shop/place.proto", "place.proto"),
			Text: `syntax = "proto3"; package shop; import "shop/place.proto"; message Order { int32 id = 1; Place to = 2; }`},
		{Subject: "place.json", Type: "JSON", Text: draft + `"type":"object","properties":{"city":{"type":"string"}}}`},
		{Subject: "json", Type: "JSON", References: refers("place.json", "place.json"), Text: draft + `"type":"object","properties":{"to":{"$ref":"place.json"}}}`},
	} {
		registerSchema(t, url, s)
	}
	c := commandLine{t, []string{"--bootstrap", b.Address, "-X", "schema.registry.url=" + url}}
	c.ok("", "topics create orders -p 1")
	var records []string
	for i, name := range []string{"avro", "avro:1", "2", "proto", "proto:1", "json:latest"} {
		records = append(records, fmt.Sprintf(`{"id":%d,"to":{"city":"Oslo"}}`+"\n", i))
		c.ok(records[i], "produce orders --value-schema "+name)
		c.fails(`{"id":1,"to":{"city":7}}`, "produce orders --value-schema "+name, "line 1")
	}
	const all = "consume orders --from-beginning --exit"
	c.prints(all, strings.Join(records, ""))
	c.prints(all+` --filter value.to.city=="Oslo"&&value.id>1`, strings.Join(records[2:], ""))
	for _, name := range []string{"absent", "avro:9", "99"} {
		c.fails("{}", "produce orders --value-schema "+name, "the registry has no such schema")
	}
}

func TestSchemasCommandWithApicurio(t *testing.T) {
	testutil.Nightly(t, "downloads a schema registry")
	t.Parallel()
	c := commandLine{t, []string{"--bootstrap", freeAddress(t), "-X", "schema.registry.url=" + startApicurio(t)}}
	mustContain(t, c.ok(orderWith(), "schemas register orders-value - --type avro"), "as version 1")
	mustContain(t, c.ok(`{"type":"array","items":"Order"}`, "schemas register lists - --type avro --reference Order=orders-value"), "as version 1")
	c.prints("schemas list", "SUBJECT\nlists\norders-value\n")
	c.shows("schemas list lists", "AVRO orders-value:1")
	c.shows("schemas show orders-value", `"name": "Order"`)
	manifest := filepath.Join(t.TempDir(), "order.yaml")
	must(t, os.WriteFile(manifest, []byte("{apiVersion: kaas.io/v1alpha1, kind: KafkaSchema, metadata: {name: orders-value}, "+
		"spec: {compatibility: BACKWARD, schema: '"+orderWith(`{"name":"note","type":"string"}`)+"'}}"), 0o600))
	mustContain(t, c.fails("", "schemas check "+manifest, "validation failed"), "READER_FIELD_MISSING_DEFAULT_VALUE")
	c.prints("schemas delete lists", "subject lists deleted\n")
	c.fails("", "schemas show lists", "40401")
}
