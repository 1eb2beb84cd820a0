package jdbc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	keyCollection = "collection.name.format"
	keyZone       = "use.time.zone"
	keyInclude    = "field.include.list"
	keyExclude    = "field.exclude.list"
	keyTruncates  = "truncate.enabled"
)

// DebeziumSink writes change events and other records as rows, with the keys of Debezium's JDBC sink.
type DebeziumSink struct{}

// Definition implements connect.Connector.
func (DebeziumSink) Definition() connect.Definition {
	flag := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Doc: doc}
	}
	keys := []connect.Key{
		database.ZoneKey(keyZone),
		insertModeKey(),
		{
			Name: "primary.key.mode", Default: modeAuto, Importance: connect.High, Doc: keyModeDoc,
			Values: []string{modeAuto, keyFromNothing, keyFromPosition, keyFromKey, keyFromValue, keyFromHeaders},
		},
		{Name: "primary.key.fields", Type: connect.KeyList, Doc: "The fields or columns of the primary key."},
		{
			Name: "schema.evolution", Default: "basic", Values: []string{"none", "validate-only", "basic"},
			Doc: "With basic, the sink creates missing tables and adds missing columns.",
		},
		{
			Name: keyCollection, Default: "${topic}",
			Doc: "The table, in which ${topic} has underscores for dots, and ${source.NAME} is a field of the event's source.",
		},
		{Name: keyInclude, Type: connect.KeyList, Validate: checkPatterns, Doc: "The only fields to write, as FIELD or TOPIC:FIELD."},
		{Name: keyExclude, Type: connect.KeyList, Validate: checkPatterns, Doc: "The fields to leave out, as FIELD or TOPIC:FIELD."},
		roundingKey(),
		matchingKey(),
		{Name: "batch.size", Type: connect.KeyInt, Default: "500", Validate: connect.AtLeast(0), Doc: "The most rows in one statement."},
		flag(keyDeletes, "true", "Whether a delete or a tombstone deletes its row. Otherwise it is ignored."),
		flag(keyTruncates, "true", "Whether a truncation empties its table. Otherwise it is ignored."),
		flag("quote.identifiers", "false", "Whether names keep their letter case in PostgreSQL."),
		{Name: "collection.naming.strategy", Unsupported: "set " + keyCollection + ", or use the transform RegexRouter"},
		{Name: "column.naming.strategy", Unsupported: "rename fields with the transform ReplaceField"},
		{Name: "collection.table.format", Default: "${table}", Unsupported: "use ${source.table} in " + keyCollection},
		{Name: "hibernate.connection.*", Unsupported: "put the driver's parameters into connection.url"},
	}
	ignored := connect.NoEffect("connection.provider", "connection.pool.*", "connection.restart.on.errors", "use.reduction.buffer",
		"flush.max.retries", "flush.retry.delay.ms", "hibernate.dialect", "hibernate.c3p0.*", "dialect.postgres.*", "dialect.sqlserver.*")

	return connect.Definition{
		Class:          "io.debezium.connector.jdbc.JdbcSinkConnector",
		Keys:           slices.Concat(database.LoginKeys("connection.username"), keys, unavailable.Keys(), ignored),
		Upgrade:        upgradeDebezium,
		Validate:       validateDebezium,
		CheckUndefined: database.CheckUndefined,
	}
}

// Check implements connect.Checker.
func (DebeziumSink) Check(ctx context.Context, env connect.Env) error {
	return checkSink(ctx, env, debeziumOptions(env.Config))
}

// OpenSink implements connect.Sink.
func (DebeziumSink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return openSink(ctx, env, debeziumOptions(env.Config))
}

func upgradeDebezium(properties map[string]string) []string {
	warnings := slices.Concat(
		connect.RenameKey(properties, "table.name.format", keyCollection),
		connect.RenameKey(properties, "table.naming.strategy", "collection.naming.strategy"),
		connect.RenameKey(properties, "database.time_zone", keyZone),
	)

	// The default strategies have moved between packages.
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		class := strings.TrimSpace(properties[key])
		if strings.HasSuffix(key, ".naming.strategy") && strings.HasPrefix(class, "io.debezium.") && strings.Contains(class, ".Default") {
			delete(properties, key)
		}
	}
	return warnings
}

func validateDebezium(c connect.Config) error {
	o := debeziumOptions(c)
	problems := append(o.keyProblems(), database.Validate(c))
	refuse := func(key, reason string) { problems = append(problems, &connect.KeyError{Key: key, Reason: reason}) }

	if o.deletes == enabled && (o.keyMode == keyFromNothing || o.keyMode == keyFromPosition) {
		refuse(o.names.keyMode, "delete.enabled=true needs the key of the row; use record_key")
	}
	if c.String(keyInclude) != "" && c.String(keyExclude) != "" {
		refuse(keyExclude, "set either "+keyInclude+" or "+keyExclude)
	}
	return errors.Join(problems...)
}

func debeziumOptions(c connect.Config) *sinkOptions {
	evolves := c.String("schema.evolution") == "basic"
	listed := func(key, topic, field string) bool {
		patterns := c.List(key)
		for i := range patterns {
			patterns[i] = "(?i)" + patterns[i]
		}
		return matchesAny(patterns, field) || matchesAny(patterns, topic+":"+field)
	}

	return &sinkOptions{
		database: database.Options{
			UserKey:      "connection.username",
			Zone:         c.String(keyZone),
			Unquoted:     !c.Bool("quote.identifiers"),
			LogicalTypes: true,
		},
		names: keyNames{
			table:     keyCollection,
			keyMode:   "primary.key.mode",
			keyFields: "primary.key.fields",
			fields:    keyInclude,
			create:    "schema.evolution=basic",
			evolve:    "schema.evolution=basic",
		},
		insertMode:  c.String(keyInsertMode),
		keyMode:     c.String("primary.key.mode"),
		keyFields:   c.List("primary.key.fields"),
		create:      evolves,
		evolve:      evolves,
		deletes:     choiceOf(c, keyDeletes),
		truncates:   choiceOf(c, keyTruncates),
		readsEvents: true,
		matching:    c.String(keyMatching),
		tableName: func(topic string, source *connect.Struct) (string, error) {
			return collectionName(c.String(keyCollection), topic, source)
		},
		writes: func(topic, field string) bool {
			return (c.String(keyInclude) == "" || listed(keyInclude, topic, field)) && !listed(keyExclude, topic, field)
		},
		excludes: func(topic, field string) bool { return listed(keyExclude, topic, field) },
	}
}

// errNoSource says that a table's name needs the field source, which only a change event has.
var errNoSource = errors.New("it is no change event, and " + keyCollection + " needs the field source; remove ExtractNewRecordState")

func collectionName(format, topic string, source *connect.Struct) (string, error) {
	var name strings.Builder
	for {
		before, rest, found := strings.Cut(format, "${source.")
		name.WriteString(strings.ReplaceAll(before, "${topic}", strings.ReplaceAll(topic, ".", "_")))
		if !found {
			return name.String(), nil
		}
		if source == nil {
			return "", errNoSource
		}

		field, after, _ := strings.Cut(rest, "}")
		if source.Get(field) == nil {
			return "", fmt.Errorf("its source has no field %q; check %s", field, keyCollection)
		}
		fmt.Fprint(&name, source.Get(field))
		format = after
	}
}

func checkPatterns(list string) error {
	_, err := regexp.Compile(strings.ReplaceAll(list, ",", "|"))
	return err
}
