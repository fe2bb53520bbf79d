//go:build e2e

package schemas

import (
	"encoding/binary"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

func schemaManifest(subject, file string) string {
	return fmt.Sprintf("---\napiVersion: kaas.io/v1alpha1\nkind: KafkaSchema\nmetadata: {name: %s}\n"+
		"spec: {subject: %s, schemaFile: %s}\n", strings.ToLower(subject), subject, file)
}

func applyFiles(t *testing.T, b *harness.Broker, files map[string]string) {
	dir := t.TempDir()
	for name, text := range files {
		testutil.Must(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	kaas(t, "apply", dir, "--bootstrap", b.Address, "-X", "schema.registry.url="+b.SchemaRegistryURL)
}

// confluentClients are those for Python and JavaScript.
func confluentClients(t *testing.T) []client {
	return slices.DeleteFunc(clients(t), func(c client) bool { return c.name != "python" && c.name != "js" })
}

func TestClientsResolveTheImportsOfAvroFiles(t *testing.T) {
	record := func(name, field, of string) string {
		return fmt.Sprintf(`{"type":"record","name":%q,"namespace":"shop","fields":[{"name":%q,"type":%q}]}`,
			name, field, of)
	}
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	applyFiles(t, b, map[string]string{
		"schemas.yaml": schemaManifest("nested-value", "nested.avsc") + schemaManifest("listed-value", "listed.avsc"),
		"nested.avsc":  record("Nested", "line", "Line"),
		"line.avsc":    record("Line", "price", "Money"),
		"money.avsc":   record("Money", "cents", "long"),
		"listed.avsc":  record("Listed", "line", "Item"),
		"list.avsc":    "[" + record("Amount", "cents", "long") + "," + record("Item", "price", "Amount") + "]",
	})
	j := newJob(t, b.SchemaRegistryURL)
	for _, topic := range []string{"nested", "listed"} {
		latest, err := newFranz(t, j.URL).SchemaByVersion(t.Context(), topic+"-value", -1)
		testutil.Must(t, err)
		value := binary.AppendVarint(binary.BigEndian.AppendUint32([]byte{0}, uint32(latest.ID)), 7)
		j.Read = append(j.Read, message{Topic: topic, Type: "AVRO", Value: value})
	}
	for _, c := range confluentClients(t) {
		got := strings.ReplaceAll(fmt.Sprintf("%s", c.run(t, j).Values), " ", "")
		if want := "[" + strings.Repeat(`{"line":{"price":{"cents":7}}}`, 2) + "]"; got != want {
			t.Errorf("%s read %s, want %s", c.name, got, want)
		}
	}
}

// A serializer registers an import under its path, while the manifests give it another subject.
func TestProducersGetTheIDOfAProtobufFile(t *testing.T) {
	b := harness.StartBroker(t, harness.Options{SchemaRegistry: true})
	j := newJob(t, b.SchemaRegistryURL)
	j.Formats = slices.DeleteFunc(j.Formats, func(f form) bool { return f.Type != "PROTOBUF" })
	all, manifests := confluentClients(t), schemaManifest("customers-value", "customer.proto")
	for _, c := range all {
		manifests += schemaManifest(c.name+"-PROTOBUF-payload-value", "order.proto")
	}
	applyFiles(t, b, map[string]string{
		"schemas.yaml": manifests, "order.proto": j.Formats[0].Text, "customer.proto": j.Formats[0].Reference,
	})
	for _, c := range all {
		written := c.run(t, j).Messages[1]
		applied, err := newFranz(t, j.URL).SchemaByVersion(t.Context(), written.Topic+"-value", -1)
		testutil.Must(t, err)
		if id := binary.BigEndian.Uint32(written.Value[1:]); applied.Version != 1 || int(id) != applied.ID {
			t.Errorf("%s wrote the id %d, and the subject ends with %+v", c.name, id, applied)
		}
	}
}
