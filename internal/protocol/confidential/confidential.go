// Package confidential recognizes the records in which Connect's workers keep passwords and keys. Klamm's own readers ask
// it before they show, search or copy a record.
//
// It goes by the record and not by the topic, because the config topic can have any name, and so can its copies. It does not
// judge single settings either, because only a connector's plugin knows which of them are secret.
package confidential

import "bytes"

// TopicPrefix is the default name of Connect's config topic. The config topics of Java's workers begin with it too.
const TopicPrefix = "connect-configs"

// Reason says why a reader has refused such a record.
const Reason = "it is part of Connect's configuration, which can hold passwords"

// kinds has the start of each kind's key, and fields that its value has. Java's workers write the same.
var kinds = [...]struct {
	prefix string
	fields [2]string
}{
	{"connector-", [2]string{`"properties":`, `"connector.class":`}},
	{"task-", [2]string{`"properties":`, `"connector.class":`}},
	{"task-", [2]string{`"properties":`, `"task.class":`}},
	{"session-key", [2]string{`"key":`, `"creation-timestamp":`}},
	{"klamm-authority-", [2]string{`"pem":`, "PRIVATE KEY"}},
}

// Holds reports whether a record can hold Connect's secrets. It does not allocate.
func Holds(key, value []byte) bool {
	for i := range kinds {
		k := &kinds[i]
		if len(key) < len(k.prefix) || key[0] != k.prefix[0] || string(key[:len(k.prefix)]) != k.prefix {
			continue
		}
		if bytes.Contains(value, []byte(k.fields[0])) && bytes.Contains(value, []byte(k.fields[1])) {
			return true
		}
	}

	return false
}
