package rest_test

import "testing"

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
