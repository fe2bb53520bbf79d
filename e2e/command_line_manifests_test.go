//go:build e2e

package e2e

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// saveManifests writes all that a cluster has into a new directory.
func (c commandLine) saveManifests() (dir, text string) {
	dir = c.t.TempDir()
	for i, list := range []string{"topics list", "users list", "quotas list", "configs describe"} {
		manifests := c.ok("", list+" -o yaml")
		must(c.t, os.WriteFile(filepath.Join(dir, fmt.Sprint(i, ".yaml")), []byte(manifests), 0o600))
		text += manifests
	}
	return dir, text
}

func TestManifestsOfApacheKafka(t *testing.T) {
	t.Parallel()
	settings := []string{
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
		"offsets.topic.num.partitions=1",
	}
	reference := startReference(t, append(settings, "log.retention.hours=720")...)
	kafka := commandLine{t, []string{"--bootstrap", reference.Address}}
	for _, line := range []string{
		"topics create no 1e3 Orders_EU -p 2 -c cleanup.policy=compact,delete -c min.insync.replicas=1",
		"topics create plain -p 1",
		"groups reset billing --topic no --to-earliest --execute",
		"users set alice",
		"users set carol --mechanism SCRAM-SHA-256",
		"acls create --principal alice --principal CN=bob,O=Shop --operation read,describe --topic no --group null",
		"acls create --principal * --operation write --topic Orders --prefixed --deny --host 192.0.2.7",
		"acls create --principal Group:ops --operation describe --cluster",
		"quotas set --user alice producer_byte_rate=10485760 request_percentage=12.5",
		"quotas set --default-user --client-id a/b consumer_byte_rate=2048",
		"configs set --default-broker log.segment.bytes=2000000 num.replica.fetchers=2",
		"configs set --broker 1 log.cleaner.delete.retention.ms=7200000 listener.name.plaintext.ssl.key.password=hunter2",
		"configs set --group Workers share.auto.offset.reset=earliest",
		"configs set --client-metrics all interval.ms=60000 match=client_id=a.*",
	} {
		kafka.ok("hunter2-hunter2", line)
	}
	eventually(t, 30*time.Second, func() error { // the broker learns of changes in their order
		if !strings.Contains(kafka.ok("", "configs describe -o yaml"), "KafkaClientMetrics") {
			return errors.New("the subscription is not listed")
		}
		return nil
	})
	for list, notice := range map[string]string{
		"topics list":      "4 topics get retention.ms=2592000000 from the brokers' server.properties",
		"users list":       `"Group:ops"`,
		"configs describe": `"listener.name.plaintext.ssl.key.password" is left out`,
	} {
		_, notices, err := kafka.try("", list+" -o yaml")
		must(t, err)
		mustContain(t, notices, notice)
	}
	kafka.shows("users describe alice", "alice SCRAM-SHA-512 PRINCIPAL")
	kafka.shows("users describe CN=bob,O=Shop -o json", `"mechanisms": [], "acls": [ {`)
	kafka.fails("", "users describe absent", "has no login")

	dir, text := kafka.saveManifests()
	for kind, count := range map[string]int{"Topic": 4, "User": 4, "Quota": 1, "BrokerConfig": 2, "GroupConfig": 1, "ClientMetrics": 1} {
		if strings.Count(text, "kind: Kafka"+kind+"\n") != count || strings.Contains(text, "hunter2") {
			t.Fatalf("want %d of Kafka%s and no password in\n%s", count, kind, text)
		}
	}
	commandLine{t, nil}.ok("", "validate "+dir)
	if targetIsKafka() {
		return
	}

	// A new kaas becomes what Kafka is.
	first := commandLine{t, []string{"--bootstrap", startBroker(t, settings...).Address}}
	first.ok("", "apply "+dir)
	first.ok("", "diff "+dir)
	first.prints("quotas list", kafka.ok("", "quotas list"))
	for _, user := range []string{"alice", "CN=bob,O=Shop", "*"} {
		list := "acls list -o json --principal " + user
		first.prints(list, kafka.ok("", list))
	}
	first.ok("hunter2-hunter2", "users set alice")
	first.ok("", "diff "+dir)
	first.shows("users describe alice", "alice True")

	// So does a second one from the manifests of the first, with what admin requests have changed.
	first.ok("", "quotas set --user alice consumer_byte_rate=4096")
	first.ok("", "topics create null -p 3")
	dir, text = first.saveManifests()
	first.ok("", "diff "+dir)
	second := commandLine{t, []string{"--bootstrap", startBroker(t, settings...).Address}}
	second.ok("", "apply "+dir)
	second.ok("", "diff "+dir)
	second.prints("quotas list", first.ok("", "quotas list"))
	if _, again := second.saveManifests(); again != text {
		t.Errorf("the first kaas has\n%s\nand the second\n%s", text, again)
	}
}

func TestManifestsOfARegistry(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no schema registry")
	}
	start := func() commandLine {
		b := startBrokerWithoutDisk(t, "schema.registry.listeners=http://"+freeAddress(t))
		return commandLine{t, []string{"--bootstrap", b.Address}}
	}
	source, target, dir := start(), start(), t.TempDir()
	for _, fields := range []string{"int32 cents = 1;", "int32 cents = 1; int32 unit = 2;"} {
		source.ok(`syntax = "proto3"; message Money { `+fields+` }`, "schemas register shared/money - --type protobuf")
	}
	source.ok(`syntax = "proto3"; import "money.proto"; message Bill { Money total = 1; }`,
		"schemas register bills - --type protobuf --reference money.proto=shared/money")
	source.ok(orderWith(), "schemas register orders-value - --type avro")
	source.ok("", "schemas compatibility orders-value --set FULL")
	text, versions := source.ok("", "schemas list -o yaml"), source.ok("", "schemas list bills orders-value shared/money")
	must(t, os.WriteFile(filepath.Join(dir, "schemas.yaml"), []byte(text), 0o600))
	for _, c := range []commandLine{source, target} {
		c.ok("", "apply "+dir)
		c.ok("", "diff "+dir)
		c.prints("schemas list -o yaml", text)
		c.shows("schemas compatibility orders-value", "FULL false")
	}
	source.prints("schemas list bills orders-value shared/money", versions)
}
