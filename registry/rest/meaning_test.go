package rest_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/registry/state"
)

func protobufMembers(text string) string {
	return fmt.Sprintf(`"schemaType":"PROTOBUF","schema":%q`, text)
}

func TestChangeThatAltersValuesNeedsLenient(t *testing.T) {
	t.Parallel()
	script := strings.NewReplacer(
		"WIDE", protobufMembers(`syntax = "proto3"; message M { int64 v = 1; }`),
		"NARROW", protobufMembers(`syntax = "proto3"; message M { int32 v = 1; }`))
	for _, scope := range []string{"/:.c:s", "/:.c:", "/:.__GLOBAL:"} {
		newRegistry(t).run(script.Replace(`
			POST /subjects/:.c:s/versions {WIDE} => {"id":1}
			POST /subjects/:.c:s/versions {NARROW} => !409 compatibilityPolicy=LENIENT
			POST /compatibility/subjects/:.c:s/versions {NARROW} => {"is_compatible":false}
			POST /compatibility/subjects/:.c:s/versions/1 {NARROW} => {"is_compatible":false}
			PUT /config` + scope + ` {"compatibilityPolicy":"LENIENT"} => {}
			POST /compatibility/subjects/:.c:s/versions/latest {NARROW} => {"is_compatible":true}
			POST /subjects/:.c:s/versions {NARROW} => {"id":2}
			PUT /config/:.c:s {"compatibility":"FULL_TRANSITIVE","compatibilityPolicy":"STRICT"} => {}
			restart
			POST /subjects/:.c:s/versions {WIDE} => {"id":1}
			POST /subjects/:.c:s/versions {NARROW} => {"id":2}`))
	}
	newRegistry(t).run(script.Replace(`
		PUT /mode {"mode":"IMPORT"} => {}
		POST /subjects/s/versions {"id":7,"version":1,WIDE} => {"id":7}
		POST /subjects/s/versions {"id":8,"version":2,NARROW} => {"id":8}`))
}

func TestValuesAreNotAlteredInSteps(t *testing.T) {
	t.Parallel()
	message := func(fields string) string { return protobufMembers(`syntax = "proto3"; message M {` + fields + `}`) }
	r := newRegistry(t)
	// Older versions of another type, or that nobody can parse, block nothing.
	for i, members := range []string{`"schema":"\"int\""`, protobufMembers("message {")} {
		r.Log.Append(state.Record{
			Key:   fmt.Appendf(nil, `{"keytype":"SCHEMA","subject":"s","version":%d,"magic":1}`, i+1),
			Value: fmt.Appendf(nil, `{"id":%d,%s}`, i+1, members),
		})
	}
	r.run(strings.NewReplacer("PAYEE", message("string payee = 1;"), "EMPTY", message(""), "NOTE", message("string note = 1;")).Replace(`
		PUT /config {"compatibility":"NONE"} => {}
		POST /subjects/s/versions {PAYEE} => {"version":3}
		PUT /config {"compatibility":"BACKWARD"} => {}
		POST /subjects/s/versions {EMPTY} => {"version":4}
		POST /subjects/s/versions {NOTE} => !409 version 3
		POST /compatibility/subjects/s/versions {NOTE} => {"is_compatible":false}
		POST /compatibility/subjects/s/versions/latest {NOTE} => {"is_compatible":false}
		POST /compatibility/subjects/s/versions/4 {NOTE} => {"is_compatible":true}
		DELETE /subjects/s/versions/3 => 3
		POST /subjects/s/versions {NOTE} => {"version":5}`))
}

// Each third version differs from the second only in a property of its type.
func TestPropertyThatAltersValuesIsComparedWithAllVersions(t *testing.T) {
	t.Parallel()
	avro := func(property string) string {
		return fmt.Sprintf(`"schema":%q`, `{"type":"long"`+property+`}`)
	}
	for _, third := range []string{
		`,"logicalType":"timestamp-micros"`, `,"connect.name":"io.debezium.time.MicroTimestamp"`,
	} {
		first := avro(`,"logicalType":"timestamp-millis"`)
		newRegistry(t).run(strings.NewReplacer("FIRST", first, "PLAIN", avro(""), "THIRD", avro(third)).Replace(`
			POST /subjects/s/versions {FIRST} => {"version":1}
			POST /subjects/s/versions {PLAIN} => {"version":2}
			POST /subjects/s/versions {THIRD} => !409 version 1`))
	}
}

func TestNormalizeFindsWhatConfluentFinds(t *testing.T) {
	t.Parallel()
	avro := func(doc, value string) string {
		return fmt.Sprintf(`"schema":%q`, `{"type":"record","name":"R",`+doc+`"fields":[{"name":"f","type":"double","default":`+value+`}]}`)
	}
	newRegistry(t).run(strings.NewReplacer("NORMAL", avro("", "1.0"), "WRITTEN", avro(`"doc":"",`, "1")).Replace(`
		POST /subjects/s/versions {NORMAL} => {"id":1}
		POST /subjects/s?normalize=true {WRITTEN} => {"id":1}
		POST /subjects/s/versions?normalize=true {WRITTEN} => {"id":1,"version":1}
		POST /subjects/other/versions?normalize=true {WRITTEN} => {"id":1,NORMAL}
		# Up to v0.7.0, normalize=true stored this text too. Its producers keep their id.
		POST /subjects/s/versions {WRITTEN} => {"id":2,WRITTEN}
		POST /subjects/s/versions?normalize=true {WRITTEN} => {"id":2}
		POST /subjects/s?normalize=true {WRITTEN} => {"id":2}
		POST /subjects/s?normalize=true {NORMAL} => {"id":1}`))
}

// parcel has a message after a map, as v0.6.0 printed it. parcelWithEntry is how it is stored.
const (
	parcel = `syntax = "proto3";

message Parcel {
  map<string, string> marks = 1;
  message Label {
  }
}
`
	parcelWithEntry = `syntax = "proto3";

message Parcel {
  repeated .Parcel.MarksEntry marks = 1;
  message MarksEntry {
    option map_entry = true;
    string key = 1;
    string value = 2;
  }
  message Label {
  }
}
`
)

func parcelDescriptor(t *testing.T) string {
	t.Helper()
	other := newRegistry(t)
	other.run(`POST /subjects/s/versions {` + protobufMembers(parcel) + `} => {"id":1}`)
	var serialized struct{ Schema string }
	testutil.Must(t, json.Unmarshal(other.send("GET", "/schemas/ids/1?format=serialized", "").Body.Bytes(), &serialized))
	return serialized.Schema
}

// parcelScript runs lines in which TEXT, ENTRY and DESCRIPTOR are the members of those forms.
func (r fixture) parcelScript(script string) {
	r.t.Helper()
	r.run(strings.NewReplacer("TEXT", protobufMembers(parcel), "ENTRY", protobufMembers(parcelWithEntry),
		"DESCRIPTOR", protobufMembers(parcelDescriptor(r.t))).Replace(script))
}

func TestAnIDHasThePositionsThatItsSenderWrites(t *testing.T) {
	t.Parallel()
	newRegistry(t).parcelScript(`
		POST /subjects/s/versions {TEXT} => {"id":1,ENTRY}
		POST /subjects/s/versions {TEXT} => {"id":1}
		POST /subjects/s {DESCRIPTOR} => {"id":1}
		POST /subjects/s?normalize=true {DESCRIPTOR} => {"id":1}
		POST /subjects/s {ENTRY} => {"id":1}
		POST /subjects/other/versions {DESCRIPTOR} => {"id":1}
		GET /schemas/ids/1?format=ignore_extensions => {ENTRY}
		# With normalize.schemas=true, Java sends the entry type and does not count it.
		POST /subjects/s?normalize=true {ENTRY} => !40403
		POST /subjects/s/versions?normalize=true {ENTRY} => {"id":2,TEXT}
		POST /subjects/s?normalize=true {ENTRY} => {"id":2}
		POST /subjects/s {DESCRIPTOR} => {"id":1}
		# It does not know the subject's setting.
		PUT /config/third {"normalize":true} => {}
		POST /subjects/third/versions {ENTRY} => {"id":1}
		PUT /mode/imported {"mode":"IMPORT"} => {}
		POST /subjects/imported/versions {"id":9,"version":1,TEXT} => {"id":9,TEXT}`)
}

func TestJavaScriptCountsNoEntryTypes(t *testing.T) {
	t.Parallel()
	r := newRegistry(t)
	r.send("POST", "/subjects/s/versions", "{"+protobufMembers(parcelDescriptor(t))+"}",
		"Confluent-Client-Version", "javascript/1.10.1")
	r.parcelScript(`
		GET /schemas/ids/1 => {TEXT}
		POST /subjects/s/versions {DESCRIPTOR} => {"id":2,ENTRY}`)
}

func TestStoredTextKeepsItsPositions(t *testing.T) {
	t.Parallel()
	sum := state.Content{Type: "PROTOBUF", Text: parcel}.Sum()
	stored := func(text string) fixture {
		r := newRegistry(t)
		r.Log.Append(state.Record{
			Key:   []byte(`{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}`),
			Value: fmt.Appendf(nil, `{"id":1,"kaasIdentity":"%x",%s}`, sum[:16], protobufMembers(text)),
		})
		return r
	}
	stored(parcel).parcelScript(`
		GET /schemas/ids/1 => {TEXT}
		POST /subjects/s/versions {TEXT} => {"id":1}
		POST /subjects/s {DESCRIPTOR} => !40403
		POST /subjects/s {ENTRY} => !40403
		POST /subjects/other/versions {DESCRIPTOR} => {"id":2,ENTRY}
		POST /subjects/s/versions {DESCRIPTOR} => {"id":2,"version":2}`)
	stored(parcelWithEntry).parcelScript(`
		POST /subjects/s {DESCRIPTOR} => {"id":1}
		POST /subjects/other/versions?normalize=true {ENTRY} => {"id":2,TEXT}`)
}
