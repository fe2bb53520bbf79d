package rest_test

import (
	"strconv"
	"testing"
)

func TestTheGlobalContextShowsTheDefaults(t *testing.T) {
	newRegistry(t).run(`
		PUT /config {"compatibility":"FULL"} => {}
		GET /config/:.__GLOBAL: => {"compatibilityLevel":"BACKWARD"}
		GET /contexts/.__GLOBAL/mode => {"mode":"READWRITE"}
		PUT /config/:.__GLOBAL: {"compatibility":"NONE"} => {}
		DELETE /config => {"compatibilityLevel":"FULL"}
		GET /config => {"compatibilityLevel":"BACKWARD"}
		GET /config?defaultToGlobal=true => {"compatibilityLevel":"NONE"}
		DELETE /config/:.__GLOBAL: => {"compatibilityLevel":"NONE"}
		GET /config/:.__GLOBAL: => {"compatibilityLevel":"BACKWARD"}
		GET /mode/:.c: => !40409
	`)
}

func TestDeletingModesRecursively(t *testing.T) {
	newRegistry(t).run(`
		PUT /mode/s {"mode":"READONLY"} => {}
		PUT /mode/:.c:s {"mode":"READONLY"} => {}
		PUT /mode/:.cd:s {"mode":"READONLY"} => {}
		DELETE /mode/:.c:?recursive=true => !40401
		PUT /mode/:.c: {"mode":"IMPORT"} => {}
		DELETE /mode/:.c: => {"mode":"IMPORT"}
		GET /mode/:.c:s => {"mode":"READONLY"}
		PUT /mode/:.c: {"mode":"IMPORT"} => {}
		DELETE /mode/:.c:?recursive=true => {"mode":"IMPORT"}
		restart
		GET /mode/:.c: => !40409
		GET /mode/:.c:s => !40409
		GET /mode/s => {"mode":"READONLY"}
		DELETE /mode?recursive=true => {"mode":"READWRITE"}
		GET /mode/s => !40409
		DELETE /mode/:.cd:s?recursive=true => {"mode":"READONLY"}
	`)
}

func TestAQualifiedSubjectMustHaveTheID(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/:.c:s/versions $A => {"id":1}
		POST /subjects/:.c:t/versions $B => {"id":2}
		GET /schemas/ids/1?subject=:.c:s => {"schema":$A}
		GET /schemas/ids/1?subject=:.c: => {"schema":$A}
		GET /schemas/ids/1?subject=:.c:t => !40403
		GET /schemas/ids/1/versions?subject=:.c:t => !40403
		PUT /config/:.c:short {"alias":"s"} => {}
		GET /schemas/ids/1?subject=:.c:short => {"schema":$A}
	`)
}

func TestAVersionAnswersToItsNumberInMetadata(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1,"metadata":null}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"confluent:version":"1"}}} => {"id":1}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"confluent:version":"2"}}} => !40403
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"confluent:version":"1","a":"b"}}} => !40403
		POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"confluent:version":"1"}}} => {"id":1}
		GET /subjects/s/versions => [1]
	`)
}

func TestQualifiedReferences(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/:.c:r/versions $A => {"id":1}
		POST /subjects/:.c:u/versions {"schema":$Uses,"references":[{"name":"R","subject":"r","version":1}]} => {"id":2}
		GET /subjects/:.c:u/versions/1?referenceFormat=qualified => {"schema":$Uses,"references":[{"subject":":.c:r"}]}
		GET /schemas/ids/2?subject=u&referenceFormat=qualified => {"references":[{"subject":":.c:r"}]}
		GET /subjects/:.c:u/versions/1 => {"references":[{"subject":"r"}]}
		GET /subjects/:.c:r/versions/1?referenceFormat=qualified => {"references":null}
	`)
}

func TestListingSchemasByAlias(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/orders/versions $A => {}
		POST /subjects/orders/versions $B => {}
		POST /subjects/shop/versions $A => {}
		PUT /config/sales {"alias":"orders"} => {}
		PUT /config/sold {"alias":"orders"} => {}
		PUT /config/stray {"alias":"none"} => {}
		GET /schemas?subjectPrefix=s => [{"subject":"shop"}]
		GET /schemas?subjectPrefix=s&aliases=true&latestOnly=true => [{"version":2,"aliases":["sales","sold"]},{"aliases":null}]
		GET /schemas?subjectPrefix=so&aliases=true => [{"subject":"orders","aliases":["sold"]},{"version":2}]
	`)
}

func TestNumbersAndBooleansInQuotes(t *testing.T) {
	newRegistry(t).run(`
		PUT /config {"normalize":"true"} => {"normalize":true}
		GET /config => {"normalize":true}
		PUT /config {"normalize":"often"} => !400
		PUT /mode {"mode":"IMPORT"} => {}
		POST /subjects/r/versions {"schema":$A,"id":"7","version":"3"} => {"id":7,"version":3}
		POST /subjects/r/versions {"schema":$A,"id":"seven"} => !400
		DELETE /mode => {}
		POST /subjects/u/versions {"schema":$Uses,"id":null,"references":[{"name":"R","subject":"r","version":"3"}]} => {"id":8}
	`)
}

func TestReservedFields(t *testing.T) {
	reserving := func(names string) string { return `"metadata":{"properties":{"confluent:reserved":"` + names + `"}}}` }
	for schemaType, text := range map[string]string{
		"AVRO":     `{"type":"record","name":"R","fields":[{"name":"a","type":` + record("N", "inner:int") + `}]}`,
		"PROTOBUF": `syntax = "proto3"; message R { message N { int32 inner = 1; } N a = 1; }`,
		"JSON":     `{"type":"object","properties":{"a":{"properties":{"inner":{}}}}}`,
	} {
		schema := `{"schemaType":"` + schemaType + `","schema":` + strconv.Quote(text) + ","
		newRegistry(t).run(`
			POST /subjects/lax/versions ` + schema + reserving("a") + ` => {"version":1}
			PUT /config/s {"validateFields":true,"compatibility":"NONE"} => {}
			POST /subjects/s/versions ` + schema + reserving("x, a") + ` => !409 RESERVED_FIELD_USED
			POST /subjects/s/versions ` + schema + reserving("x,inner") + ` => {"version":1}
			POST /subjects/s/versions ` + schema + reserving("x") + ` => !409 RESERVED_FIELD_REMOVED
			POST /compatibility/subjects/s/versions/1 ` + schema + reserving("x") + ` => {"is_compatible":false}
			POST /subjects/s/versions ` + schema + reserving("inner, x, y") + ` => {"version":2}
		`)
	}
}
