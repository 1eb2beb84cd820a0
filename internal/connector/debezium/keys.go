// Package debezium has what the connectors for change data capture share: Debezium's common keys, its filters, and its events.
package debezium

import (
	"errors"
	"strings"

	"github.com/klamm/klamm/connect"
)

// Version is the release of Debezium whose events the connectors write.
const Version = "3.7.1.Final"

// The common keys that connectors read themselves.
const (
	KeyHostname       = "database.hostname"
	KeyPort           = "database.port"
	KeyUser           = "database.user"
	KeyPassword       = "database.password"
	KeySnapshotMode   = "snapshot.mode"
	KeySnapshotTables = "snapshot.include.collection.list"
	KeyBatchSize      = "max.batch.size"
	KeyDecimalMode    = "decimal.handling.mode"
	KeyTimeMode       = "time.precision.mode"
	KeyUnknownTypes   = "include.unknown.datatypes"
	KeyPlaceholder    = "unavailable.value.placeholder"
	KeyHeartbeat      = "heartbeat.interval.ms"
	KeyHeartbeatQuery = "heartbeat.action.query"
	KeyUnlogged       = "klamm.unlogged.changes"
)

const (
	keyPrefix           = "topic.prefix"
	keyBinaryMode       = "binary.handling.mode"
	keyFailureMode      = "event.converting.failure.handling.mode"
	keyTombstones       = "tombstones.on.delete"
	keySkipped          = "skipped.operations"
	keyKeyColumns       = "message.key.columns"
	keySchemaNames      = "schema.name.adjustment.mode"
	keyFieldNames       = "field.name.adjustment.mode"
	keyHeaders          = "extended.headers.enabled"
	keyHeartbeatPrefix  = "topic.heartbeat.prefix"
	keyHeartbeatTopic   = "topic.heartbeat.name"
	keySkipUnchanged    = "skip.messages.without.change"
	keyDelimiter        = "topic.delimiter"
	keyTransactions     = "provide.transaction.metadata"
	keyTransactionTopic = "topic.transaction"
	// keyOldHeartbeatPrefix is the former name of keyHeartbeatPrefix.
	keyOldHeartbeatPrefix = "heartbeat.topics.prefix"
)

// DriverPrefixes returns the prefixes of the keys that Debezium passes to the driver as parameters.
func DriverPrefixes() []string { return []string{"database.", "driver."} }

// Placeholder is the default text in place of a large value that an update has not changed.
const Placeholder = "__debezium_unavailable_value"

// Flavor is how one connector differs from the others in what they share.
type Flavor struct {
	// Name is the connector's name in the field "source", and Fields are the fields that it adds there.
	Name   string
	Fields []connect.Field
	// Port is the database's default port.
	Port string
	// Namespace is what holds tables: "schema" or "database".
	Namespace string
	// TopicNaming is the class with which Debezium names the topics by default.
	TopicNaming string
	// SnapshotModes are the values of snapshot.mode that the connector has besides the common ones.
	SnapshotModes []string
}

// Keys returns the keys of every connector.
func (f Flavor) Keys() []connect.Key {
	snapshotModes := append([]string{"initial", "no_data", "schema_only", "never"}, f.SnapshotModes...)
	keys := []connect.Key{
		{Name: KeyHostname, Required: true, Importance: connect.High, Validate: validateHost, Doc: "The database's host."},
		{Name: KeyPort, Type: connect.KeyInt, Default: f.Port, Validate: connect.AtLeast(1), Doc: "The database's port."},
		{Name: KeyUser, Required: true, Importance: connect.High, Doc: "The database user."},
		{Name: KeyPassword, Type: connect.KeyPassword, Importance: connect.High, Doc: "The user's password."},
		{
			Name: keyPrefix, Required: true, Importance: connect.High, Validate: validatePrefix,
			Doc: "The first part of each topic's name. It also names the connector's offset.",
		},
		choice(KeySnapshotMode, "Whether the first start copies the existing rows.", snapshotModes...),
		{Name: KeySnapshotTables, Type: connect.KeyList, Doc: "Patterns for the captured tables that the snapshot copies."},
		{Name: KeyBatchSize, Type: connect.KeyInt, Default: "2048", Validate: connect.AtLeast(1), Doc: "The records in one commit."},
		choice(KeyDecimalMode, "The type of decimal numbers.", "precise", "double", "string"),
		choice(KeyTimeMode, "The types of dates and times.", "adaptive", "adaptive_time_microseconds", "connect"),
		choice(keyBinaryMode, "The type of binary columns.", "bytes", "base64", "base64-url-safe", "hex"),
		choice(keyFailureMode, "Whether a value that its field cannot hold stops the task or becomes null.", "fail", "warn",
			"skip"),
		choice(keySchemaNames, "Whether names of schemas are made valid for Avro.", "none", "avro"),
		choice(keyFieldNames, "Whether names of fields are made valid for Avro.", "none", "avro"),
		{
			Name: KeyUnknownTypes, Type: connect.KeyBoolean,
			Doc: "Whether unknown types become bytes or are left out, and not text.",
		},
		{Name: KeyOptional, Type: connect.KeyList, Doc: "The patterns of exclusions, masks and lists that may match nothing."},
		{Name: KeyPlaceholder, Default: Placeholder, Doc: "The text in place of a large value that has not changed."},
		{Name: keyTombstones, Type: connect.KeyBoolean, Default: "true", Doc: "Whether a tombstone follows each delete."},
		{Name: keySkipped, Type: connect.KeyList, Default: "none", Doc: "The operations to leave out: c, u, d and t, or none."},
		{Name: keyKeyColumns, Doc: "Other keys than the primary ones, as in shop.orders:id,line;shop.items:sku."},
		{Name: keyHeaders, Type: connect.KeyBoolean, Default: "true", Doc: "Whether records have the headers __debezium.context.*."},
		{Name: KeyHeartbeat, Type: connect.KeyInt, Default: "0", Validate: connect.AtLeast(0), Doc: "The time between heartbeats."},
		{Name: KeyHeartbeatQuery, Doc: "A statement to run with each heartbeat."},
		{Name: keyHeartbeatPrefix, Doc: "The first part of the heartbeat topic's name."},
		{Name: keyOldHeartbeatPrefix, Default: "__debezium-heartbeat", Doc: "The former name of " + keyHeartbeatPrefix + "."},
		{Name: keyHeartbeatTopic, Validate: validatePrefix, Doc: "The whole name of the heartbeat topic."},
		{Name: keyDelimiter, Default: ".", Validate: validatePrefix, Doc: "What separates the parts of a topic's name."},
		{Name: keyTransactions, Type: connect.KeyBoolean, Default: "false", Doc: "Whether events say which transaction they belong to."},
		{Name: keyTransactionTopic, Default: "transaction", Doc: "The last part of the name of the topic of transactions."},
		{Name: keyOldTransactionTopic, Importance: connect.Low, Doc: "The whole name of the topic of transactions, as in Debezium 1."},
		{Name: keyOverrides, Type: connect.KeyList, Doc: "The tables of which the snapshot copies only some rows."},
		{Name: keyOverrides + ".*", Doc: "The query for such a table: SELECT * FROM TABLE WHERE CONDITION."},
		{Name: keySkipUnchanged, Type: connect.KeyBoolean, Default: "false", Doc: "Whether to leave out updates of no captured column."},
		{Name: "column.mask.*", Type: connect.KeyList, Doc: "column.mask.with.N.chars lists the columns that become N asterisks."},
		{Name: "column.truncate.*", Type: connect.KeyList, Doc: "column.truncate.to.N.chars lists the columns to shorten."},
		{Name: "database.history*", Type: connect.KeyPassword, Importance: connect.Low, Doc: "Has no effect."},
		choice(KeyUnlogged, "Whether a change to a captured table that the log has no rows for stops the task.", "fail", "warn"),
	}
	for _, kind := range []string{f.Namespace, "table", "column"} {
		keys = append(keys,
			connect.Key{Name: kind + ".include.list", Type: connect.KeyList, Doc: "Patterns for the only " + kind + "s to capture."},
			connect.Key{Name: kind + ".exclude.list", Type: connect.KeyList, Doc: "Patterns for the " + kind + "s to leave out."})
	}
	const useJava = "remove the key, or run Debezium in Java's worker"
	return append(keys,
		Unsupported("column.propagate.source.type", "", useJava),
		Unsupported("datatype.propagate.source.type", "", useJava),
		Unsupported("converters", "", useJava),
		Unsupported("post.processors", "", useJava),
		Unsupported("database.initial.statements", "", "set the parameters on the database user"),
		Unsupported("include.schema.comments", "false", useJava),
		Unsupported("notification.enabled.channels", "", "the task's status shows the progress of a snapshot"),
		Unsupported("snapshot.query.mode", "select_all", useJava),
		Unsupported("topic.naming.strategy", "io.debezium.schema."+f.TopicNaming, "use the transform RegexRouter"),
	)
}

// choice returns a key whose default is the first of its values.
func choice(name, doc string, values ...string) connect.Key {
	return connect.Key{Name: name, Default: values[0], Values: values, Doc: doc}
}

// Unsupported returns a key of Debezium that is refused unless it has the given value.
func Unsupported(name, value, remedy string) connect.Key {
	return connect.Key{Name: name, Default: value, Importance: connect.Low, Unsupported: remedy, Doc: "Not supported: " + remedy + "."}
}

// validateHost refuses what a driver would take for a local socket or a list of hosts.
func validateHost(host string) error {
	if replaceOthers(host, ".-:") != host {
		return errors.New("expected one host name or IP address")
	}
	return nil
}

func validatePrefix(prefix string) error {
	if topicName(prefix) != prefix {
		return errors.New("expected only letters, digits, dots, hyphens and underscores")
	}
	return nil
}

// topicName replaces the characters that Kafka refuses.
func topicName(name string) string { return replaceOthers(name, ".-") }

// avroName replaces the characters that Avro refuses in a name, except those in allowed.
func avroName(name, allowed string) string {
	if name != "" && name[0] >= '0' && name[0] <= '9' {
		name = "_" + name
	}
	return replaceOthers(name, allowed)
}

func replaceOthers(name, allowed string) string {
	return strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9' || strings.ContainsRune(allowed, r) {
			return r
		}
		return '_'
	}, name)
}
