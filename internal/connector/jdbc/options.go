package jdbc

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// The operations on a table. The first three are also the values of insert.mode.
const (
	opInsert   = "insert"
	opUpsert   = "upsert"
	opUpdate   = "update"
	opDelete   = "delete"
	opTruncate = "truncate"
)

// The sources of a primary key.
const (
	keyFromNothing  = "none"
	keyFromPosition = "kafka"
	keyFromKey      = "record_key"
	keyFromValue    = "record_value"
	keyFromHeaders  = "record_header"
)

// modeAuto is the default of the insert mode and of the source of the key. [sinkTask.optionsFor] replaces it for each record.
const modeAuto = "auto"

const keyModeDoc = "Where the primary key comes from. auto takes the record's key for the changes of a table, and otherwise none."

// Keys of both sinks.
const (
	keyInsertMode = "insert.mode"
	keyDeletes    = "delete.enabled"
)

// choice is the value of a flag that the user may leave to the sink.
type choice int

const (
	undecided choice = iota
	enabled
	disabled
)

func choiceOf(c connect.Config, key string) choice {
	switch {
	case !c.IsSet(key):
		return undecided
	case c.Bool(key):
		return enabled
	}

	return disabled
}

func insertModeKey() connect.Key {
	return connect.Key{
		Name: keyInsertMode, Default: modeAuto, Values: []string{modeAuto, opInsert, opUpsert, opUpdate}, Importance: connect.High,
		Doc: "The statement to write with. auto upserts the changes of a table, and inserts other records.",
	}
}

// sinkOptions are the settings for which Confluent's sink and Debezium's have different keys or rules.
type sinkOptions struct {
	database database.Options
	names    keyNames

	insertMode, keyMode string
	keyFields           []string
	create, evolve      bool
	deletes, truncates  choice
	defaults            *connect.Defaults // nil if nulls stay
	// matching says which row a record may change.
	matching string
	// readsEvents is set if a change event stands for its row, and if a delete that is disabled is ignored.
	readsEvents bool

	// tableName returns the table for a topic. source is the field source of a change event, or nil.
	tableName func(topic string, source *connect.Struct) (string, error)
	// writes reports whether a field that is not in the primary key is written.
	writes func(topic, field string) bool
	// excludes reports whether the user has named a field as one to leave out. It is nil if the sink has no such setting.
	excludes func(topic, field string) bool
}

// keyNames are the keys, or the settings, that errors suggest.
type keyNames struct{ table, keyMode, keyFields, fields, create, evolve string }

func confluentNames() keyNames {
	return keyNames{
		table:     "table.name.format",
		keyMode:   "pk.mode",
		keyFields: "pk.fields",
		fields:    "fields.whitelist",
		create:    "auto.create=true",
		evolve:    "auto.evolve=true",
	}
}

func confluentOptions(c connect.Config) *sinkOptions {
	var defaults *connect.Defaults
	if c.Bool("replace.null.with.default") {
		defaults = &connect.Defaults{Remedy: "replace.null.with.default=false"}
	}

	wanted := c.List("fields.whitelist")
	return &sinkOptions{
		database:   database.ConfluentOptions(c),
		names:      confluentNames(),
		insertMode: c.String(keyInsertMode),
		keyMode:    c.String("pk.mode"),
		keyFields:  c.List("pk.fields"),
		create:     c.Bool("auto.create"),
		evolve:     c.Bool("auto.evolve"),
		deletes:    choiceOf(c, keyDeletes),
		defaults:   defaults,
		matching:   c.String(keyMatching),
		tableName: func(topic string, _ *connect.Struct) (string, error) {
			return strings.ReplaceAll(c.String("table.name.format"), "${topic}", topic), nil
		},
		writes: func(_, field string) bool { return len(wanted) == 0 || slices.Contains(wanted, field) },
	}
}

// keyProblems returns what is wrong with the choice of a primary key.
func (o *sinkOptions) keyProblems() (problems []error) {
	if o.keyMode == keyFromNothing && o.insertMode != opInsert && o.insertMode != modeAuto {
		reason := "insert.mode=" + o.insertMode + " needs a primary key; use record_key, record_value or kafka"
		problems = append(problems, &connect.KeyError{Key: o.names.keyMode, Reason: reason})
	}
	if n := len(o.keyFields); o.keyMode == keyFromPosition && n != 0 && n != 3 {
		reason := o.names.keyMode + "=kafka needs three columns, for the topic, the partition and the offset, or none"
		problems = append(problems, &connect.KeyError{Key: o.names.keyFields, Reason: reason})
	}
	return problems
}
