package rest_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestALookupFindsWhatARegistrationWouldInherit(t *testing.T) {
	const owner = `"metadata":{"properties":{"owner":"a"}}`
	const rules = `"ruleSet":{"domainRules":[{"name":"r","type":"CEL"}]}`
	newRegistry(t).run(`
		POST /subjects/m/versions {"schema":$A,` + owner + `} => {"id":1}
		POST /subjects/m/versions $B => {"id":2}
		POST /subjects/m $A => {"id":1,` + owner + `}
		POST /subjects/m?normalize=true $Spaced => {"id":1}
		POST /subjects/m $B => {"id":2}
		POST /subjects/m $C => !40403
		POST /subjects/m {"schema":$A,"metadata":{}} => !40403
		POST /subjects/m {"schema":$A,"metadata":{"properties":{"owner":"b"}}} => !40403
		DELETE /subjects/m/versions/1 => 1
		POST /subjects/m $A => !40403
		POST /subjects/m?deleted=true $A => {"id":1}

		POST /subjects/:.c:r/versions {"schema":$A,` + rules + `,` + owner + `} => {"id":1}
		POST /subjects/:.c:r $A => {"id":1}
		POST /subjects/:.c:r {"schema":$A,` + rules + `} => {"id":1}
		POST /subjects/:.c:r {"schema":$A,` + owner + `} => {"id":1}

		POST /subjects/j/versions {"schemaType":"JSON","schema":$Sorted,` + rules + `} => {"version":1}
		POST /subjects/j {"schemaType":"JSON","schema":$Shuffle} => {"version":1}
		POST /subjects/p/versions {"schemaType":"PROTOBUF","schema":$Proto,` + owner + `} => {"version":1}
		POST /subjects/p {"schemaType":"PROTOBUF","schema":$Comment} => {"version":1}

		# The version without metadata goes first.
		POST /subjects/both/versions $A => {"version":1}
		POST /subjects/both/versions {"schema":$A,` + owner + `} => {"version":2}
		POST /subjects/both $Spaced => {"version":1}

		POST /subjects/n/versions {"schema":$A,"version":1,` + owner + `} => {"version":1}
		POST /subjects/n/versions $B => {"version":2}
		POST /subjects/n $A => {"version":1}
	`)
}

func TestALookupAppliesConfiguredMetadataAndRules(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/before/versions $A => {"id":1}
		PUT /config {"defaultMetadata":{"properties":{"a":"default"}},"overrideMetadata":{"properties":{"b":"override"}}} => {}
		PUT /config/s {"overrideRuleSet":{"domainRules":[{"name":"r","type":"CEL"}]}} => {}
		POST /subjects/before $A => {"id":1}
		POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"b":"own","c":"own"}}} => {"id":2}
		POST /subjects/s $A => {"id":2}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"b":"own","c":"own"}}} => {"id":2}
		PUT /config/alias {"alias":"s"} => {}
		POST /subjects/alias $A => {"id":2}
	`)
}

func TestChangesOfTagsAreRefused(t *testing.T) {
	const tags = `[{"schemaEntity":{"entityPath":"R.a","entityType":"sr_field"},"tags":["PII"]}]`
	newRegistry(t).run(`
		POST /subjects/s/versions {"schema":$A,"schemaTagsToAdd":` + tags + `} => !42201 schemaTagsToAdd
		GET /subjects => []
		POST /subjects/s/versions {"schema":$A,"schemaTagsToAdd":[ ],"schemaTagsToRemove":null} => {"id":1}
		POST /subjects/s/versions {"schema":$A,"schemaTagsToAdd":` + tags + `} => !42201 schemaTagsToAdd
		POST /subjects/s/versions {"schema":$A,"schemaTagsToRemove":` + tags + `} => !42201 schemaTagsToRemove
		POST /subjects/s/versions {"schema":$B,"propagateSchemaTags":true} => {"id":2}
		POST /subjects/s/versions {"schema":$B,"propagateSchemaTags":"perhaps"} => !400 propagateSchemaTags
	`)
}

func TestTagsAreNotLostWhereTheyShouldPropagate(t *testing.T) {
	const avro = `{"type":"record","name":"R","fields":[{"name":"a","type":"int"%s}]}`
	const proto = `syntax = "proto3"; message R { int32 a = 1 %s; }`
	for _, row := range [][3]string{
		{"AVRO", avro, `,"confluent:tags":["PII"]`},
		{"JSON", `{"properties":{"a":{"type":"integer"%s}}}`, `,"confluent:tags":["PII"]`},
		{"PROTOBUF", proto, `[(confluent.field_meta) = { tags: ["PII"] }]`},
		{"PROTOBUF", proto, `[(confluent.field_meta).tags = "PII"]`},
	} {
		request := func(tags string, propagates bool) string {
			return fmt.Sprintf(`POST /subjects/s/versions {"schemaType":%q,"schema":%q,"propagateSchemaTags":%t}`,
				row[0], fmt.Sprintf(row[1], tags), propagates)
		}
		newRegistry(t).run(`
			` + request(row[2], true) + ` => {"version":1}
			` + request(row[2], true) + ` => {"version":1}
			` + request("", true) + ` => !42201 propagateSchemaTags
			` + request("", false) + ` => {"version":2}
		`)
	}
}

func TestSettingsAreKeptOrRefused(t *testing.T) {
	const invalid = `{"schema":"{\"type\":\"fixed\",\"name\":\"a-b\",\"size\":1}"}`
	newRegistry(t).run(`
		PUT /config {"aliasForDeks":"a"} => !422 aliasForDeks
		PUT /config {"provenanceAlgorithm":"a"} => !422 provenanceAlgorithm
		PUT /config {"aliasForDeks":null,"validateNewSchemas":true} => {}
		PUT /config {"validateNames":false} => {"validateNames":false}
		restart
		GET /config => {"validateNames":false,"validateNewSchemas":null}
		POST /subjects/s/versions ` + invalid + ` => {"id":1}
		PUT /config {"validateNewSchemas":null} => {}
		POST /subjects/t/versions ` + invalid + ` => !42201
		POST /subjects/r/versions {"schema":$A,"ruleSet":{"enableOnlyAt":"CLIENT","domainRules":[{"name":"r","type":"CEL"}]}} => {"ruleSet":{"enableOnlyAt":"CLIENT"}}
	`)
}

func TestNamesThatConnectorsMake(t *testing.T) {
	const avro = `{"type":"record","name":"Row","namespace":"shop-db.2025","fields":[%s]}`
	const proto = `syntax = "proto3"; package shop-db.2025; message Row { %s }`
	for schemaType, row := range map[string]struct{ text, first, added, breaks, invalid string }{
		"AVRO": {avro, `{"name":"a","type":"int"}`, `,{"name":"b","type":"int","default":0}`,
			`{"name":"a","type":"string"}`, `,{"name":"b","type":"int","default":"x"}`},
		"PROTOBUF": {proto, "int32 a = 1;", "int32 b = 2;", "string a = 1;", "int32 b = 1;"},
	} {
		body := func(fields string) string {
			return fmt.Sprintf(`{"schemaType":%q,"schema":%q}`, schemaType, fmt.Sprintf(row.text, fields))
		}
		first, second := body(row.first), body(row.first+row.added)
		newRegistry(t).run(`
			POST /subjects/s/versions ` + first + ` => !42201 shop-db
			POST /subjects/s/versions ` + first + ` => !42201 validateNewSchemas
			POST /compatibility/subjects/s/versions ` + first + ` => !42201 validateNewSchemas
			PUT /config/s {"validateNewSchemas":false} => {}
			POST /subjects/s/versions ` + first + ` => {"id":1}
			DELETE /config/s => {}
			restart
			POST /subjects/s/versions?normalize=true ` + first + ` => {"subject":"s"}
			POST /subjects/s?normalize=true ` + first + ` => {"subject":"s"}
			GET /schemas/ids/1?format=serialized => {"id":1}

			# The subject has such names now, and all other rules still hold.
			POST /compatibility/subjects/s/versions/latest ` + second + ` => {"is_compatible":true}
			POST /subjects/s/versions ` + body(row.breaks) + ` => !409
			POST /subjects/s/versions ` + body(row.first+row.invalid) + ` => !42201
			POST /subjects/s/versions ` + second + ` => {"subject":"s"}

			PUT /config/valid {"compatibility":"NONE"} => {}
			POST /subjects/valid/versions ` + strings.Replace(first, "shop-db.2025", "shop", 1) + ` => {"version":1}
			POST /subjects/valid/versions ` + first + ` => !42201 validateNewSchemas
		`)
	}
}

func TestOnlyARefusalThatTheSettingLiftsNamesIt(t *testing.T) {
	for text, names := range map[string]bool{
		`{"type":"record","name":"R","fields":[{"name":"a","type":"int","default":null}]}`: true,
		`{"type":"record","name":"a-b","fields":[{"name":"a","type":"unknown"}]}`:          false,
	} {
		response := newRegistry(t).send("POST", "/subjects/s/versions", fmt.Sprintf(`{"schema":%q}`, text))
		if response.Code != 422 || strings.Contains(response.Body.String(), "validateNewSchemas") != names {
			t.Errorf("%s gives %d %s", text, response.Code, response.Body)
		}
	}
}
