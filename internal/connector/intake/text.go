package intake

import (
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
)

var stringSchema = &connect.Schema{Type: connect.TypeString, Optional: true}

// Record returns a record with text as its value. The key is a string or nil.
func Record(topic string, key any, value string) connect.Record {
	return connect.Record{Topic: topic, KeySchema: stringSchema, Key: key, ValueSchema: stringSchema, Value: value}
}

// Size returns about how many bytes of memory a record from [Record] takes.
func Size(r connect.Record) int { return len(r.Value.(string)) + RecordBytes }

// DefaultToStrings is a [connect.Definition]'s Upgrade. It keeps the worker's JsonConverter from wrapping text in a JSON string.
func DefaultToStrings(properties map[string]string) (warnings []string) {
	for _, key := range []string{"key.converter", "value.converter"} {
		if strings.TrimSpace(properties[key]) == "" {
			properties[key] = "org.apache.kafka.connect.storage.StringConverter"
		}
	}
	return nil
}

// Repair replaces each byte that is not UTF-8 with the character of the same number, as in Latin-1, so that nothing is lost.
func Repair(text string) string {
	var repaired strings.Builder
	for text != "" {
		char, size := utf8.DecodeRuneInString(text)
		if char == utf8.RuneError && size == 1 {
			char = rune(text[0])
		}
		repaired.WriteRune(char)
		text = text[size:]
	}
	return repaired.String()
}
