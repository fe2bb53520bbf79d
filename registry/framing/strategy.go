package framing

import "strings"

// Strategy says which subject a record's schema must belong to.
type Strategy uint8

// Confluent's strategies.
const (
	TopicName Strategy = iota
	RecordName
	TopicRecordName
)

// StrategyNamed takes the name of Confluent's class, with or without its package. Any other name gives
// the default, TopicName.
func StrategyNamed(class string) Strategy {
	switch class[strings.LastIndexByte(class, '.')+1:] {
	case "RecordNameStrategy":
		return RecordName
	case "TopicRecordNameStrategy":
		return TopicRecordName
	}
	return TopicName
}

// Subject takes the name of the record's type, which TopicName ignores.
func (s Strategy) Subject(topic string, role Role, recordName string) string {
	switch s {
	case RecordName:
		return recordName
	case TopicRecordName:
		return topic + "-" + recordName
	}
	return topic + "-" + string(role)
}
