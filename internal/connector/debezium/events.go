package debezium

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/klamm/klamm/connect"
)

// Op is the operation of a change.
type Op string

// The operations.
const (
	Read     Op = "r"
	Create   Op = "c"
	Update   Op = "u"
	Delete   Op = "d"
	Truncate Op = "t"
)

// Events turns the changes of one task into records.
type Events struct {
	Filters
	// Partition is the source partition of all records.
	Partition map[string]any
	// TransactionSuffix follows the id of the open transaction in events, but not in offsets.
	TransactionSuffix string
	// Differences takes the warnings that must outlast the task.
	Differences Differences

	copyEvents        copyEvents
	env               connect.Env
	config            connect.Config
	namespace         string
	selection         selection
	accepted          map[string]bool       // the positions of the losses that an operator has accepted
	dropped           map[string]difference // the columns that have lost a value since the last copy began
	prefix, connector string
	source            *connect.Schema
	skipped           []string
	tombstones        bool
	skipUnchanged     bool
	headers           []connect.Header
	heartbeatKey      *connect.Struct
	heartbeatValue    *connect.Schema
	transactions      *transactions // nil unless the user wants them
}

// Validate checks the common keys together.
func (f Flavor) Validate(config connect.Config) error {
	_, err := parseFilters(config, f.Namespace)
	for _, op := range config.List(keySkipped) {
		if !slices.Contains([]string{"c", "u", "d", "t", "none"}, op) {
			err = errors.Join(err, &connect.KeyError{Key: keySkipped, Reason: fmt.Sprintf("%q is not c, u, d, t or none", op)})
		}
	}
	return err
}

// NewEvents reads the common keys.
func (f Flavor) NewEvents(env connect.Env) (e *Events, err error) {
	prefix := env.Config.String(keyPrefix)
	e = &Events{
		Partition: map[string]any{"server": prefix}, config: env.Config, prefix: prefix, connector: f.Name,
		env: env, namespace: f.Namespace, selection: newSelection(env.Config, f.Namespace), accepted: map[string]bool{},
		Differences: Differences{env: env}, dropped: map[string]difference{},
		source: sourceSchema(f.Name, f.Fields), skipped: env.Config.List(keySkipped), tombstones: env.Config.Bool(keyTombstones),
		heartbeatValue: Named(connect.TypeStruct, "connector.common.Heartbeat"),
	}
	e.Differences.events = e
	e.heartbeatValue.Fields = []connect.Field{Required("ts_ms", connect.TypeInt64)}
	e.heartbeatKey = &connect.Struct{Schema: Named(connect.TypeStruct, "connector.common.ServerNameKey"), Values: []any{prefix}}
	e.heartbeatKey.Schema.Fields = []connect.Field{Required("serverName", connect.TypeString)}
	if env.Config.Bool(keyHeaders) {
		text := &connect.Schema{Type: connect.TypeString}
		e.headers = []connect.Header{
			{Key: "__debezium.context.connectorLogicalName", Schema: text, Value: prefix},
			{Key: "__debezium.context.taskId", Schema: text, Value: strconv.Itoa(env.Task)},
			{Key: "__debezium.context.connectorName", Schema: text, Value: f.Name},
			{Key: "__debezium.context.runId", Schema: text, Value: randomUUID()},
		}
	}
	e.skipUnchanged = env.Config.Bool(keySkipUnchanged)
	if env.Config.Bool(keyTransactions) {
		e.transactions = newTransactions(env.Config)
	}
	e.Filters, err = parseFilters(env.Config, f.Namespace)
	return e, err
}

func randomUUID() string {
	var b [16]byte
	_, _ = rand.Read(b[:])
	b[6], b[8] = b[6]&0x0f|0x40, b[8]&0x3f|0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

// Source returns the field "source" of an event. own are the values of the connector's fields.
func (e *Events) Source(at time.Time, snapshot any, db string, sequence any, own ...any) *connect.Struct {
	values := make([]any, 0, len(e.source.Fields))
	values = append(values, Version, e.connector, e.prefix, at.UnixMilli(), snapshot, db, sequence, at.UnixMicro(), at.UnixNano())
	return &connect.Struct{Schema: e.source, Values: append(values, own...)}
}

// Change is what has happened to a row.
type Change struct {
	Op Op
	// Before and After are rows, or nil.
	Before, After []any
	// NewKey is set for an update that has changed the key.
	NewKey bool
	// Source comes from [Events.Source].
	Source *connect.Struct
}

// Skips reports whether the user has turned the events of an operation off.
func (e *Events) Skips(op Op) bool { return slices.Contains(e.skipped, string(op)) }

// Append adds the records of a change.
func (e *Events) Append(records []connect.Record, t *Table, c Change) []connect.Record {
	if e.Skips(c.Op) {
		return records
	}
	if e.skipUnchanged && c.Op == Update && !c.NewKey && reflect.DeepEqual(t.value.of(c.Before), t.value.of(c.After)) {
		return records
	}
	if !c.NewKey {
		return e.append(records, t, c, e.headers)
	}
	withKey := func(name string, row []any) []connect.Header {
		return append([]connect.Header{{Key: name, Schema: t.key.schema, Value: t.key.of(row)}}, e.headers...)
	}
	records = e.append(records, t, Change{Op: Delete, Before: c.Before, Source: c.Source}, withKey("__debezium.newkey", c.After))
	return e.append(records, t, Change{Op: Create, After: c.After, Source: c.Source}, withKey("__debezium.oldkey", c.Before))
}

func (e *Events) append(records []connect.Record, t *Table, c Change, headers []connect.Header) []connect.Record {
	now := time.Now()
	r := connect.Record{Topic: t.topic, Headers: slices.Clip(headers), SourcePartition: e.Partition, ValueSchema: t.envelope}
	r.Value = &connect.Struct{Schema: t.envelope, Values: []any{
		t.value.of(c.Before), t.value.of(c.After), c.Source, e.countEvent(t, c.Op), string(c.Op),
		now.UnixMilli(), now.UnixMicro(), now.UnixNano(),
	}}
	if c.Op == Delete {
		r.KeySchema, r.Key = t.key.schema, t.key.of(c.Before)
	} else if c.Op != Truncate {
		r.KeySchema, r.Key = t.key.schema, t.key.of(c.After)
	}
	if records = append(records, r); c.Op == Delete && e.tombstones {
		r.ValueSchema, r.Value = nil, nil
		records = append(records, r)
	}
	return records
}

// Heartbeat returns a record for the heartbeat topic.
func (e *Events) Heartbeat() connect.Record {
	first := cmp.Or(e.config.String(keyHeartbeatPrefix), e.config.String(keyOldHeartbeatPrefix))
	return connect.Record{
		Topic:     cmp.Or(e.config.String(keyHeartbeatTopic), first+e.config.String(keyDelimiter)+e.prefix),
		KeySchema: e.heartbeatKey.Schema, Key: e.heartbeatKey, SourcePartition: e.Partition,
		ValueSchema: e.heartbeatValue, Value: &connect.Struct{Schema: e.heartbeatValue, Values: []any{time.Now().UnixMilli()}},
	}
}
