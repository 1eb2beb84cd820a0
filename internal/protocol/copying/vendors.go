package copying

import (
	"maps"
	"strings"
)

// forever is a time in milliseconds that every broker accepts, and that no timestamp overflows with.
const forever = "9223372036854"

// vendorKeys are Redpanda's names for keys that Klamm has.
var vendorKeys = map[string]string{
	"redpanda.key.schema.id.validation":    "confluent.key.schema.validation",
	"redpanda.key.subject.name.strategy":   "confluent.key.subject.name.strategy",
	"redpanda.value.schema.id.validation":  "confluent.value.schema.validation",
	"redpanda.value.subject.name.strategy": "confluent.value.subject.name.strategy",
}

// TranslateValue returns what the value of a topic's key is called in Kafka. Every value that Kafka accepts stays as it is.
func TranslateValue(key, value string) string {
	switch {
	case key == "delete.retention.ms" && strings.HasPrefix(value, "-"), key == "max.compaction.lag.ms" && value == "-1":
		return forever
	case key == "compression.type" && value == "none":
		return "uncompressed"
	case key == "cleanup.policy":
		return strings.ToLower(value)
	}
	return value
}

// Translate returns the settings of another vendor's topic in Kafka's terms. It returns Kafka's own unchanged.
func Translate(settings map[string]string) map[string]string {
	translated := make(map[string]string, len(settings))
	for key, value := range settings {
		if own, isVendors := vendorKeys[key]; !isVendors {
			translated[key] = TranslateValue(key, value)
		} else if _, hasBoth := settings[own]; !hasBoth {
			translated[own] = value
		}
	}

	if translated["cleanup.policy"] == "none" {
		maps.Copy(translated, KeepAll())
	}
	return translated
}

// KeepAll returns the settings with which a topic keeps all its records.
func KeepAll() map[string]string {
	return map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
}
