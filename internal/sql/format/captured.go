package format

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/types"
)

// Captured describes a database's table, as its change events show it.
type Captured struct {
	// Columns is empty if no event tells them. Key and Required have names from it.
	Columns []types.Field
	Key     []string
	// Required are the columns that are not simply NULL where an event lacks them: those with a default or NOT NULL,
	// and those that even the oldest events have.
	Required []string
	// IsGuessed says that the events have no schema.
	IsGuessed bool
	// Untyped is as in Spec.
	Untyped Names
	// DatabaseTypes has the types below, by the names of the fields, as far as the schema shows them.
	DatabaseTypes map[string]string
}

// The types of a database that compare otherwise than the columns that they become. Connectors use the same names.
const (
	EnumType      = "enum"
	PaddedType    = "char"
	CaselessType  = "citext"
	JSONType      = "json"
	DurationType  = "interval"
	BitsType      = "bit"
	ZonedTimeType = "timetz"
)

func databaseType(s *connect.Schema) string {
	switch {
	case s.Type == connect.TypeArray:
		return databaseType(s.Value)
	case s.Name == "io.debezium.data.Enum":
		return EnumType
	case s.Name == "io.debezium.data.Json":
		return JSONType
	case s.Name == "io.debezium.data.Bits":
		return BitsType
	case s.Name == "io.debezium.time.ZonedTime":
		return ZonedTimeType
	case s.Name == microDuration:
		return DurationType
	}

	// Debezium adds this with column.propagate.source.type.
	switch strings.ToLower(s.Parameters["__debezium.source.column.type"]) {
	case "bpchar":
		return PaddedType
	case "citext":
		return CaselessType
	}
	return ""
}

// DescribeCaptured finds the table of a topic from some keys and values, the latest last, or else from its subjects.
// The registry may be nil.
func DescribeCaptured(ctx context.Context, r Registry, topic string, keys, events []Sample) (c Captured, err error) {
	opener := &eventOpener{registry: r}

	rows, err := opener.openAll(ctx, topic+"-value", events)
	if err == nil {
		err = c.setColumns(rows)
	}
	if err != nil {
		return c, err
	}

	opened, err := opener.openAll(ctx, topic+"-key", keys)
	for _, key := range opened {
		c.setKey(key)
		if c.Key != nil {
			break
		}
	}
	return c, err
}

// openAll returns the readable samples, the latest first. Without samples, it returns the schema of a subject.
func (o *eventOpener) openAll(ctx context.Context, subject string, samples []Sample) (parts []eventPart, first error) {
	for _, s := range slices.Backward(samples) {
		switch part, err := o.open(ctx, s.Header, s.Data); {
		case IsOutage(err):
			return nil, err
		case err != nil:
			first = cmp.Or(first, err)
		default:
			parts = append(parts, part)
		}
	}

	if parts != nil {
		return parts, nil
	}
	if first != nil || o.registry == nil {
		return nil, first
	}

	id, err := o.registry.Latest(ctx, subject)
	if err != nil {
		return nil, nil // JSON needs no registry
	}
	registered, err := Spec{Format: Avro}.lookUp(ctx, o.registry, id)
	if err != nil {
		return nil, err
	}
	return []eventPart{{schema: registered.schema}}, nil
}

func (c *Captured) setColumns(events []eventPart) error {
	var rows []*jsontree.Value
	hasEvents := false

	for _, event := range events {
		if after := readerField(event.schema, "after"); after != nil {
			return c.setSchema(after.Schema, events)
		}

		hasEvents = hasEvents || event.field("op").text() != ""
		if row := event.field("after").tree; row.Is(jsontree.Object) {
			rows = append(rows, row)
		}
	}
	if events != nil && !hasEvents {
		return errNoEvent
	}

	c.IsGuessed = true
	inference := &Inference{Times: true, Micros: true, NotesUntyped: true}
	c.Columns = folded(inference.inferObjects("", rows).Fields)
	c.Untyped = inference.untyped
	for i, column := range c.Columns {
		if t := column.Type; len(t.Fields) == 2 && t.FieldIndex("scale") == 0 && t.FieldIndex("value") == 1 {
			c.Columns[i].Type = types.Numeric()
		}
	}
	return nil
}

func (c *Captured) setSchema(row *connect.Schema, events []eventPart) error {
	c.DatabaseTypes = map[string]string{}
	for _, f := range row.Fields {
		c.DatabaseTypes[f.Name] = databaseType(f.Schema)
		t, err := capturedType(f.Schema)
		if err != nil {
			return inField(f.Name, err)
		}
		c.Columns = append(c.Columns, types.Field{Name: f.Name, Type: t})
	}

	c.Columns = folded(c.Columns)
	for i, f := range row.Fields {
		isNew := slices.ContainsFunc(events, func(event eventPart) bool {
			after := readerField(event.schema, "after")
			return after == nil || i >= len(after.Schema.Fields) || after.Schema.Fields[i].Name != f.Name
		})
		if !isNew || !f.Schema.Optional || f.Schema.Default != nil {
			c.Required = append(c.Required, c.Columns[i].Name)
		}
	}
	return nil
}

// setKey leaves Key nil unless all fields of a key are columns.
func (c *Captured) setKey(key eventPart) {
	if key.isNull() && key.schema != nil {
		key = eventPart{schema: key.schema, value: connect.NewStruct(key.schema)}
	}

	var names []string
	for i := range key.size() {
		name := c.Find(key.nameAt(i))
		if name == "" {
			return
		}
		names = append(names, name)
	}
	c.Key = names
}

// Find returns the name of the column that another spelling means, or "".
func (c *Captured) Find(name string) (found string) {
	for _, column := range c.Columns {
		if column.Name == name || found == "" && strings.EqualFold(column.Name, name) {
			found = column.Name
		}
	}
	return found
}

// folded gives the columns that need no quotes in the database the names that they would get from a statement.
func folded(columns []types.Field) []types.Field {
	taken := map[string]bool{}
	for _, c := range columns {
		taken[c.Name] = true
	}

	for i, c := range columns {
		if upper := strings.ToUpper(c.Name); isIdentifier(c.Name) && c.Name == strings.ToLower(upper) && !taken[upper] {
			columns[i].Name = upper
		}
	}
	return columns
}

// capturedType returns the type that a field has in the database.
func capturedType(s *connect.Schema) (types.Type, error) {
	switch s.Name {
	case variableDecimal:
		return types.Numeric(), nil
	case debeziumDate:
		return types.Of(types.KindDate), nil
	case "io.debezium.time.ZonedTimestamp":
		return types.Instant(), nil
	case "io.debezium.time.Timestamp", "io.debezium.time.MicroTimestamp", connect.TimestampName:
		return types.WallClock(), nil
	case "io.debezium.time.Time", "io.debezium.time.MicroTime", connect.TimeName:
		return types.TimeOfDay(), nil
	case microDuration, "io.debezium.time.Interval":
		return types.Of(types.KindInterval), nil
	case "io.debezium.data.Uuid":
		return types.Of(types.KindUUID), nil
	case "io.debezium.data.Json":
		return types.Of(types.KindJSON), nil
	}

	if s.Type == connect.TypeArray {
		element, err := capturedType(s.Value)
		return types.ArrayOf(element), err
	}

	t, err := typeOf(s, strings.ToUpper)
	if err != nil && s.Name == connect.DecimalName { // such as one with a negative scale
		return types.Numeric(), nil
	}
	return t, err
}
