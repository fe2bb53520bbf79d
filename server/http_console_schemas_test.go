package server

import (
	"fmt"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/format"
)

const consoleWithSchemas = "http.address=127.0.0.1:0 http.console.messages.enable=true schema.registry.listeners=http://127.0.0.1:0"

// addSchema registers a schema, and returns the bytes that a record with it begins with.
func (c *configured) addSchema(m registry.Manifest) string {
	c.t.Helper()
	registered, err := c.schemas.ApplyManifest(c.t.Context(), m)
	testutil.Must(c.t, err)
	return "\x00\x00\x00\x00" + string(byte(registered.ID))
}

func recordSchema(name, field, fieldType string) string {
	return fmt.Sprintf(`{"type":"record","name":%q,"fields":[{"name":%q,"type":%q}]}`, name, field, fieldType)
}

func TestConsoleShowsSchemas(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), strings.Fields(consoleWithSchemas)...)
	pageHas(t, c.page(200, "/console/schemas"), "No schemas yet")
	for _, fieldType := range []string{"int", "long", "double"} {
		c.addSchema(registry.Manifest{Subject: "orders-value", Schema: recordSchema("Order", "id", fieldType), Policy: "LENIENT"})
	}
	const odd = ":.team:<b>/?"
	c.addSchema(registry.Manifest{Subject: odd, Type: format.Protobuf, Schema: "// </pre><b>\u202e\nmessage M {}"})
	pageHas(t, c.page(200, "/console/schemas"), ">orders-value<", "team:&lt;b&gt;", "!<b>")
	pageHas(t, c.page(200, "/console/schemas?q=TEAM"), "!orders-value", "PROTOBUF")
	pageHas(t, c.page(200, "/console/subject?name="+url.QueryEscape(odd)), `// &lt;/pre&gt;&lt;b&gt;\u202e`, "!<b>", "!Compare")
	pageHas(t, c.page(200, "/console/subject?name=orders-value"), "3 (latest)", `"difference?name=orders-value&amp;to=3">What changed`, "BACKWARD", "&#34;type&#34;: &#34;double&#34;")
	pageHas(t, c.page(200, "/console/subject?name=orders-value&version=1"), "&#34;int&#34;", "!(latest)")
	pageHas(t, c.page(200, "/console/difference?name=orders-value"), "From version 2 to version 3", "1 added, 1 removed", "long&#34;</del>", "double&#34;</ins>")
	pageHas(t, c.page(200, "/console/difference?name=orders-value&from=3&to=1"), "double&#34;</del>", "int&#34;</ins>")
	pageHas(t, c.page(404, "/console/difference?name=orders-value&to=%3Cb%3E"), "no version &lt;b&gt;")
	c.page(404, "/console/subject?name=absent")
	c.page(404, "/console/subject")

	off := startIn(t, t.TempDir(), "http.address=127.0.0.1:0")
	pageHas(t, off.page(404, "/console/schemas"), "--schema-registry", `!href="schemas"`)
}

func TestConsoleShowsAndUsesOnlyTheViewersSchemas(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), append(strings.Fields(consoleWithSchemas), "admin.compatibility=kafka",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"http.auth.users=ann:secret,bob:secret", "super.users=User:ANONYMOUS;User:ann")...)
	c.fill("orders", 0, nil)
	own := c.addSchema(registry.Manifest{Subject: "orders-value", Schema: recordSchema("Order", "amount", "long")})
	foreign := c.addSchema(registry.Manifest{Subject: "pay-value", Schema: recordSchema("Pay", "salary", "long")})
	importing := c.addSchema(registry.Manifest{
		Subject: "orders-value", Schema: recordSchema("Order", "pay", "Pay"), Compatibility: "NONE",
		References: []registry.ManifestReference{{Name: "Pay", Subject: "pay-value"}},
	})
	client := c.newClient()
	c.produce(client, kgo.StringRecord(own+"\x0e"), kgo.StringRecord(foreign+"\x0e"), kgo.StringRecord(importing+"\x0e"))
	_, err := kadm.NewClient(client).CreateACLs(t.Context(), kadm.NewACLs().Allow("User:bob").Topics("orders").
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	testutil.Must(t, err)

	const messages = "/console/messages?name=orders"
	testutil.Await(t, "the schemas are compiled", func() bool { return !strings.Contains(c.page(200, messages, "User", "ann"), "not available") })
	pageHas(t, c.page(200, messages, "User", "ann"), "{&#34;amount&#34;:7}", "{&#34;pay&#34;:{&#34;salary&#34;:7}}", "!not decoded")
	pageHas(t, c.page(200, messages, "User", "bob", "Host", "other.example"), "{&#34;amount&#34;:7}", "!salary", "schema 2: you may not describe", "schema 3: you may not describe")
	pageHas(t, c.page(200, messages+"&search=salary", "User", "bob", "Host", "other.example"), "0 found")
	pageHas(t, c.page(200, "/console/schemas", "User", "bob", "Host", "other.example"), "orders-value", "!pay-value")
	pageHas(t, c.page(404, "/console/schema?id=2", "User", "bob", "Host", "other.example"), "that you may describe", "!pay-value")
	for _, path := range []string{"subject?name=pay-value", "difference?name=pay-value", "subject?name=absent"} {
		pageHas(t, c.page(403, "/console/"+path, "User", "bob", "Host", "other.example"), "User:bob is denied", "!salary")
	}
}

func TestConsoleLinksToSchemasUntilTheyAreDeleted(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), strings.Fields(consoleWithSchemas)...)
	c.fill("orders", 0, nil)
	c.fill("bare", 0, nil)
	const subject = ":.team:orders-value"
	for _, other := range []string{"orders-eu-value", "orders-shop.Refund"} {
		c.addSchema(registry.Manifest{Subject: other, Schema: recordSchema("Other", "x", "string")})
	}
	inTeam := c.addSchema(registry.Manifest{Subject: subject, Schema: recordSchema("Order", "amount", "long")})
	version, err := c.schemas.Version(t.Context(), registry.Caller{Trusted: true}, subject, 1, false)
	testutil.Must(t, err)
	guid := version.Schema.GUID
	c.produce(c.newClient(), kgo.StringRecord(inTeam+"\x0e"), &kgo.Record{
		Value: []byte{0x10}, Headers: []kgo.RecordHeader{{Key: "__value_schema_id", Value: append([]byte{1}, guid[:]...)}},
	})
	pageHas(t, c.page(200, "/console/topic?name=orders"), ">"+subject+"<", ">orders-shop.Refund<", "!orders-eu-value")
	pageHas(t, c.page(200, "/console/topic?name=bare"), `!id="subjects"`)

	const messages, linked = "/console/messages?name=orders", `version=1">version 1 of orders-value, in the .team context<`
	testutil.Await(t, "both records have a link", func() bool { return strings.Count(c.page(200, messages), linked) == 2 })
	pageHas(t, c.page(200, "/console/schema?id=1"), "several schemas", subject, "orders-eu-value", `!id="schema"`)
	pageHas(t, c.page(200, "/console/schema?id=:.:1"), "orders-eu-value", "!"+subject, "Other")
	pageHas(t, c.page(200, "/console/schema?id="+guid.String()), subject, "amount", "!orders-eu-value")
	pageHas(t, c.page(400, "/console/schema?id=%3Cb%3E"), "neither an id", "!<b>")
	c.page(404, "/console/schema?id=99")

	_, err = c.schemas.DeleteSubject(t.Context(), registry.Caller{Trusted: true}, subject, false)
	testutil.Must(t, err)
	pageHas(t, c.page(200, messages), `"schema?id=%3A.team%3A1">version 1 of orders-value, in the .team context (soft-deleted)<`)
	pageHas(t, c.page(200, "/console/schema?id=:.team:1"), "soft-deleted", "amount")
	_, err = c.schemas.DeleteSubject(t.Context(), registry.Caller{Trusted: true}, subject, true)
	testutil.Must(t, err)
	pageHas(t, c.page(200, messages+"&from=1"), "the registry has no such schema", "!you may not")
}
