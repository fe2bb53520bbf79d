package rest_test

import "testing"

func TestConfig(t *testing.T) {
	newRegistry(t).run(`
		GET /config => {"compatibilityLevel":"BACKWARD"}
		GET /config/s => !40408
		GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"BACKWARD"}
		DELETE /config/s => !40401
		PUT /config {"compatibility":"SIDEWAYS"} => !42203
		PUT /config {"compatibility":""} => !42203
		PUT /config {"compatibilityPolicy":"LAX"} => !42203
		PUT /config {"normalize":[]} => !400 normalize
		PUT /config {} => {}
		PUT /config/ {"compatibility":"full","unknown":1} => {"compatibility":"full","unknown":null}
		PUT /config/s {"normalize":true} => {"normalize":true,"compatibility":null}
		GET /config/s => {"compatibilityLevel":"FULL","normalize":true}
		PUT /config/s {"compatibility":"NONE","compatibilityPolicy":"lenient"} => {}
		restart
		GET /config/s => {"compatibilityLevel":"NONE","normalize":true,"compatibilityPolicy":"LENIENT"}
		PUT /config/s {"normalize":null} => {}
		DELETE /config/s => {"compatibilityLevel":"NONE","normalize":null}
		GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL"}
		DELETE /config => {"compatibilityLevel":"FULL"}
		DELETE /config => {"compatibilityLevel":"BACKWARD"}
		GET /subjects => []
	`)
}

func TestSettingsFallBackThroughContexts(t *testing.T) {
	newRegistry(t).run(`
		PUT /config {"compatibility":"FULL"} => {}
		GET /config/:.c:s?defaultToGlobal=true => {"compatibilityLevel":"BACKWARD"}
		PUT /config/:.__GLOBAL: {"compatibility":"NONE","normalize":true} => {}
		GET /config/:.c:s?defaultToGlobal=true => {"compatibilityLevel":"NONE"}
		GET /config/s?defaultToGlobal=true => {"compatibilityLevel":"FULL","normalize":true}
		GET /config/:.c: => !40408
		PUT /contexts/.c/config {"compatibility":"FORWARD"} => {}
		GET /config/:.c: => {"compatibilityLevel":"FORWARD"}
		GET /contexts/.c/config/s?defaultToGlobal=true => {"compatibilityLevel":"FORWARD"}
		PUT /mode/:.__GLOBAL: {"mode":"READONLY"} => {}
		POST /subjects/:.c:s/versions $A => !42205
		PUT /mode/:.c: {"mode":"READWRITE"} => {}
		POST /subjects/:.c:s/versions $A => {"id":1}
		GET /contexts => [".",".c"]
	`)
}

func TestReadOnlyModes(t *testing.T) {
	newRegistry(t).run(`
		GET /mode => {"mode":"READWRITE"}
		GET /mode/s => !40409
		GET /mode/s?defaultToGlobal=true => {"mode":"READWRITE"}
		DELETE /mode/s => !40401
		PUT /mode {"mode":"WRITEONLY"} => !42204
		PUT /mode {} => !42204
		POST /subjects/s/versions $A => {"id":1}
		PUT /mode {"mode":"readonly"} => {"mode":"readonly"}
		restart
		GET /mode => {"mode":"READONLY"}
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s/versions $B => !42205
		DELETE /subjects/s => !42205
		DELETE /subjects/s/versions/1 => !42205
		PUT /config/s {"compatibility":"NONE"} => !42205
		DELETE /config => !42205
		POST /compatibility/subjects/s/versions $B => {"is_compatible":true}
		PUT /mode/s {"mode":"READWRITE"} => {}
		POST /subjects/s/versions $B => {"id":2}
		PUT /mode {"mode":"READONLY_OVERRIDE"} => {}
		GET /mode/s => {"mode":"READONLY_OVERRIDE"}
		POST /subjects/s/versions $C => !42205
		DELETE /mode => {"mode":"READONLY_OVERRIDE"}
		DELETE /mode/s => {"mode":"READWRITE"}
		POST /subjects/s/versions $C => {"id":3}
	`)
}

func TestImport(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions {"schema":$A,"id":0} => {"id":1}
		POST /subjects/s/versions {"schema":$A,"id":1} => {"id":1}
		POST /subjects/s/versions {"schema":$B,"id":7} => !42205 not in import mode
		PUT /mode {"mode":"IMPORT"} => !42205
		PUT /mode/s {"mode":"IMPORT"} => !42205
		PUT /mode/new {"mode":"IMPORT"} => {}
		PUT /mode/:.c: {"mode":"IMPORT"} => {}
		PUT /mode?force=true {"mode":"IMPORT"} => {}
		POST /subjects/s/versions $B => !42205
		POST /subjects/s/versions {"schema":$Breaks,"id":100,"version":5} => {"id":100,"version":5,"metadata":null}
		POST /subjects/s/versions {"schema":$Breaks,"id":100,"version":5} => {"id":100,"version":5}
		POST /subjects/s/versions {"schema":$B,"id":50,"version":3} => {"id":50,"version":3}
		POST /subjects/s/versions {"schema":$C,"id":51,"version":3} => !42205
		POST /subjects/t/versions {"schema":$C,"id":50} => !42205 another schema
		POST /subjects/t/versions {"schema":$Spaced,"id":1} => {"id":1,"version":1}
		POST /subjects/t/versions {"schema":$A,"id":60} => {"id":60,"version":2}
		restart
		GET /subjects/s/versions => [1,3,5]
		DELETE /mode => {"mode":"IMPORT"}
		POST /subjects/u/versions $C => {"id":101}
		POST /subjects/s/versions $C => {"id":101,"version":6}
	`)
}

func TestImportCannotGiveADeletedIDToAnotherSchema(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		DELETE /subjects/s => [1]
		PUT /mode {"mode":"IMPORT"} => {}
		POST /subjects/t/versions {"schema":$B,"id":1} => !42205
		DELETE /subjects/s?permanent=true => [1]
		restart
		POST /subjects/t/versions {"schema":$B,"id":1} => !42205 which was deleted
		POST /subjects/t/versions {"schema":$A,"id":1} => {"id":1}
		POST /subjects/u/versions {"schema":$B,"id":2} => {"id":2}
		DELETE /subjects/t => [1]
		DELETE /subjects/t?permanent=true => [1]
		# force=true releases the ids only once the context is empty.
		PUT /mode?force=true {"mode":"IMPORT"} => {}
		POST /subjects/t/versions {"schema":$C,"id":1} => !42205
		DELETE /subjects/u => [1]
		DELETE /subjects/u?permanent=true => [1]
		PUT /mode?force=true {"mode":"IMPORT"} => {}
		restart
		POST /subjects/t/versions {"schema":$C,"id":1} => {"id":1}
	`)
}

func TestTheLastIDAndVersion(t *testing.T) {
	newRegistry(t).run(`
		PUT /mode {"mode":"IMPORT"} => {}
		POST /subjects/s/versions {"schema":$A,"id":2147483647,"version":2147483647} => {}
		DELETE /mode => {}
		POST /subjects/s/versions $B => !42205 highest version
		POST /subjects/t/versions $B => !42205 highest id
	`)
}

func TestAliases(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		PUT /config/short {"alias":"s"} => {"alias":"s"}
		GET /config/short => {"alias":"s"}
		GET /subjects/short/versions/1 => {"subject":"s"}
		POST /subjects/short/versions $B => {"subject":"s","version":2}
		POST /subjects/short $B => {"subject":"s"}
		POST /compatibility/subjects/short/versions/latest $Breaks => {"is_compatible":false}
		GET /subjects => ["s"]
		PUT /config/:.c:short {"alias":"s"} => {}
		GET /subjects/:.c:short/versions => !40401
		PUT /config/:.c:short {"alias":":.:s"} => {}
		GET /subjects/:.c:short/versions => [1,2]
		PUT /config/short {"alias":""} => {}
		GET /subjects/short/versions => !40401
	`)
}

func TestContexts(t *testing.T) {
	newRegistry(t).run(`
		GET /contexts => ["."]
		POST /subjects/:.:s/versions $A => {"id":1,"subject":"s"}
		POST /subjects/:.c:t/versions $B => {"id":1,"subject":":.c:t"}
		POST /contexts/.c/subjects/r/versions $A => {"id":2,"subject":":.c:r"}
		POST /contexts/c/subjects/u/versions {"schema":$Uses,"references":[{"name":"R","subject":"r","version":1}]} => {"id":3}
		restart
		GET /contexts => [".",".c"]
		GET /subjects => [":.c:r",":.c:t",":.c:u","s"]
		GET /subjects?subjectPrefix= => ["s"]
		GET /subjects?subjectPrefix=:.c: => [":.c:r",":.c:t",":.c:u"]
		GET /subjects?subjectPrefix=:*:t => [":.c:t"]
		GET /contexts/.c/subjects?subjectPrefix=r => [":.c:r"]
		GET /contexts/./subjects => ["s"]
		GET /schemas => [{"subject":"s"}]
		GET /subjects/t/versions => !40401
		GET /schemas/ids/1 => {"schema":$A}
		GET /schemas/ids/2 => !40403
		GET /schemas/ids/1?subject=:.c: => {"schema":$B}
		GET /schemas/ids/1?subject=t => {"schema":$B}
		GET /contexts/.c/schemas/ids/1 => {"schema":$B}
		GET /contexts/.c/schemas/ids/1/versions => [{"subject":":.c:t"}]
		GET /subjects/:.c:r/versions/1/referencedby => [3]
		DELETE /contexts/.c => !42211
		POST /subjects/:.d:s/versions $A => {"id":1}
		DELETE /subjects/:.d:s => [1]
		DELETE /contexts/.d => !42211
		DELETE /subjects/:.d:s?permanent=true => [1]
		GET /contexts => [".",".c",".d"]
		DELETE /contexts/.d => 204
		restart
		GET /contexts => [".",".c"]
		POST /subjects/:.d:s/versions $B => {"id":2}
	`)
}

func TestMetadataIsInheritedAndMerged(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s/versions {"metadata":{"properties":{"owner":"a","major":1}}} => {"id":2,"schema":$A}
		POST /subjects/s/versions $B => {"id":3,"metadata":{"properties":{"owner":"a","major":"1"}}}
		POST /subjects/s/versions $B => {"id":3,"version":3}
		POST /subjects/s/versions {"schema":$C,"metadata":{}} => {"id":4,"metadata":null}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"major":"1","owner":"a"}}} => {"version":2}
		GET /subjects/s/metadata?key=owner&value=a&key=major&value=1 => {"version":3}
		GET /subjects/s/metadata?key=owner&value=b => !40403
		GET /subjects/none/metadata?key=owner&value=b => !40401
		PUT /config/t {"defaultMetadata":{"properties":{"a":"default","b":"default"},"sensitive":["x"]}} => {}
		PUT /config/t {"overrideMetadata":{"properties":{"c":"override"},"tags":{"R.a":["PII"]}}} => {}
		POST /subjects/t/versions {"schema":$A,"metadata":{"properties":{"b":"own","c":"own"}}} => {"version":1}
		POST /subjects/t/versions {"schema":$A,"metadata":{"properties":{"b":"own","c":"own"}}} => {"version":1}
		restart
		POST /subjects/t/versions $A => {"version":1}
		GET /subjects/t/versions/1 => {"metadata":{"properties":{"a":"default","b":"own","c":"override"},"tags":{"R.a":["PII"]},"sensitive":["x"]}}
	`)
}

func TestRuleSets(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions {"schema":$A,"ruleSet":{"domainRules":[{"type":"CEL"}]}} => !42210
		POST /subjects/s/versions {"schema":$A,"ruleSet":{"domainRules":[{"name":"a","type":"CEL","mode":"UPGRADE"}]}} => !42210
		PUT /config/s {"defaultRuleSet":{"migrationRules":[{"name":"a","type":"CEL","mode":"READ"}]}} => !42210
		PUT /config/s {"defaultRuleSet":{"domainRules":[{"name":"a","type":"CEL","expr":"default"},{"name":"b","type":"CEL"}]}} => {}
		POST /subjects/s/versions {"schema":$A,"ruleSet":{"domainRules":[{"name":"a","type":"CEL","expr":"own"}]}} => {"id":1}
		restart
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s/versions $B => {"ruleSet":{"domainRules":[{"name":"b","kind":"TRANSFORM","mode":"WRITEREAD"},{"expr":"own"}]}}
		GET /schemas?ruleType=CEL&latestOnly=true => [{"id":2}]
		GET /schemas?ruleType=JSONATA => []
	`)
}

func TestExplicitVersions(t *testing.T) {
	newRegistry(t).run(`
		POST /subjects/s/versions {"schema":$A,"version":2} => !42201
		POST /subjects/s/versions {"schema":$A,"version":1} => {"id":1,"metadata":{"properties":{"confluent:version":"1"}}}
		POST /subjects/s/versions {"schema":$A,"version":1} => {"id":1,"version":1}
		POST /subjects/s/versions $A => {"id":1}
		POST /subjects/s $A => {"id":1}
		POST /subjects/s/versions {"schema":$B,"version":1} => !42201
		POST /subjects/s/versions $B => {"id":2,"metadata":{"properties":{"confluent:version":"2"}}}
		# With -1, an earlier schema becomes the latest again.
		POST /subjects/s/versions {"schema":$A,"version":-1} => {"id":3,"version":3}
		POST /subjects/s/versions {"schema":$A,"version":-1} => {"id":3,"version":3}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"confluent:version":"1"}}} => {"version":1}
		POST /subjects/s {"schema":$A,"metadata":{"properties":{"confluent:version":"2"}}} => !40403
		POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"confluent:version":"4"}}} => {"version":4}
		POST /subjects/s/versions {"schema":$A,"version":-2} => !42202
	`)
}

func TestCompatibilityGroups(t *testing.T) {
	newRegistry(t).run(`
		PUT /config/s {"compatibilityGroup":"major"} => {}
		POST /subjects/s/versions {"schema":$A,"metadata":{"properties":{"major":"1"}}} => {"version":1}
		POST /subjects/s/versions $Breaks => !409
		POST /subjects/s/versions {"schema":$Breaks,"metadata":{"properties":{"major":"2"}}} => {"version":2}
		POST /subjects/s/versions {"schema":$Breaks,"metadata":{"properties":{"major":"1"}}} => !409 version 1
	`)
}
