package rest_test

import "testing"

func TestRegisterAndRead(t *testing.T) {
	newRegistry(t).run(`
		GET / => {}
		GET /subjects => []
		GET /schemas/types => ["JSON","PROTOBUF","AVRO"]
		GET /v1/metadata/id => {"scope":{"clusters":{"kafka-cluster":"test-cluster"}}}
		GET /v1/metadata/version => {"version":"test"}
		POST /subjects/s/versions $A => {"id":1,"version":1,"schemaType":"AVRO","schema":$A}
		POST /subjects/s/versions $Spaced => {"id":1,"version":1}
		POST /subjects/s/versions $B => {"id":2,"version":2}
		POST /subjects/s/versions $A => {"id":1,"version":1}
		POST /subjects/t/versions $Spaced => {"id":1,"version":1}
		restart
		GET /subjects => ["s","t"]
		GET /subjects/s/versions => [1,2]
		GET /subjects/s/versions/1 => {"subject":"s","version":1,"id":1,"schema":$A,"references":null,"metadata":null}
		GET /subjects/s/versions/latest => {"version":2}
		GET /subjects/s/versions/-1 => {"version":2}
		GET /subjects/s/versions/1/schema => {"name":"R"}
		GET /schemas/ids/2 => {"schema":$B,"maxId":null}
		GET /schemas/ids/1?fetchMaxId=true&unknown=1 => {"maxId":2}
		GET /schemas/ids/1?subject=t => {"subject":"t"}
		GET /schemas/ids/1?subject=other => {"schema":$A}
		GET /schemas/ids/1/schema => {"name":"R"}
		GET /schemas/ids/1/subjects => ["s","t"]
		GET /schemas/ids/1/versions => [{"subject":"s","version":1},{"subject":"t","version":1}]
		GET /schemas => [{"subject":"s","version":1},{"subject":"s","version":2},{"subject":"t","id":1}]
		GET /schemas?latestOnly=true&subjectPrefix=s => [{"version":2}]
		POST /subjects/s $Spaced => {"subject":"s","id":1,"version":1,"schema":$A}
	`)
}

func TestErrors(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		GET /subjects/none/versions => !40401
		GET /subjects/none/versions/1 => !40401
		GET /subjects/s/versions/2 => !40402
		GET /subjects/s/versions/0 => !42202
		GET /subjects/s/versions/-2 => !42202
		GET /subjects/s/versions/first => !42202
		GET /subjects/s/versions/2147483648 => !42202
		GET /schemas/ids/2 => !40403
		GET /schemas/ids/-1 => !40403
		GET /schemas/ids/2/versions => !40403
		GET /schemas/ids/x => !404
		GET /schemas/guids/x => !40403
		POST /subjects/none $A => !40401
		POST /subjects/s $B => !40403
		POST /subjects/s/versions $Breaks => !409 must
		POST /subjects/s/versions $Breaks => !409 version 1
		POST /subjects/s/versions {"schema":"{"} => !42201
		POST /subjects/s/versions {"schema":""} => !42201
		POST /subjects/s/versions {} => !42201
		POST /subjects/s/versions => !422
		POST /subjects/s/versions { => !400
		POST /subjects/s/versions {"schema":{"type":"string"}} => !400 as a string
		POST /subjects/s/versions {"schema":$A,"schemaType":"XML"} => !42201
		POST /subjects/s/versions {"schema":$Sorted,"schemaType":"JSON"} => !409 SCHEMA_TYPE_CHANGED
		POST /subjects/a%00b/versions $A => !42208
		POST /subjects/%FF/versions $A => !42208
		POST /subjects/__GLOBAL/versions $A => !42208
		POST /subjects/:.__GLOBAL:s/versions $A => !42208
		POST /subjects/:.c:/versions $A => !42208
		GET /associations/resources/-/s => !404
		PUT /subjects/s => !405
		GET /subjects//versions => !404
		GET /subjects?limit=x => !400
		GET /subjects => ["s"]
	`)
}

func TestSubjectsInPaths(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/google%2Fprotobuf%2Ftimestamp.proto/versions $A => {"id":1}
		POST /subjects/a%20b+%25%22%C3%A4/versions/ $A => {"id":1}
		POST /subjects/..%2F%2Fversions/versions $A => {"id":1}
		POST /subjects/100%25/versions $A => {"id":1}
		restart
		GET //subjects/ => ["..//versions","100%","a b+%\"ä","google/protobuf/timestamp.proto"]
		GET /subjects/google%2fprotobuf%2ftimestamp.proto/versions/1 => {"subject":"google/protobuf/timestamp.proto"}
		GET /subjects?subjectPrefix=google%2F => ["google/protobuf/timestamp.proto"]
		DELETE /subjects/..%2F%2Fversions => [1]
	`)
}

func TestPaging(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/a/versions $A => {}
		POST /subjects/b/versions $A => {}
		POST /subjects/c/versions $A => {}
		POST /subjects/c/versions $B => {}
		GET /subjects?offset=1&limit=1 => ["b"]
		GET /subjects?limit=2 => ["a","b"]
		GET /subjects?offset=1&limit=-1 => ["b","c"]
		GET /subjects?offset=9 => []
		GET /subjects/c/versions?offset=1 => [2]
		GET /schemas?offset=2&limit=5 => [{"subject":"c"},{"version":2}]
		GET /schemas/ids/1/subjects?limit=1 => ["a"]
		GET /schemas/ids/1/versions?offset=2 => [{"subject":"c"}]
	`)
}

func TestDeleteVersions(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s/versions $B => {"id":2}
		PUT /config/s {"compatibility":"FULL"} => {}
		DELETE /subjects/none/versions/1 => !40401
		DELETE /subjects/s/versions/3 => !40402
		DELETE /subjects/s/versions/2?permanent=true => !40407
		DELETE /subjects/s/versions/latest?permanent=true => !40407
		DELETE /subjects/s/versions/latest => 2
		DELETE /subjects/s/versions/2 => !40406
		restart
		GET /subjects/s/versions => [1]
		GET /subjects/s/versions?deleted=true => [1,2]
		GET /subjects/s/versions?deletedOnly=true => [2]
		GET /subjects/s/versions?deleted=true&deletedAsNegative=true => [1,-2]
		GET /subjects/s/versions/2 => !40402
		GET /subjects/s/versions/2?deleted=true => {"id":2,"deleted":true}
		GET /subjects/s/versions/latest => {"version":1}
		GET /schemas/ids/2 => {"schema":$B}
		GET /schemas/ids/2/subjects => []
		GET /schemas/ids/2/versions?deleted=true => [{"version":2}]
		POST /subjects/s $B => !40403
		POST /subjects/s?deleted=true $B => {"version":2}
		POST /subjects/s/versions $C => {"id":3,"version":3}
		DELETE /subjects/s/versions/2?permanent=true => 2
		DELETE /subjects/s/versions/2?permanent=true => !40402
		GET /schemas/ids/2 => !40403
		DELETE /subjects/s/versions/1 => 1
		GET /config/s => {"compatibilityLevel":"FULL"}
		DELETE /subjects/s/versions/3 => 3
		GET /config/s => {"compatibilityLevel":"FULL"}
		GET /subjects/s/versions => !40401
		GET /subjects/s/versions/latest => !40401
		DELETE /subjects/s/versions/latest => !40402
		GET /subjects => []
		DELETE /subjects/s/versions/3?permanent=true => 3
		GET /config/s => {"compatibilityLevel":"FULL"}
		DELETE /subjects/s/versions/1?permanent=true => 1
		GET /config/s => !40408
	`)
}

func TestDeleteSubjects(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s/versions $B => {"id":2}
		POST /subjects/t/versions $A => {"id":1}
		PUT /config/s {"compatibility":"FULL"} => {}
		PUT /mode/s {"mode":"READWRITE"} => {}
		DELETE /subjects/none => !40401
		DELETE /subjects/s?permanent=true => !40405
		DELETE /subjects/s/versions/1 => 1
		DELETE /subjects/s => [2]
		DELETE /subjects/s => !40404
		restart
		GET /config/s => {"compatibilityLevel":"FULL"}
		GET /mode/s => {"mode":"READWRITE"}
		GET /subjects => ["t"]
		GET /subjects?deleted=true => ["s","t"]
		GET /subjects?deletedOnly=true => ["s"]
		GET /schemas?deleted=true&subjectPrefix=s => [{"deleted":true},{"deleted":true}]
		POST /subjects/s $A => !40401
		# Deleted versions do not count for compatibility, but their numbers stay taken.
		POST /subjects/s/versions $Breaks => {"id":3,"version":3}
		DELETE /subjects/s => [3]
		DELETE /subjects/s?permanent=true => [1,2,3]
		DELETE /subjects/s?permanent=true => !40401
		restart
		GET /config/s => !40408
		GET /mode/s => !40409
		GET /subjects?deleted=true => ["t"]
		GET /schemas/ids/1 => {"schema":$A}
		GET /schemas/ids/2 => !40403
		POST /subjects/s/versions $B => {"id":4,"version":1}
		restart
		GET /subjects/s/versions => [1]
	`)
}

// Redpanda 18561.
func TestRegisteringAfterADeletionAddsAVersion(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1,"version":1}
		DELETE /subjects/s => [1]
		POST /subjects/s/versions $A => {"id":1,"version":2}
		DELETE /subjects/s/versions/2 => 2
		POST /subjects/s/versions $A => {"id":1,"version":3}
		restart
		GET /subjects/s/versions?deleted=true => [3]
		GET /subjects/s/versions/latest => {"id":1,"deleted":false}
	`)
}

func TestReferences(t *testing.T) {
	const uses = `{"schema":$Uses,"references":[{"name":"R","subject":"r","version":1}]}`
	newRegistry(t).run(`
		POST /subjects/u/versions $Uses => !42201
		POST /subjects/u/versions ` + uses + ` => !42201 not registered
		POST /subjects/r/versions $A => {"id":1}
		POST /subjects/u/versions {"schema":$Uses,"references":[{"name":"R","subject":"r"}]} => !42201
		POST /subjects/u/versions {"schema":$Uses,"references":[{"name":"R","subject":"r","version":-1}]} => {"id":2}
		POST /subjects/u/versions ` + uses + ` => {"id":2,"version":1}
		POST /subjects/u ` + uses + ` => {"id":2,"references":[{"name":"R","subject":"r","version":1}]}
		POST /subjects/u $Inlined => {"id":2}
		POST /subjects/u/versions $Inlined => {"id":2}
		restart
		GET /subjects/r/versions/latest/referencedby => [2]
		GET /subjects/u/versions/1/referencedby => []
		GET /subjects/r/versions/2/referencedby => !40402
		DELETE /subjects/r/versions/1 => !42206
		DELETE /subjects/r => !42206
		DELETE /subjects/u => [1]
		GET /subjects/r/versions/1/referencedby => []
		DELETE /subjects/r => [1]
		POST /subjects/v/versions ` + uses + ` => !42201
		# Id 2 is still served, so nothing else may become version 1 of r.
		DELETE /subjects/r?permanent=true => [1]
		POST /subjects/r/versions $Breaks => {"version":2}
	`)
}

func TestNormalizationAndLookups(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/j/versions {"schemaType":"JSON","schema":$Shuffle} => {"id":1,"schema":$Shuffle}
		POST /subjects/j {"schemaType":"JSON","schema":$Sorted} => {"id":1}
		POST /subjects/j/versions {"schemaType":"JSON","schema":$Sorted} => {"id":2}
		POST /subjects/k/versions?normalize=true {"schemaType":"JSON","schema":$Shuffle} => {"id":2,"schema":$Sorted}
		PUT /config/l {"normalize":true} => {"normalize":true}
		POST /subjects/l/versions {"schemaType":"JSON","schema":$Shuffle} => {"id":2}
		POST /subjects/a/versions {"schema":"\"string\""} => {"id":3}
		POST /subjects/a {"schema":"{\"type\":\"string\",\"avro.java.string\":\"String\"}"} => {"id":3}
	`)
}

func TestCompatibilityRoutes(t *testing.T) {
	newRegistry(t).run(`
		POST /compatibility/subjects/s/versions $A => {"is_compatible":true,"messages":null}
		POST /compatibility/subjects/s/versions/latest $A => {"is_compatible":true}
		POST /compatibility/subjects/s/versions/1 $A => !40402
		POST /compatibility/subjects/s/versions/x $A => !42202
		PUT /config/s {"compatibility":"NONE"} => {}
		POST /subjects/s/versions $A => {}
		POST /subjects/s/versions $Breaks => {}
		POST /compatibility/subjects/s/versions/1 $Breaks => {"is_compatible":true}
		DELETE /config/s => {"compatibilityLevel":"NONE"}
		POST /compatibility/subjects/s/versions/1 $Breaks => {"is_compatible":false,"messages":null}
		POST /compatibility/subjects/s/versions/latest?verbose=true $Breaks => {"is_compatible":true,"messages":[]}
		POST /compatibility/subjects/s/versions $Breaks => {"is_compatible":true}
		PUT /config/s {"compatibility":"BACKWARD_TRANSITIVE"} => {}
		POST /compatibility/subjects/s/versions $Breaks => {"is_compatible":false}
		POST /compatibility/subjects/s/versions {"schema":"{"} => !42201
		POST /compatibility/subjects/s/versions?verbose=true {"schema":"{"} => {"is_compatible":false}
		GET /subjects/s/versions => [1,2]
	`)
}
