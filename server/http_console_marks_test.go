package server

import (
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
)

const invalidBadge = ">invalid</span>"

func TestConsoleMarksInvalidRecordsWithTheViewersSchemas(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), append(strings.Fields(consoleWithSchemas), "admin.compatibility=kafka",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"http.auth.users=ann:secret,bob:secret", "super.users=User:ANONYMOUS;User:ann")...)
	c.fill("orders", 0, nil)
	client := c.newClient()
	c.produce(client, kgo.StringRecord("plain"))
	const messages = "/console/messages?name=orders"
	pageHas(t, c.page(200, messages, "User", "ann"), "plain", "!"+invalidBadge)

	own := c.addSchema(registry.Manifest{Subject: "orders-value", Schema: recordSchema("Order", "amount", "long")})
	foreign := c.addSchema(registry.Manifest{Subject: "pay-value", Schema: recordSchema("Pay", "salary", "long")})
	importing := c.addSchema(registry.Manifest{
		Subject: "orders-value", Schema: recordSchema("Order", "pay", "Pay"), Compatibility: "NONE",
		References: []registry.ManifestReference{{Name: "Pay", Subject: "pay-value"}},
	})
	c.produce(client, kgo.StringRecord(own+"\x0e"), kgo.StringRecord(own+"\x80"), kgo.StringRecord(foreign+"\x0e"),
		kgo.StringRecord(importing+"\x80"), &kgo.Record{Key: []byte("gone")})
	_, err := kadm.NewClient(client).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:bob").Topics("orders").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	testutil.Must(t, err)

	testutil.Await(t, "ann sees four marks", func() bool { return strings.Count(c.page(200, messages, "User", "ann"), invalidBadge) == 4 })
	pageHas(t, c.page(200, messages, "User", "ann"), "subject orders-value: it does not begin with a schema id",
		"field amount", "schema 2 is not one of its versions", "field pay.salary")
	pageHas(t, c.page(200, messages+"&format=hex&search=plain", "User", "ann"), invalidBadge)
	asBob := c.page(200, messages, "User", "bob", "Host", "other.example")
	pageHas(t, asBob, "field amount", "!salary", "!pay-value")
	if n := strings.Count(asBob, invalidBadge); n != 3 {
		t.Errorf("bob sees %d marks", n)
	}
}

func TestConsoleWritesPlainTextOnlyIfToldTo(t *testing.T) {
	t.Parallel()
	outside := httptest.NewServer(memregistry.StaticHandler("", memregistry.StaticSchema{Subject: "orders-value", Text: `"int"`}))
	defer outside.Close()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0", "http.console.changes.enable=true", "http.auth.users=ann:secret",
		"schema.registry.url="+outside.URL)
	id := c.fill("orders", 0, nil)
	c.fill("notes", 0, nil)
	c.fill("unknown", 0, nil)
	ann := c.visitor(thisHost, "ann:secret")
	const plain = "&plain=write+plain+text"
	pageHas(t, ann.post(409, "produce?name=orders", "value=kept"), "--value-schema orders-value", `name="plain"`, "kept</textarea>")
	c.awaitTopic("orders", id, 0)
	pageHas(t, ann.post(303, "produce?name=orders", "value=x"+plain), "offset=0")
	pageHas(t, ann.post(303, "produce?name=orders", "key=k&value="+url.QueryEscape("\x00\x00\x00\x00\x01\x0e")), "offset=1")
	ann.post(303, "produce?name=notes", "value=x")
	outside.Close()
	pageHas(t, ann.post(503, "produce?name=unknown", "value=x"), "could not be checked", `name="plain"`)
	pageHas(t, ann.post(303, "produce?name=unknown", "value=x"+plain), "offset=0")
}

func TestConsoleShowsWhyTheBrokerRejectsARecord(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), append(strings.Fields(consoleWithSchemas), "http.console.changes.enable=true", "http.auth.users=ann:secret")...)
	c.fill("orders", 0, map[string]*string{"confluent.value.schema.validation": new("true")})
	ann := c.visitor(thisHost, "ann:secret")
	pageHas(t, ann.post(409, "produce?name=orders", "value=x"), "Nothing was produced", "subject orders-value")
	pageHas(t, ann.post(409, "produce?name=orders", "value=x&plain=write+plain+text"), "INVALID_RECORD: The value does not fit", "!needs a key")
}
