//go:build e2e

package e2e

import (
	"strings"
	"testing"
)

func TestCommandLineChecksRecordsAgainstTheirSubject(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	b := startBrokerWithoutDisk(t, "schema.registry.listeners=http://"+freeAddress(t))
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	c.ok("", "topics create orders copy notes -p 1")
	c.ok(orderWith(), "schemas register orders-value - --type avro")
	c.ok(orderWith(), "schemas register copy-value - --type avro")

	c.fails(`{"id":1}`, "produce orders", "add --value-schema orders-value to encode JSON, or --plain")
	c.ok(`{"id":1}`, "produce orders --plain")
	c.ok(`{"id":2}`, "produce orders --value-schema orders-value --key k")
	c.ok("\x00\x00\x00\x00\x01\x80", "produce orders --plain --input raw")
	c.ok("text", "produce notes")

	const all = " --from-beginning --exit"
	stdout, stderr, err := c.try("", "consume orders"+all)
	if err != nil || stdout != "{\"id\":1}\n{\"id\":2}\n\x00\x00\x00\x00\x01\x80\n" || strings.Count(stderr, "\n") != 2 {
		t.Errorf("consume gives %q, %q, %v", stdout, stderr, err)
	}
	mustContain(t, stderr, "offset 0 is invalid: the value does not fit subject orders-value", "offset 2 is invalid", "field id")
	c.prints("consume orders --invalid --print offset"+all, "0\n2\n")
	c.prints("consume orders --invalid --no-decode --contains id"+all, "{\"id\":1}\n")
	mustContain(t, c.ok("", "consume orders --invalid -n 1 -o json"+all), `"invalid":"the value does not fit`)
	c.fails("", "consume notes --invalid"+all, "no subject notes-key or notes-value")
	c.fails("", "consume orders --invalid -X schema.registry.url=http://"+freeAddress(t)+all, "not available")
	c.fails("", "consume orders --invalid --group g"+all, "a search would commit")

	c.ok(c.ok("", "consume orders --key k -o json"+all), "produce copy --input json")
	c.fails(c.ok("", "consume orders -o json"+all), "produce copy --input json", "line 1")
	c.prints("consume copy"+all, "{\"id\":2}\n")

	const byName = "confluent.value.subject.name.strategy=RecordNameStrategy"
	c.ok("", "topics create strict -p 1 -c confluent.value.schema.validation=true -c "+byName)
	c.ok(orderWith(), "schemas register Order - --type avro")
	c.fails("text", "produce strict", "--value-schema SUBJECT")
	c.fails("text", "produce strict -X schema.registry.url=http://"+freeAddress(t), "--plain")
	c.ok("\x00\x00\x00\x00\x01\x0e", "produce strict")
	c.fails("\x00\x00\x00\x00\x01\x0e\n\x00\x00\x00\x00\x01\x80\n", "produce strict --input binary-lines --plain",
		`line 2 to topic strict: The value does not fit subject "Order": schema 1: field id`)
	c.prints("consume strict --invalid"+all, "")
}
