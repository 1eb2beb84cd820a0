package jdbc

import (
	"context"
	"errors"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Sink writes records as rows, with the keys of Confluent's JDBC sink.
type Sink struct{}

// Definition implements connect.Connector.
func (Sink) Definition() connect.Definition {
	flag := func(name, value, doc string) connect.Key {
		return connect.Key{Name: name, Type: connect.KeyBoolean, Default: value, Doc: doc}
	}
	return connect.Definition{
		Class:          "io.confluent.connect.jdbc.JdbcSinkConnector",
		Validate:       validateSink,
		CheckUndefined: database.CheckUndefined,
		Keys: slices.Concat(database.Keys(), unavailable.Keys(), []connect.Key{
			insertModeKey(),
			{
				Name: "pk.mode", Default: modeAuto, Importance: connect.High, Doc: keyModeDoc,
				Values: []string{modeAuto, keyFromNothing, keyFromPosition, keyFromKey, keyFromValue},
			},
			{Name: "pk.fields", Type: connect.KeyList, Doc: "The fields or columns of the primary key."},
			{Name: "fields.whitelist", Type: connect.KeyList, Doc: "The fields of the value to write. The default is all."},
			{Name: "table.name.format", Default: "${topic}", Doc: "The table for a topic. A dot separates the schema from the table."},
			{Name: "batch.size", Type: connect.KeyInt, Default: "3000", Validate: connect.AtLeast(0), Doc: "The most rows in one statement."},
			roundingKey(),
			matchingKey(),
			flag("auto.create", "true", "Whether to create missing tables."),
			flag("auto.evolve", "true", "Whether to add missing columns."),
			flag(keyDeletes, "true", "Whether a tombstone deletes its row. Otherwise it is a bad record."),
			flag("replace.null.with.default", "false", "Whether a field's default replaces null."),
			{Name: "date.timezone", Default: "DB_TIMEZONE", Values: []string{"DB_TIMEZONE", "UTC"}, Doc: "Has no effect: dates are never shifted."},
			{Name: "max.retries", Importance: connect.Low, Doc: "Has no effect: errors.retry.timeout limits the retries."},
			{Name: "retry.backoff.ms", Importance: connect.Low, Doc: "Has no effect: errors.retry.delay.max.ms limits the pause."},
			{Name: "timestamp.fields.list", Unsupported: "use the transform TimestampConverter"},
		}),
	}
}

func validateSink(c connect.Config) error {
	o := confluentOptions(c)
	problems := append(o.keyProblems(), database.Validate(c))
	if o.deletes == enabled && o.keyMode != keyFromKey && o.keyMode != modeAuto {
		reason := "a tombstone has only a key, so delete.enabled=true needs record_key"
		problems = append(problems, &connect.KeyError{Key: "pk.mode", Reason: reason})
	}
	return errors.Join(problems...)
}

// Check implements connect.Checker.
func (Sink) Check(ctx context.Context, env connect.Env) error {
	return checkSink(ctx, env, confluentOptions(env.Config))
}

// OpenSink implements connect.Sink.
func (Sink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	return openSink(ctx, env, confluentOptions(env.Config))
}
