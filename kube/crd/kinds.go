package crd

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/meta"
)

// described has what a CRD needs beyond the table of kinds, for each of its rows and for KafkaCluster.
var described = []resourceKind{
	{
		kind: meta.KindTopic, short: "kt",
		doc:   "A Kafka topic.",
		rules: withStatus(topicRules),
		validations: []Rule{
			{topicName + ".size() <= " + fmt.Sprint(meta.MaxTopicNameLength), fmt.Sprintf("a topic's name has at most %d characters", meta.MaxTopicNameLength)},
			// What was made counts, not what an earlier edit asked for: a refused edit can be
			// taken back.
			{"!has(oldSelf.status) || !has(oldSelf.status.topicName) || " + topicName + " == oldSelf.status.topicName", "a topic can't be renamed: spec.topicName is immutable"},
			{"!has(oldSelf.status) || !has(oldSelf.status.partitionCount) || !has(self.spec) || !has(self.spec.partitions) || self.spec.partitions >= oldSelf.status.partitionCount", "partitions cannot be removed: spec.partitions is less than the topic has"},
		},
		columns: []column{
			{Name: "Topic", Type: "string", JSONPath: ".status.topicName"},
			{Name: "Partitions", Type: "integer", JSONPath: ".status.partitionCount"},
			{Name: "Tiered", Type: "string", JSONPath: `.status.config.remote\.storage\.enable`, Priority: 1},
		},
	},
	{
		kind: meta.KindUser, short: "ku",
		doc:   "A Kafka user with its credentials, ACLs and quotas.",
		rules: withStatus(userRules),
		columns: []column{
			{Name: "Authentication", Type: "string", JSONPath: ".spec.authentication.type"},
			{Name: "Secret", Type: "string", JSONPath: ".status.secret"},
		},
	},
	{
		kind: meta.KindBrokerConfig, short: "kbc",
		doc: "Dynamic configuration of one broker or of all brokers.",
		rules: withStatus(fieldRules{
			"spec.brokerId": {"The broker id. If omitted, the configuration applies to all brokers.", func(s *Schema) { s.Minimum = number(0) }},
			"spec.config":   {"Configuration values by Kafka's dotted key or its camelCase form: strings, numbers, booleans or lists.", config},
			"status.config": {doc: "The configuration in effect."},
		}),
		columns: []column{{Name: "Broker", Type: "integer", JSONPath: ".spec.brokerId"}},
	},
	{
		kind: meta.KindGroupConfig, short: "kgc",
		doc: "The configuration of one consumer, share or streams group.", rules: withStatus(namedConfigRules("group")),
	},
	{
		kind: meta.KindClientMetrics, short: "kcm",
		doc: "The configuration of one client metrics subscription (KIP-714).", rules: withStatus(namedConfigRules("subscription")),
	},
	{
		kind: meta.KindQuota, short: "kq",
		doc: "The client quotas of the default user, a client id, a user with a client id, or an IP address.",
		rules: withStatus(fieldRules{
			"spec.name":     {doc: "The entity: users/<default>, clients/ID, users/NAME/clients/ID or ips/ADDRESS. <default> may stand for each name."},
			"spec.config":   {"producer_byte_rate, consumer_byte_rate, request_percentage and controller_mutation_rate, or connection_creation_rate for an address.", config},
			"status.config": {doc: "The quotas in effect."},
		}),
		columns: []column{{Name: "Entity", Type: "string", JSONPath: ".spec.name"}},
	},
	schemaKind,
	clusterKind,
}

// topicName is KafkaTopic.KafkaName in CEL.
const topicName = "(has(self.spec) && has(self.spec.topicName) && self.spec.topicName != '' ? self.spec.topicName : self.metadata.name)"

var topicRules = fieldRules{
	"spec.topicName": {"The topic name, if it is not a valid RFC 1123 name. Immutable. Defaults to metadata.name.", func(s *Schema) {
		s.Pattern, s.MaxLength = "^[a-zA-Z0-9._-]*$", number(meta.MaxTopicNameLength)
		s.Validations = []Rule{{"self != '.' && self != '..'", "'.' and '..' are not valid topic names"}}
	}},
	"spec.partitions": {"Number of partitions. It can only increase. Defaults to the broker's num.partitions when the topic is first reconciled.", func(s *Schema) {
		s.Minimum, s.Maximum = number(1), number(math.MaxInt32)
	}},
	"spec.replicas":             {doc: "Accepted and ignored: kaas keeps one copy of each partition."},
	"spec.config":               {"Topic configuration overrides by Kafka's dotted key or its camelCase form: strings, numbers, booleans or lists.", config},
	"spec.storage":              {doc: "Where partitions are created in cluster mode."},
	"spec.storage.volumes":      {doc: "The volumes that new partitions may use, by the names in the KafkaCluster's status. Defaults to any. Existing partitions stay where they are."},
	"status.storage":            {doc: "Where the partitions are, if the cluster has several volumes or the topic names some."},
	"status.storage.volumes":    {doc: "The volumes that new partitions may use."},
	"status.storage.partitions": {doc: "The number of partitions, by volume."},
	"status.storage.waiting":    {doc: "The number of partitions that wait for a broker with one of these volumes."},
	"status.topicId":            {doc: "The topic id, assigned at creation."},
	"status.topicName":          {"The name with which the topic was created.", func(s *Schema) { s.MaxLength = number(meta.MaxTopicNameLength) }},
	"status.partitionCount":     {doc: "The current number of partitions."},
	"status.config":             {doc: "The overrides in effect, by dotted key."},
}

func namedConfigRules(of string) fieldRules {
	return fieldRules{
		"spec.name":     {doc: "The name of the " + of + ", if it is not a valid RFC 1123 name. Defaults to metadata.name."},
		"spec.config":   {"Configuration values by Kafka's dotted key or its camelCase form: strings, numbers, booleans or lists.", config},
		"status.config": {doc: "The configuration in effect."},
	}
}

// withStatus adds what every status has.
func withStatus(rules fieldRules) fieldRules {
	rules = maps.Clone(rules)
	rules["status.observedGeneration"] = fieldRule{doc: "The metadata.generation that this status describes."}
	rules["status.conditions"] = fieldRule{doc: "Conditions of the resource. Ready reports whether the spec is in effect."}
	return rules
}

var conditionRules = fieldRules{
	"type":               {doc: "The type of the condition."},
	"status":             {"True, False or Unknown.", func(s *Schema) { s.Enum = []string{"True", "False", "Unknown"} }},
	"reason":             {doc: "A machine-readable reason, in one word."},
	"message":            {doc: "A human-readable explanation."},
	"observedGeneration": {doc: "The metadata.generation that this condition describes."},
	"lastTransitionTime": {doc: "When the status of the condition last changed."},
}

// config is an object whose values may be of any scalar type, or lists: a structural
// schema has no word for that.
func config(s *Schema) { s.AdditionalProperties = &Schema{PreserveUnknown: true} }

var userRules = fieldRules{
	"spec.userName":        {doc: "The user name, if it is not a valid RFC 1123 name. Defaults to metadata.name, or to CN=<metadata.name> for the types tls and tls-external. '*' matches all users."},
	"spec.authentication":  {"How the user authenticates. If omitted, the user cannot log in.", authentication},
	"spec.authorization":   {"The ACLs of the user.", authorization},
	"spec.quotas":          {"Quotas per broker. The annotation kaas.io/quota-override, if present, replaces them.", quotas},
	"spec.template":        {"Strimzi's template for the generated Secret. Accepted and ignored.", template},
	"status.secret":        {doc: "The Secret that holds the password."},
	"status.passwordCheck": {"The SCRAM keys of the user's newest password. Only a standalone broker writes them.", passwordCheck},
}

func authentication(s *Schema) {
	keys := &Schema{Type: "object", Description: "SCRAM keys derived from the password (RFC 5802). Written by admin requests."}
	bothScramKeys(keys)
	keys.AnyOf, keys.Required = []*Schema{{Required: keys.Required}, {Required: []string{"sha256"}}}, nil
	s.Properties = map[string]*Schema{
		"type":         {Type: "string", Enum: []string{auth.TypeScramSHA512, auth.TypeTLS, "tls-external"}, Description: "The authentication type. If omitted, the user has only ACLs and quotas and cannot log in."},
		"password":     passwordReference(),
		"scram":        keys,
		"validityDays": {Type: "integer", Format: "int32", Description: "A Strimzi field. Accepted and ignored."},
		"renewalDays":  {Type: "integer", Format: "int32", Description: "A Strimzi field. Accepted and ignored."},
	}
}

func passwordReference() *Schema {
	nameAndKey := func() map[string]*Schema {
		return map[string]*Schema{
			"name": {Type: "string", MinLength: number(1), Description: "The name of the Secret."},
			"key":  {Type: "string", Description: "The key within the Secret. Defaults to password."},
		}
	}
	reference := &Schema{Type: "object", Required: []string{"name"}, Properties: nameAndKey()}
	reference.Properties["optional"] = &Schema{Type: "boolean", Description: "Accepted and ignored: the Secret is always required."}
	s := &Schema{
		Type: "object", Description: "The Secret that holds the password, given by name and key or by valueFrom. If omitted, a password is generated.", Properties: nameAndKey(),
		AnyOf: []*Schema{{Required: []string{"name"}}, {Required: []string{"valueFrom"}}},
		Not:   anyPair("valueFrom", "name", "valueFrom", "key"),
	}
	s.Properties["valueFrom"] = &Schema{Type: "object", Required: []string{"secretKeyRef"}, Properties: map[string]*Schema{"secretKeyRef": reference}}
	return s
}

// anyPair matches an object that has both fields of one of the pairs.
func anyPair(names ...string) *Schema {
	s := &Schema{}
	for pair := range slices.Chunk(names, 2) {
		s.AnyOf = append(s.AnyOf, &Schema{Required: pair})
	}
	return s
}

func template(s *Schema) {
	texts := &Schema{Type: "object", AdditionalProperties: &Schema{Type: "string"}}
	metadata := &Schema{Type: "object", Properties: map[string]*Schema{"labels": texts, "annotations": texts}}
	s.Properties = map[string]*Schema{"secret": {Type: "object", Properties: map[string]*Schema{"metadata": metadata}}}
}

func passwordCheck(s *Schema) {
	bothScramKeys(s)
	s.Properties["uid"] = &Schema{Type: "string", Description: "The user for which the keys were derived."}
	s.Properties["requests"] = &Schema{Type: "string", Description: "When an admin request set these keys, and which passwords of Secrets it has revoked."}
	s.Properties["strict"] = &Schema{Type: "boolean", Description: "Keys in the spec count only if a later admin request set them."}
}

// bothScramKeys describes the keys of SCRAM-SHA-512, with those of SCRAM-SHA-256 nested in them.
func bothScramKeys(keys *Schema) {
	scramKeys(keys)
	sha256 := &Schema{Type: "object", Description: "The keys for SCRAM-SHA-256."}
	scramKeys(sha256)
	for _, name := range []string{"storedKey", "serverKey"} { // 32 bytes in base64
		sha256.Properties[name].MinLength, sha256.Properties[name].MaxLength = number(44), number(44)
	}
	sha256.Properties["samePassword"] = &Schema{Type: "boolean", Description: "These keys were derived together with those for SCRAM-SHA-512, and are removed with them."}
	keys.Properties["sha256"] = sha256
}

func scramKeys(s *Schema) {
	key := func() *Schema {
		length := number(int64(base64.StdEncoding.EncodedLen(scram.KeyBytes)))
		return &Schema{Type: "string", Format: "byte", MinLength: length, MaxLength: length}
	}
	s.Required = []string{"iterations", "salt", "serverKey", "storedKey"}
	s.Properties = map[string]*Schema{
		"salt": {Type: "string", Format: "byte", MinLength: number(1)}, "storedKey": key(), "serverKey": key(),
		"iterations": {Type: "integer", Minimum: number(scram.MinIterations)},
	}
}

func quotas(s *Schema) {
	above0 := func(doc string) *Schema {
		return &Schema{Type: "number", Minimum: number(0), ExclusiveMinimum: true, Description: doc}
	}
	s.Properties = map[string]*Schema{
		"producerMaxByteRatePerBroker": above0("Bytes per second."),
		"consumerMaxByteRatePerBroker": above0("Bytes per second."),
		"requestPercentage":            above0("Percentage of one CPU that the user's requests may use."),
		"producerByteRate":             above0("Strimzi's name for producerMaxByteRatePerBroker."),
		"consumerByteRate":             above0("Strimzi's name for consumerMaxByteRatePerBroker."),
		"controllerMutationRate":       {Type: "number", Description: "Partitions per second that the user may create or delete. 0 sets no quota."},
	}
	s.Not = anyPair("producerByteRate", "producerMaxByteRatePerBroker", "consumerByteRate", "consumerMaxByteRatePerBroker")
}

// Names in ACLs are read without regard to case and underscores, so Kafka's
// (DESCRIBE_CONFIGS) and Strimzi's (DescribeConfigs) are both good: no enum says that.
func oneOf(names ...string) string {
	return "(?i)^(" + strings.ToLower(wordBorder.ReplaceAllString(strings.Join(names, "|"), "${1}_?${2}")) + ")$"
}

var wordBorder = regexp.MustCompile("([a-z])([A-Z])")

func authorization(s *Schema) {
	types, operations := writtenNames()
	named := slices.DeleteFunc(slices.Clone(types), func(name string) bool { return name == "cluster" })
	resource := &Schema{
		Type: "object", Required: []string{"type"},
		Properties: map[string]*Schema{
			"type":        {Type: "string", Pattern: oneOf(types...), Description: strings.Join(types, ", ") + "."},
			"name":        {Type: "string", Description: "A resource name, a name prefix or '*'."},
			"patternType": {Type: "string", Pattern: oneOf("literal", "prefix", "prefixed"), Description: "literal (the default) or prefix."},
		},
		AnyOf: []*Schema{
			{Required: []string{"name"}, Properties: map[string]*Schema{"type": {Pattern: oneOf(named...)}, "name": {MinLength: number(1)}}},
			{Properties: map[string]*Schema{"type": {Pattern: oneOf("cluster")}, "name": {Pattern: `^(` + auth.ClusterName + `|\*)?$`}}},
		},
	}
	acl := &Schema{Type: "object", Required: []string{"resource"}, Properties: map[string]*Schema{
		"resource": resource,
		"operations": {Type: "array", MinItems: number(1), ListType: "atomic", Description: strings.Join(operations, ", ") + ".",
			Items: &Schema{Type: "string", Pattern: oneOf(operations...)}},
		"operation": {Type: "string", Pattern: oneOf(operations...), Description: "A single operation, as an alternative to operations."},
		"type":      {Type: "string", Pattern: oneOf("allow", "deny"), Description: "allow (the default) or deny."},
		"host":      {Type: "string", MinLength: number(1), Description: "An address, a subnet, or '*' (the default)."},
	}}
	acl.AnyOf = []*Schema{{Required: []string{"operations"}}, {Required: []string{"operation"}}}
	acl.Not = anyPair("operation", "operations")
	s.Type = "object"
	s.Properties = map[string]*Schema{
		"type": {Type: "string", Enum: []string{"simple"}},
		"acls": {Type: "array", Items: acl, ListType: "atomic"},
	}
}

// writtenNames are the resource types and operations of ACLs as kaas writes them.
func writtenNames() (types, operations []string) {
	bind := func(resource auth.ResourceType, operation auth.Operation) (typeName, operationName string) {
		user := &meta.KafkaUser{}
		_, err := auth.AddBindings(user, nil, []auth.Binding{{Resource: auth.Resource{Type: resource, Name: "x"}, Host: "*", Operation: operation}})
		raw, marshalErr := json.Marshal(user.Spec.Authorization)
		var written struct {
			ACLs []struct {
				Resource   struct{ Type string }
				Operations []string
			}
		}
		if err := errors.Join(err, marshalErr, json.Unmarshal(raw, &written)); err != nil {
			panic("BUG: " + err.Error())
		}
		return written.ACLs[0].Resource.Type, written.ACLs[0].Operations[0]
	}
	for n := range math.MaxInt8 {
		if resource := auth.ResourceType(n); auth.Grantable(resource) {
			name, _ := bind(resource, auth.OperationAll)
			types = append(types, name)
		}
		if operation := auth.Operation(n); operation.Valid() {
			_, name := bind(auth.ResourceTopic, operation)
			operations = append(operations, name)
		}
	}
	return types, operations
}
