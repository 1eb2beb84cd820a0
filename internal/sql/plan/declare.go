package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/timeformat"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// DeclaredTopic returns the topic that a CREATE without a query names, or "".
func DeclaredTopic(s *syntax.CreateSource) string { return ReadWith(s.With).String("KAFKA_TOPIC") }

// Declare returns the source of a CREATE without a query. Missing columns come from the registry, which may be nil.
func (p *Planner) Declare(ctx context.Context, s *syntax.CreateSource, registry format.Registry) (*Source, TopicSpec, error) {
	w := ReadWith(s.With, sourceProperties(append(zoneProperties(), "WINDOW_TYPE", "WINDOW_SIZE", "TIME_UNIT")...)...)
	source := &Source{Name: s.Name.Value, Kind: s.Kind, Topic: w.String("KAFKA_TOPIC"), ReadOnly: s.ReadOnly, Window: w.window()}
	if source.Topic == "" {
		w.fail("KAFKA_TOPIC", "the property is missing; add WITH (KAFKA_TOPIC='…', VALUE_FORMAT='JSON')")
	}
	source.Key = w.spec("KEY", format.Spec{Format: format.Format(p.Settings.String(settings.KeyFormat))})
	source.Value = w.spec("VALUE", format.Spec{Format: format.Format(p.Settings.String(settings.ValueFormat))})
	w.captureFormats(source)
	topic, err := w.topic(source), w.Err
	if err == nil {
		source.Columns, err = addColumns(nil, s.Columns, s.Kind)
	}
	if err == nil {
		err = p.Capture(source)
	}
	for _, role := range []Role{KeyRole, ValueRole} {
		if err == nil {
			err = source.inferColumns(ctx, role, registry, w)
		}
	}
	keys, _ := source.Part(KeyRole)
	switch {
	case err != nil:
	case len(source.Columns) == 0:
		err = s.Name.Pos.Errorf("the format %s has no schema to take the columns from; list them after the name", source.Value.Format)
	case s.Kind == syntax.Table && len(keys) == 0:
		err = s.Name.Pos.Failf(sqlstate.InvalidTableDefinition,
			"a table needs a primary key; declare one such as (id STRING PRIMARY KEY)")
	default:
		err = p.complete(source, w)
		source.SetReaderSchemas(ctx, registry)
	}
	return source, topic, err
}

// SetReaderSchemas fixes the Avro schemas whose defaults and aliases the columns have: the latest of their subjects. If it cannot
// find one, queries look for it when they need it. The registry may be nil.
func (s *Source) SetReaderSchemas(ctx context.Context, registry format.Registry) {
	for role, spec := range map[Role]*format.Spec{KeyRole: &s.Key, ValueRole: &s.Value} {
		spec.ReaderID = 0
		if spec.Format != format.Avro || spec.SchemaID != 0 || registry == nil {
			continue
		}
		if id, err := registry.Latest(ctx, s.FormatOptions(role, registry).Subject()); err == nil {
			spec.ReaderID = id
		}
	}
}

// Altered returns a source with more columns.
func (s *Source) Altered(columns []syntax.ColumnDefinition) (_ *Source, err error) {
	out := *s
	if s.Value.Unwrapped && s.Value.Format != format.Delimited {
		return nil, fmt.Errorf("the values of %s are one column without a record around it, so they can have no other", s.Noun())
	}
	if out.Columns, err = addColumns(slices.Clone(s.Columns), columns, s.Kind); err != nil {
		return nil, err
	}
	out.Value.Unwrapped = false
	values, _ := out.Part(ValueRole)
	return &out, out.Value.Check(values)
}

func addColumns(columns []Column, definitions []syntax.ColumnDefinition, kind syntax.SourceKind) ([]Column, error) {
	headers := types.ArrayOf(types.StructOf(
		types.Field{Name: "KEY", Type: types.Of(types.KindString)}, types.Field{Name: "VALUE", Type: types.Of(types.KindBytes)}))
	names := map[string]bool{}
	for _, c := range columns {
		names[c.Name] = true
	}
	for _, d := range definitions {
		c := Column{Field: types.Field{Name: d.Name.Value, Type: d.Type}, Role: Role(strings.TrimPrefix(string(d.Constraint), "PRIMARY ")), Header: d.Header}
		var problem string
		switch {
		case IsPseudocolumn(c.Name):
			problem = "has a name that every source has already; choose another"
		case names[c.Name]:
			problem = "exists already; choose another name"
		case d.Constraint == syntax.Key && kind == syntax.Table:
			problem = "belongs to a table; write PRIMARY KEY instead of KEY"
		case d.Constraint == syntax.PrimaryKey && kind == syntax.Stream:
			problem = "belongs to a stream, whose keys may repeat; write KEY instead of PRIMARY KEY"
		case c.Role == HeadersRole && !c.Type.Equal(headers):
			problem = "holds all headers, so its type must be " + headers.String()
		case c.Role == HeaderRole && c.Type.Kind != types.KindBytes:
			problem = "holds a header, so its type must be BYTES; convert it in a query with FROM_BYTES"
		case len(columns) == maxColumns:
			problem = fmt.Sprintf("is beyond the limit of %d; declare only the columns that you need", maxColumns)
		default:
			columns, names[c.Name] = append(columns, c), true
			continue
		}
		return nil, d.Name.Pos.Errorf("the column %s %s", syntax.Spell(c.Name), problem)
	}
	return columns, nil
}

// inferColumns takes the columns with a role from the registry, if the source has none and its format has a schema.
func (s *Source) inferColumns(ctx context.Context, role Role, registry format.Registry, w *With) error {
	o, part := s.FormatOptions(role, registry), cmp.Or(string(role), "VALUE")
	if len(o.Columns) > 0 && o.SchemaID != 0 {
		w.fail(part+"_SCHEMA_ID", "the schema has the columns; remove the property, or the columns that the statement lists")
		return w.Err
	}
	if len(o.Columns) > 0 || !o.Format.UsesRegistry() {
		return nil
	}
	if registry == nil {
		return format.ErrNoRegistry
	}
	id, spell := o.SchemaID, func(name string) string { return name }
	var err error
	if id == 0 {
		id, err = registry.Latest(ctx, o.Subject())
		if spell = strings.ToUpper; errors.Is(err, format.ErrNoSchema) {
			if role == KeyRole && s.Kind == syntax.Stream && !w.has("KEY_FORMAT") {
				return nil // FORMAT names both, and many topics have no keys
			}
			return fmt.Errorf("the registry has no subject %s to take the columns from; list them, or produce a record first", o.Subject())
		}
	}
	var t types.Type
	if err == nil {
		t, err = o.Registered(ctx, registry, id, spell)
	}
	if err != nil {
		return fmt.Errorf("subject %s: %w", o.Subject(), err)
	}
	fields := t.Fields
	if role == KeyRole && o.Format.CanUnwrap() || role == ValueRole && strings.EqualFold(w.String("WRAP_SINGLE_VALUE"), "false") {
		fields = []types.Field{{Name: "ROW" + part[:3], Type: t}}
	} else if t.Kind != types.KindStruct {
		return fmt.Errorf("the schema of subject %s is %s, which has no fields; add WRAP_SINGLE_VALUE=false", o.Subject(), t)
	}
	var inferred []Column
	for _, f := range fields {
		if s.Index(f.Name) >= 0 || IsPseudocolumn(f.Name) {
			return fmt.Errorf("subject %s has the field %s, and another column has that name; list the columns yourself", o.Subject(), f.Name)
		}
		inferred = append(inferred, Column{Field: f, Role: role})
	}
	if role == KeyRole {
		s.Columns = append(inferred, s.Columns...)
	} else {
		s.Columns = append(s.Columns, inferred...)
	}
	return nil
}

// complete sets the options of a source that depend on its columns, and checks that its formats can hold them.
func (p *Planner) complete(s *Source, w *With) error {
	keys, _ := s.Part(KeyRole)
	values, _ := s.Part(ValueRole)
	s.Key.Unwrapped = len(keys) == 1 && s.Key.Format.CanUnwrap()
	s.Value.Unwrapped = w.unwrapped(s.Value.Format, len(values), p.Settings.Bool(settings.WrapSingleValues))
	if s.Key.Format == format.Avro && s.Key.FullName == "" {
		s.Key.FullName = avroKeyName(s.Name)
	}
	if s.setTime(w); w.Err != nil {
		return w.Err
	}
	for _, k := range keys {
		if k.Type.Has(types.KindInterval) {
			return fmt.Errorf("the key %s cannot have an INTERVAL, because equal ones can have different bytes; use "+
				"EXTRACT(EPOCH FROM value)", syntax.Spell(k.Name))
		}
		if k.Type.Has(types.KindMap) {
			return fmt.Errorf("the column %s cannot be a key, because equal maps can have different bytes", syntax.Spell(k.Name))
		}
	}
	if err := s.Key.Check(keys); err != nil {
		return fmt.Errorf("KEY_FORMAT: %w", err)
	}
	if err := s.Value.Check(values); err != nil {
		return fmt.Errorf("VALUE_FORMAT: %w", err)
	}
	return nil
}

// avroKeyName returns ksqlDB's name for the record of a source's keys.
func avroKeyName(source string) string {
	name := "io.confluent.ksql.avro_schemas."
	for word := range strings.FieldsFuncSeq(strings.ToLower(source), func(r rune) bool { return (r < 'a' || r > 'z') && (r < '0' || r > '9') }) {
		if word[0] <= '9' && strings.HasSuffix(name, ".") {
			name += "_"
		}
		name += strings.ToUpper(word[:1]) + word[1:]
	}
	return name + "Key"
}

func (s *Source) setTime(w *With) {
	if s.TimePattern = w.String("TIMESTAMP_FORMAT"); !w.has("TIMESTAMP") {
		if s.TimePattern != "" {
			w.fail("TIMESTAMP_FORMAT", "it needs TIMESTAMP, which names the column")
		}
		return
	}
	spelling := w.String("TIMESTAMP")
	name := syntax.Name{Value: strings.ToUpper(spelling), Spelling: spelling}
	if bare := strings.Trim(spelling, "`\""); bare != spelling {
		name = syntax.Name{Value: bare, Quoted: true}
	}
	var known []string
	for _, c := range s.Columns {
		known = append(known, c.Name)
	}
	found := name.Find(len(known), func(i int) string { return known[i] })
	if len(found) == 0 {
		w.fail("TIMESTAMP", "there is no column %s; %s", syntax.Spell(name.Value), syntax.Suggest(name.Value, known, "name one that has the time"))
		return
	}
	column := s.Columns[found[0]]
	_, err := timeformat.DateTimeFormatter.Compile(s.TimePattern)
	switch s.TimeColumn = column.Name; {
	case column.Role != ValueRole && column.Role != KeyRole,
		!slices.Contains([]types.Kind{types.KindBigInt, types.KindTimestamp, types.KindString}, column.Type.Kind):
		w.fail("TIMESTAMP", "the column %s cannot hold a time; use a BIGINT, a TIMESTAMP or a STRING", column)
	case (column.Type.Kind == types.KindString) != (s.TimePattern != ""):
		w.fail("TIMESTAMP", "a STRING needs TIMESTAMP_FORMAT, and no other type takes it")
	case err != nil:
		w.fail("TIMESTAMP_FORMAT", "%v", err)
	}
}
