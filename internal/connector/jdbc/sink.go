package jdbc

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// Sink writes records as rows.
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
		Keys: append(database.Keys(), []connect.Key{
			{Name: "insert.mode", Default: "insert", Values: []string{"insert", "upsert", "update"}, Importance: connect.High,
				Doc: "The statement to write with. Only upsert and update give the same table if records are repeated."},
			{Name: "pk.mode", Default: "none", Values: []string{"none", "kafka", "record_key", "record_value"}, Importance: connect.High,
				Doc: "Where the primary key comes from."},
			{Name: "pk.fields", Type: connect.KeyList, Doc: "The fields or columns of the primary key."},
			{Name: "fields.whitelist", Type: connect.KeyList, Doc: "The fields of the value to write. The default is all."},
			{Name: "table.name.format", Default: "${topic}", Doc: "The table for a topic. A dot separates the schema from the table."},
			{Name: "batch.size", Type: connect.KeyInt, Default: "3000", Validate: connect.AtLeast(0), Doc: "The most rows in one statement."},
			flag("auto.create", "false", "Whether to create missing tables."),
			flag("auto.evolve", "false", "Whether to add missing columns."),
			flag("delete.enabled", "false", "Whether a tombstone deletes its row."),
			flag("replace.null.with.default", "true", "Whether a field's default replaces null."),
			{Name: "date.timezone", Default: "DB_TIMEZONE", Values: []string{"DB_TIMEZONE", "UTC"}, Doc: "Has no effect: dates are never shifted."},
			{Name: "max.retries", Importance: connect.Low, Doc: "Has no effect: errors.retry.timeout limits the retries."},
			{Name: "retry.backoff.ms", Importance: connect.Low, Doc: "Has no effect: errors.retry.delay.max.ms limits the pause."},
			{Name: "timestamp.fields.list", Unsupported: "use the transform TimestampConverter"},
		}...),
	}
}

func validateSink(c connect.Config) error {
	problems := []error{database.Validate(c)}
	refuse := func(key, reason string) { problems = append(problems, &connect.KeyError{Key: key, Reason: reason}) }
	mode := c.String("pk.mode")
	if mode == "none" && c.String("insert.mode") != "insert" {
		refuse("pk.mode", "insert.mode="+c.String("insert.mode")+" needs a primary key; use record_key, record_value or kafka")
	}
	if c.Bool("delete.enabled") && mode != "record_key" {
		refuse("pk.mode", "a tombstone has only a key, so delete.enabled=true needs record_key")
	}
	if n := len(c.List("pk.fields")); mode == "kafka" && n != 0 && n != 3 {
		refuse("pk.fields", "pk.mode=kafka needs three columns, for the topic, the partition and the offset, or none")
	}
	return errors.Join(problems...)
}

// Check implements connect.Checker.
func (Sink) Check(ctx context.Context, env connect.Env) error {
	db, err := database.Open(ctx, env, true)
	if errors.Is(err, fs.ErrNotExist) && env.Config.Bool("auto.create") {
		return nil // SQLite's file is created with the first table
	} else if err != nil {
		return err
	}
	defer db.Close()
	// A transform may change the topic, and with it the table.
	if env.Config.String("transforms") != "" && strings.Contains(env.Config.String("table.name.format"), "${topic}") {
		return nil
	}
	for _, topic := range env.Config.List("topics") {
		table := tableFor(db, env.Config, topic)
		columns, err := db.Columns(ctx, table)
		switch {
		case err == nil && len(columns) > 0:
			err = db.CheckWrite(ctx, table, columns[0].Name, env.Config.String("insert.mode"), env.Config.Bool("delete.enabled"))
		case err == nil && !env.Config.Bool("auto.create"):
			err = errNoTable(table)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// OpenSink implements connect.Sink.
func (Sink) OpenSink(ctx context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	db, err := database.Open(ctx, env.Env, false)
	if err != nil {
		return nil, err
	}
	return &sinkTask{db: db, env: env, layouts: map[layoutKey]*layout{}}, nil
}

// maxLayouts is how many layouts a task remembers.
const maxLayouts = 1000

type sinkTask struct {
	db      *database.DB
	env     connect.SinkEnv
	layouts map[layoutKey]*layout
}

// layoutKey is what decides the columns of a record. A tombstone has no value schema.
type layoutKey struct {
	topic      string
	key, value *connect.Schema
}

// Put implements connect.SinkTask. It writes all records in one transaction.
func (t *sinkTask) Put(ctx context.Context, records []connect.Record) error {
	// MySQL commits when a table changes, so the tables are prepared first.
	rows := make([]row, 0, len(records))
	for i := range records {
		r, err := t.rowOf(ctx, &records[i])
		if bad, ok := errors.AsType[badRecord](err); ok {
			r = row{record: &records[i], refusal: bad.error}
		} else if errors.Is(err, errNothingToDelete) {
			continue
		} else if err != nil {
			return err
		}
		rows = append(rows, r)
	}
	w := writer{db: t.db, maxRows: max(int(t.env.Config.Int("batch.size")), 1), reject: t.env.Reject}
	err := w.write(ctx, rows)
	if err != nil {
		clear(t.layouts) // somebody may have changed a table
	}
	return err
}

func (t *sinkTask) rowOf(ctx context.Context, r *connect.Record) (row, error) {
	key := layoutKey{topic: r.Topic, key: r.KeySchema}
	switch v := r.Value.(type) {
	case *connect.Struct:
		key.value = v.Schema
	case nil:
		if !t.env.Config.Bool("delete.enabled") {
			return row{}, badRecordf("it is a tombstone; set delete.enabled=true, or drop tombstones with the transform Filter")
		}
	default:
		return row{}, badRecordf("its value is no struct; use a converter that has schemas, such as AvroConverter or " +
			"JsonConverter with schemas.enable=true")
	}
	l := t.layouts[key]
	if l == nil {
		var err error
		if l, err = newLayout(t.db, t.env.Config, key); err != nil {
			return row{}, err
		}
		if err := l.prepareTable(ctx, t.env); err != nil {
			return row{}, err
		}
		if len(t.layouts) >= maxLayouts {
			clear(t.layouts)
		}
		t.layouts[key] = l
	}
	return l.rowOf(r)
}

// Close implements connect.SinkTask.
func (t *sinkTask) Close() error { return t.db.Close() }

// badRecord says why a record can never become a row.
type badRecord struct{ error }

func badRecordf(format string, args ...any) error { return badRecord{fmt.Errorf(format, args...)} }
