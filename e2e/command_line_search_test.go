//go:build e2e

package e2e

import (
	"fmt"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/memregistry"
)

func commandLineSearch(c commandLine, b *harness.Broker) {
	c.ok("", "topics create find-a find-b -p 2")
	var records []*kgo.Record
	var all string
	for i := range 12 {
		value := fmt.Sprintf(`{"n":%d}`, i)
		all += value + "\n"
		records = append(records, &kgo.Record{Topic: "find-" + string("ab"[i%2]), Partition: int32(i / 2 % 2), Key: fmt.Append(nil, "k", i%3), Value: []byte(value),
			Timestamp: time.Now().Add(time.Duration(i-60) * time.Minute), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, "v", i%4)}}})
	}
	must(c.t, b.Client(c.t, kgo.RecordPartitioner(kgo.ManualPartitioner())).ProduceSync(testContext(c.t), records...).FirstErr())
	const both = "consume find-a find-b --from-beginning --exit "
	c.prints(both, all)
	c.prints("consume --topic-pattern find-. --from-beginning -n 12", all)
	c.prints(both+"--grep :1[01]} --print topic,value", "find-a\t{\"n\":10}\nfind-b\t{\"n\":11}\n")
	c.prints(both+"--key k1 --header h=v0", "{\"n\":4}\n")
	c.prints(both+"--filter value.n>8 --contains K0 -i", "{\"n\":9}\n")
	if got := c.ok("", both+"--max-scanned 5"); strings.Count(got, "\n") != 5 {
		c.t.Errorf("--max-scanned 5 printed %q", got)
	}
	_, said, _ := c.try("", both+"--filter value.m>8")
	mustContain(c.t, said, "the filter failed on 12 of 12 records")
	c.fails("", both+"-g finder --grep nothing", "leave out --group")
	c.ok("", both+"-g finder")
	c.shows("groups describe finder", "finder find-b 1 3 3 0")
	c.shows("consume __consumer_offsets --from-beginning --exit --contains finder --print key,value", `"topic":"find-b","type":"OffsetCommit"} {"commitTimestamp":`)
	c.fails("", both+"--grep (", "missing closing")
	c.fails("", both+"--grep a --grep b", "may be given once")
	c.fails("", both+"--grep=", "--grep is empty")
	c.fails("", "consume find-a --share-group s --grep x", "leave out --share-group")
	c.fails("", "consume --topic-pattern find", "no topic")

	c.ok("", "topics trim find-a --before-offset 3")
	c.shows("topics trim find-a -p 0 --before-offset 1 --execute", "find-a 0 0 1 3 1")
	c.shows("topics trim find-a --before-time 55m30s --execute", "find-a 0 1 2 3 1 find-a 1 0 1 3 1")
	c.prints("consume find-a --from-beginning --exit", "{\"n\":6}\n{\"n\":8}\n{\"n\":10}\n")
	c.fails("", "topics trim find-a --before-offset 4 --execute", "ends at offset 3")
	c.fails("", "topics trim find-a --execute", "give either")
	c.fails("", "topics trim __consumer_offsets --before-offset 0", "cannot be trimmed")
	c.ok("", "topics create find-table --config cleanup.policy=compact")
	c.fails("", "topics trim find-table --before-offset 0", "cleanup.policy=compact")
}

func commandLineSchemas(c commandLine, _ *harness.Broker) {
	registry := httptest.NewServer(memregistry.StaticHandler("ann:ann-secret",
		memregistry.StaticSchema{Subject: "avro", Text: `{"type":"record","name":"O","fields":[{"name":"id","type":"long"}]}`},
		memregistry.StaticSchema{Subject: "proto", Type: "PROTOBUF", Text: `syntax = "proto3"; message O { int64 id = 1; }`},
		memregistry.StaticSchema{Subject: "json", Type: "JSON", Text: `{"required":["id"]}`}))
	defer registry.Close()
	wrong := " -X schema.registry.url=" + registry.URL
	known := wrong + " -X basic.auth.user.info=ann:ann-secret"
	c.ok("", "topics create encoded -p 1")
	for i, subject := range []string{"avro", "proto", "json"} {
		c.ok(fmt.Sprintf(`{"id":%d}`, i+1), "produce encoded --value-schema "+subject+known)
		c.fails(`{"di":1}`, "produce encoded --value-schema "+subject+known, "line 1")
	}
	c.ok("\x00\x00\x00\x00\x63", "produce encoded --input raw")
	const all = "consume encoded --from-beginning --exit"
	for flags, want := range map[string]string{"": "4 records", known: "1 records"} {
		_, said, err := c.try("", all+" --contains c"+flags)
		must(c.t, err)
		mustContain(c.t, said, want+" could not be decoded")
	}
	printed, said, err := c.try("", all+known)
	if want := "{\"id\":1}\n{\"id\":\"2\"}\n{\"id\":3}\n\x00\x00\x00\x00\x63\n"; err != nil || printed != want {
		c.t.Errorf("printed %q, %v", printed, err)
	}
	mustContain(c.t, said, "offset 3 is shown raw: schema 99: the registry has no such schema")
	c.prints(all+known+" --filter value.id==2", "{\"id\":\"2\"}\n")
	c.shows(all+known+" -n 1 -o json", `"value":"\u0000\u0000\u0000\u0000\u0001\u0002","headers":[],"decodedValue":{"id":1},"valueSchema":{"id":1,"format":"avro"}`)
	c.prints(all+known+" -n 1 --raw", "\x00\x00\x00\x00\x01\x02")
	c.fails("", all+wrong+" --grep id", "refuses the login")
	c.fails("{}", "produce encoded --value-schema avro", "schema.registry.url")
}
