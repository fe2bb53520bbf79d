package rules

import (
	"fmt"
	"strconv"
	"strings"

	"kaas/meta"
)

// Rule names a reason for which a change is refused.
type Rule uint8

// The rules of topics are in the order in which they are checked, which is Apache Kafka's.
const (
	TopicNameTaken Rule = iota + 1
	TopicRenamed
	MetadataTopic
	InvalidTopicName
	TopicInTrash
	TopicExists
	NameReserved
	NameCollides
	InvalidConfig
	InvalidStorage
	NoPartitions
	InternalTopicGrows
	SchemasTopicGrows
	PartitionsShrink
	TooManyPartitions

	DeletionDisabled
	InternalTopicDeleted
	SchemasTopicDeleted
	Unmanaged

	Unresolved
	InvalidSpec

	UserNameTaken
	OutsidePrefixes
	TooManyACLs
	ForeignSecret
	BrokersSecret
	SecretNotFound
	InvalidSecret
	InvalidQuotaOverride
	InvalidACLHost
	UnmatchedACLHost
	NoAuthorizer

	BrokersTaken
	ConfigNameTaken
	UnknownBroker
	InvalidSetting
	TooManyQuotas

	OfNoSet
	OfOtherSet
	MarkedToStay

	SubjectTaken
	RegistryOff
)

// wording has the reason and the message of the condition Ready. The commands print the same.
var wording = map[Rule]struct{ reason, message string }{
	TopicNameTaken: {"TopicNameConflict",
		"topic {name} belongs to the older KafkaTopic {other}; give this one another spec.topicName or remove it"},
	TopicRenamed: {"TopicNameImmutable",
		"spec.topicName says {name}, but the topic was created as {other} and can't be renamed"},
	MetadataTopic:    {"InvalidTopicName", "the name {name} is that of Kafka's metadata log"},
	InvalidTopicName: {"InvalidTopicName", "{cause}"},
	TopicInTrash: {"TopicNameConflict", `topic {name} of the set "{other}" is in the trash; ` +
		"add --take-over {other} to get its records, or run kaas trash purge to start empty"},
	TopicExists:  {"TopicNameConflict", "topic {name} exists, and has another resource"},
	NameReserved: {"NameReserved", "{cause}"},
	NameCollides: {"TopicNameCollision",
		"topic {name} collides with {other}: names that differ only in '.' and '_' cannot coexist"},
	InvalidConfig:  {"InvalidConfig", "{cause}"},
	InvalidStorage: {"InvalidStorage", "{cause}"},
	NoPartitions:   {"InvalidPartitionCount", "spec.partitions is {want}; a topic has at least 1"},
	InternalTopicGrows: {"InvalidPartitionCount", "spec.partitions is {want}, but the internal topic {name} " +
		"cannot grow: its existing keys would map to other partitions; set it back to {have}"},
	SchemasTopicGrows: {"InvalidPartitionCount", "spec.partitions is {want}, but {cause}, and must have one partition"},
	PartitionsShrink: {"InvalidPartitionCount",
		"spec.partitions is {want}, but the topic has {have} and partitions cannot be removed"},
	TooManyPartitions: {ReasonTooManyPartitions,
		"spec.partitions is {want}; all topics would have {have} partitions, the limit is {limit}"},

	DeletionDisabled:     {"DeletionDisabled", "delete.topic.enable is false"},
	InternalTopicDeleted: {"InternalTopic", "the internal topic {name} cannot be pruned"},
	SchemasTopicDeleted:  {"SchemasTopic", "{cause}, which is on"},
	Unmanaged:            {"Unmanaged", "its annotation strimzi.io/managed is false"},

	Unresolved:  {meta.ReasonUnresolved, "{cause}"},
	InvalidSpec: {"InvalidSpec", "{cause}"},

	UserNameTaken: {"UserNameConflict",
		"user {name} belongs to the older KafkaUser {other}; give this one another spec.userName or remove it"},
	OutsidePrefixes:      {meta.ReasonOutsidePrefixes, "{cause}"},
	TooManyACLs:          {"InvalidSpec", "the user has {want} ACL entries, and the limit is {limit}"},
	ForeignSecret:        {"SecretConflict", "Secret {other} {cause}; name another Secret"},
	BrokersSecret:        {"InvalidSecret", "Secret {other} holds the broker's passwords, and no user's"},
	SecretNotFound:       {"SecretNotFound", "there is no Secret {other}, which spec.authentication.password names"},
	InvalidSecret:        {"InvalidSecret", "{cause}"},
	InvalidQuotaOverride: {"InvalidQuotaOverride", "{cause}"},
	InvalidACLHost:       {"InvalidACLHost", "{cause}"},
	UnmatchedACLHost:     {"UnmatchedACLHost", "{cause}"},
	NoAuthorizer:         {"NoAuthorizer", "{cause}"},

	BrokersTaken: {"BrokerConfigConflict",
		"the older KafkaBrokerConfig {other} applies to the same brokers; merge the two"},
	ConfigNameTaken: {"ConfigConflict", "the older {kind} {other} applies to the same name; merge the two"},
	UnknownBroker:   {"InvalidSpec", "spec.brokerId is {name}, and there is no such broker"},
	InvalidSetting:  {"InvalidConfig", "{cause}"},
	TooManyQuotas: {"TooManyQuotas",
		"There are {have} KafkaQuota resources, which is the limit; remove some, or use a default."},

	OfNoSet: {"SetConflict", "no set owns the resource, so none prunes it"},
	OfOtherSet: {"SetConflict", `the set "{other}" owns the resource, and would prune it; ` +
		"to move it here, add --take-over {other}, and remove its manifest there"},
	MarkedToStay: {"MarkedToStay", "{other} protects it from pruning; first apply its manifest with a value that allows that"},

	SubjectTaken: {"SubjectConflict", "the older KafkaSchema {other} has the same subject; remove one of the two"},
	RegistryOff:  {"RegistryOff", "the broker's schema registry is off; start it with --schema-registry"},
}

// ReasonTooManyPartitions is also the reason for partitions that do not fit into memory.
const ReasonTooManyPartitions = "TooManyPartitions"

// Refusal is a broken rule, with the values that its wording needs.
type Refusal struct {
	Rule Rule
	Kind meta.Kind
	// Name is the resource's name in Kafka. Other names what is in its way.
	Name, Other       string
	Have, Want, Limit int64
	Cause             error
}

// because returns nil for a nil cause.
func because(rule Rule, cause error) *Refusal {
	if cause == nil {
		return nil
	}
	return &Refusal{Rule: rule, Cause: cause}
}

// Reason is the reason of the condition Ready.
func (r *Refusal) Reason() string { return r.Rule.Reason() }

// Reason is the reason of the condition Ready.
func (r Rule) Reason() string { return wording[r].reason }

// Error is the message of the condition Ready.
func (r *Refusal) Error() string { return r.Fill(wording[r.Rule].message) }

func (r *Refusal) Unwrap() error { return r.Cause }

// Fill puts the values into a text that names them in braces, such as {name}.
func (r *Refusal) Fill(text string) string {
	return strings.NewReplacer(
		"{kind}", string(r.Kind), "{name}", r.Name, "{other}", r.Other, "{cause}", fmt.Sprint(r.Cause),
		"{have}", strconv.FormatInt(r.Have, 10), "{want}", strconv.FormatInt(r.Want, 10),
		"{limit}", strconv.FormatInt(r.Limit, 10),
	).Replace(text)
}

// isResolved refuses a spec of which the store could not read every field.
func isResolved(d *decision) *Refusal {
	unresolved := *meta.PartsOf(d.After).Unresolved
	if len(unresolved) == 0 {
		return nil
	}
	rule, more := Unresolved, ""
	message := strings.Join(unresolved, ", ")
	switch d.After.ResourceKind() {
	case meta.KindTopic, meta.KindBrokerConfig:
		more = ", and retention and compaction are off"
	case meta.KindUser:
		more = ", except its deny rules"
		if rest, outside := strings.CutPrefix(message, meta.ReasonOutsidePrefixes+": "); outside {
			rule, message = OutsidePrefixes, rest
		}
	}
	return because(rule, fmt.Errorf("%s; until the manifest is corrected, changes of the spec are not applied%s", message, more))
}
