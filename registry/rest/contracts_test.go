package rest_test

import (
	"fmt"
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
