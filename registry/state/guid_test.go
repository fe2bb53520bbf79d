package state_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/google/uuid"

	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/state"
)

// contractGUIDs has members of the schema "long", with its GUIDs in Confluent's registry and in v0.6.0.
func contractGUIDs() []struct{ members, confluent, early string } {
	return []struct{ members, confluent, early string }{
		{`"metadata":{"properties":{"team":"a"}}`,
			"22ab1ee0-0a6c-6d8e-eaad-c371a301a267", "6aec4d52-ff7b-9f7a-4d39-2c60ebf28ad5"},
		{`"metadata":{}`,
			"90f5c5c3-46c9-70d2-4be1-6af76ee17773", "e1dd9a1e-f98b-451b-5369-0370b393966b"},
		{`"metadata":{"tags":{}},"ruleSet":{"domainRules":[]}`,
			"ca3a78d2-120b-bf43-c1bd-534d591cf90d", "e1dd9a1e-f98b-451b-5369-0370b393966b"},
		{`"metadata":{"tags":{"p":["B","A"]},"properties":{"Ａ":"2","😀":"1"},"sensitive":["y","x"]}`,
			"0a6209fb-1947-591a-17ba-3f8ea863a071", "12f9e1a8-6df0-6bb5-a08f-a8d5422c59d4"},
		{`"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]}`,
			"dd0fc62f-1163-ae04-85f2-4cb6ed2c0313", "14782abc-1807-9e26-b765-3f0c7d8d4170"},
		{`"metadata":{"properties":{"team":"a"}},"ruleSet":{"enableAt":"CLIENT",` +
			`"migrationRules":[{"name":"m","mode":"UPGRADE","type":"JSONATA"}],` +
			`"domainRules":[{"name":"r","doc":"d","kind":"CONDITION","mode":"WRITE","type":"CEL","tags":["PII"],` +
			`"params":{"k":"v"},"expr":"e","onSuccess":"NONE","onFailure":"DLQ","disabled":true}],` +
			`"encodingRules":[{"name":"z","mode":"READ","type":"GZIP"}]}`,
			"9934a50b-536d-dd0e-e820-6f0db9353608", "38db52de-cc1c-6e0e-e964-69e6114a6c1c"},
	}
}

// expectGUIDs requires that each GUID finds the id, and that the first is the schema's own.
func (r fixture) expectGUIDs(id int32, guids ...string) {
	r.t.Helper()
	for _, guid := range guids {
		version, err := r.Service.SchemaByGUID(r.t.Context(), trusted, guid)
		testutil.Must(r.t, err)
		if s := version.Schema; s.ID != id || s.GUID.String() != guids[0] || !s.HasGUID(uuid.MustParse(guid)) {
			r.t.Errorf("%s finds id %d with the GUID %s, want %d and %s", guid, s.ID, s.GUID, id, guids[0])
		}
	}
}

func longWith(members string) string {
	return `{"keytype":"SCHEMA","subject":"s","version":1,"magic":1} {"id":7,"schema":"\"long\"",` + members + "}"
}

func TestGUIDsSurviveAMove(t *testing.T) {
	for _, row := range contractGUIDs() {
		r := load(t, 0, longWith(row.members))
		r.expectGUIDs(7, row.confluent, row.early)

		// A deletion writes the record again.
		_, err := r.Service.DeleteVersion(t.Context(), trusted, "s", 1, false)
		testutil.Must(t, err)
		r.compactAndRestart()
		r.expectGUIDs(7, row.confluent, row.early)

		r.purge("s")
		for _, guid := range []string{row.confluent, row.early} {
			if _, err := r.Service.SchemaByGUID(t.Context(), trusted, guid); codeOf(err) != state.CodeNoSchema {
				t.Errorf("after the deletion, %s gives %v", guid, err)
			}
		}
	}
}

func TestGUIDsSurviveAnImport(t *testing.T) {
	for _, row := range contractGUIDs() {
		r := load(t, 0, `{"keytype":"MODE","subject":null,"magic":0} {"mode":"IMPORT"}`)
		request := registry.Request{Subject: "s", ID: new(int32(7)), Content: state.Content{Text: `"long"`}}
		testutil.Must(t, json.Unmarshal([]byte("{"+row.members+"}"), &request.Content))
		_, err := r.Service.Register(t.Context(), trusted, request)
		testutil.Must(t, err)
		r.compactAndRestart()
		r.expectGUIDs(7, row.confluent, row.early)
	}
}

func TestStoredGUIDsOfAnEarlierReleaseStay(t *testing.T) {
	const writtenByV060 = `{"keytype":"SCHEMA","subject":"full","version":1,"magic":1} ` +
		`{"subject":"full","version":1,"id":10003,"md5":"tTdviHtITOaO7OUvWYTXZQ==","schemaType":"JSON",` +
		`"references":[{"name":"n","subject":"j","version":1}],` +
		`"metadata":{"tags":{"p":["PII"]},"properties":{"k":"v"},"sensitive":["k"]},` +
		`"ruleSet":{"domainRules":[{"name":"r","kind":"TRANSFORM","mode":"WRITEREAD","type":"CEL",` +
		`"expr":"a < b","disabled":false}]},"schema":"{\"title\":\"<ä>\"}","deleted":false}`
	load(t, 0, writtenByV060).expectGUIDs(10003,
		"b5376f88-7b48-4ce6-8eec-e52f5984d765", "971438e6-6b5c-2331-848d-b811030ae516")

	row := contractGUIDs()[0]
	early := uuid.MustParse(row.early)
	r := load(t, 0, longWith(fmt.Sprintf(`"md5":%q,%s`, base64.StdEncoding.EncodeToString(early[:]), row.members)))
	r.expectGUIDs(7, row.early, row.confluent)
}

func TestAnotherGUIDOfASchemaMeansNoOtherSchema(t *testing.T) {
	row := contractGUIDs()[0]
	r := load(t, 0, longWith(row.members))
	// Both inputs of MD5 are the same for this one.
	_, err := r.Service.Register(t.Context(), trusted, registry.Request{Subject: "t", Content: state.Content{
		Text: `"long"`, Metadata: &state.Metadata{Properties: state.Properties{"tea": "ma"}},
	}})
	testutil.Must(t, err)
	r.purge("s")
	r.compactAndRestart()
	for _, guid := range []string{row.confluent, row.early} {
		for s := range r.Log.Image().SchemasWithGUID(uuid.MustParse(guid)) {
			t.Errorf("%s has come to mean id %d", guid, s.ID)
		}
	}
}

func TestASchemaWithItsOwnGUIDComesFirst(t *testing.T) {
	row := contractGUIDs()[1]
	r := load(t, 0, longWith(row.members)+`
		{"keytype":"SCHEMA","subject":"t","version":1,"magic":1} {"id":8,"schema":"\"long\""}`)
	r.expectGUIDs(7, row.confluent)
	r.expectGUIDs(8, row.early)
}
