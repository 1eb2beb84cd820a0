package schema

import (
	"fmt"
	"strings"
)

// Strategy derives the subject of a key or value. Its values are the names of Confluent's classes.
type Strategy string

const strategyPackage = "io.confluent.kafka.serializers.subject."

// The subject naming strategies.
const (
	TopicNameStrategy       Strategy = strategyPackage + "TopicNameStrategy"       // orders-value
	RecordNameStrategy      Strategy = strategyPackage + "RecordNameStrategy"      // shop.Order
	TopicRecordNameStrategy Strategy = strategyPackage + "TopicRecordNameStrategy" // orders-shop.Order
)

// Part is the key or the value of a record.
type Part string

// The parts of a record that have a schema.
const (
	Key   Part = "key"
	Value Part = "value"
)

// ParseStrategy accepts the name of a strategy's class, with or without its package.
func ParseStrategy(name string) (Strategy, error) {
	switch s := Strategy(strategyPackage + strings.TrimPrefix(name, strategyPackage)); s {
	case TopicNameStrategy, RecordNameStrategy, TopicRecordNameStrategy:
		return s, nil
	}
	return "", fmt.Errorf("unknown subject name strategy %q; use TopicNameStrategy, RecordNameStrategy or TopicRecordNameStrategy", name)
}

// Subject returns the subject for a part of a topic's records. recordName is the result of Schema.Name, or the full name of
// a Protobuf message. The empty Strategy is TopicNameStrategy.
func (s Strategy) Subject(topic string, part Part, recordName string) (string, error) {
	switch {
	case s != RecordNameStrategy && s != TopicRecordNameStrategy:
		return topic + "-" + string(part), nil
	case recordName == "":
		return "", fmt.Errorf("%s needs a schema with a name; use an Avro record, or give the JSON Schema a title",
			s[len(strategyPackage):])
	case s == RecordNameStrategy:
		return recordName, nil
	}
	return topic + "-" + recordName, nil
}
