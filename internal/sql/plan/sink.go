package plan

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// CreateAs plans CREATE … AS SELECT. The new source is the plan's Sink.
func (p *Planner) CreateAs(s *syntax.CreateSource) (*Plan, TopicSpec, error) {
	p.Coarse = true
	plan, err := p.plan(s.As, Persistent)
	if err != nil {
		return nil, TopicSpec{}, p.suggestView(s, err)
	}
	if kind := plan.Kind(); kind != s.Kind {
		err := s.Name.Pos.Errorf("the result of this query is a %s; use CREATE %s", strings.ToLower(string(kind)), kind)
		return nil, TopicSpec{}, p.suggestView(s, err)
	}
	w, first := ReadWith(s.With, sourceProperties()...), plan.Sources()[0]
	sink := &Source{Name: s.Name.Value, Kind: s.Kind, Window: plan.Window, Derived: true, Columns: plan.sinkColumns()}
	sink.Topic = cmp.Or(w.String("KAFKA_TOPIC"), p.Settings.String(settings.TopicPrefix)+sink.Name)
	inherited := first.Key
	inherited.FullName = ""
	if len(plan.keys) == 0 && p.isPartitioned {
		inherited = format.Spec{Format: format.None}
	} else if len(plan.keys) > 0 && inherited.Format == format.None {
		inherited.Format = format.Format(p.Settings.String(settings.KeyFormat))
	}
	if first.Key.Format == format.Protobuf {
		inherited.FullName = first.Key.FullName
	}
	sink.Key, sink.Value = w.spec("KEY", inherited), w.spec("VALUE", first.Value)
	if sink.Value.Format == format.Kafka && first.Inferred && !w.has("VALUE_FORMAT") && !w.has("FORMAT") {
		sink.Value.Format = format.JSON
	}
	if len(plan.keys) == 0 && p.isPartitioned && sink.Key.Format != format.None && w.has("KEY_FORMAT") {
		w.fail("KEY_FORMAT", "after PARTITION BY NULL there is no key; remove the property")
	}
	if sink.HasChangeEvents() || sink.Key.Format == format.Debezium {
		w.fail("FORMAT", "DEBEZIUM can only be read; choose another format, such as JSON")
	}
	topic := w.topic(sink)
	if window := p.window; window != nil && window.Kind != syntax.Counting && topic.Configs["retention.ms"] == "" {
		topic.HasRetention = window.Retention > 0
		if window.Retention > 0 || window.Size > 24*time.Hour {
			topic.Configs["retention.ms"] = strconv.FormatInt(max(window.Retention, 2*window.Size).Milliseconds(), 10)
		}
	}
	plan.Sink = sink
	switch err := p.complete(sink, w); {
	case w.Err != nil:
		return nil, TopicSpec{}, w.Err
	case err != nil:
		return nil, TopicSpec{}, p.suggestView(s, err)
	}

	return plan, topic, cmp.Or(p.checkEqualsSelect(plan), plan.CheckOrders(), plan.checkLoop())
}

// Kind returns what the result of a query is.
func (p *Plan) Kind() syntax.SourceKind {
	if p.Root.Table {
		return syntax.Table
	}
	return syntax.Stream
}

func (p *Plan) sinkColumns() (columns []Column) {
	for _, f := range p.keys {
		columns = append(columns, Column{Field: f, Role: KeyRole})
	}
	for _, c := range p.Columns {
		columns = append(columns, Column{Field: c.Field})
	}
	return columns
}

func (p *Plan) checkLoop() error {
	for _, source := range p.Sources() {
		if source.Topic == p.Sink.Topic {
			return fmt.Errorf("the query reads and writes topic %s, so its rows would go around forever; choose another KAFKA_TOPIC", source.Topic)
		}
	}
	return nil
}

// checkWritable returns an error if statements cannot write to a source.
func checkWritable(target *Source, name syntax.Name) error {
	if target.Materialized {
		return name.Pos.Failf(sqlstate.WrongObjectType,
			"%s has the rows of its query; insert into its inputs instead", target.Noun())
	}
	if target.HasChangeEvents() {
		return name.Pos.Failf(sqlstate.FeatureNotSupported,
			"%s follows the change events of a database; write to the database instead", target.Noun())
	}
	if target.ReadOnly {
		return name.Pos.Failf(sqlstate.WrongObjectType,
			"%s is read-only, because it was created with SOURCE", target.Noun())
	}
	return nil
}

// InsertInto plans INSERT INTO … SELECT.
func (p *Planner) InsertInto(s *syntax.Insert, target *Source) (*Plan, error) {
	if target.Kind == syntax.Table {
		return nil, s.Target.Pos.Errorf("only a stream can take the rows of another query, and %s is none; use CREATE TABLE … AS SELECT", target.Noun())
	}
	if err := checkWritable(target, s.Target); err != nil {
		return nil, err
	}
	p.Coarse = !target.isPrecise()
	plan, err := p.plan(s.Select, Persistent)
	if err != nil {
		return nil, err
	}
	if plan.Root.Table || (plan.Window == nil) != (target.Window == nil) {
		return nil, s.Select.Pos.Errorf("the result of this query is a table, or differs from %s in its windows; create a new source from it", target.Noun())
	}
	if slices.ContainsFunc(target.Columns, func(c Column) bool { return c.Role == HeaderRole || c.Role == HeadersRole }) {
		return nil, s.Target.Pos.Errorf("%s has columns for headers, which cannot be written; declare the topic again without them", target.Noun())
	}
	values, _ := target.Part(ValueRole)
	exprs := plan.Root.Op.(*Project).Exprs
	for i, e := range exprs[:min(len(values), len(plan.Columns))] {
		if converted, ok := p.Convert(e, values[i].Type); ok {
			exprs[i], plan.Columns[i].Type = converted, values[i].Type
		}
	}
	got := plan.sinkColumns()
	want := slices.Clone(target.Columns)
	slices.SortStableFunc(want, func(a, b Column) int { return strings.Compare(string(b.Role), string(a.Role)) })

	// The standard dialect gives a query's columns names in lower case, and stores declared ones in upper case.
	matches := func(a, b Column) bool {
		sameName := a.Name == b.Name || p.Standard && strings.EqualFold(a.Name, b.Name)
		return sameName && a.Role == b.Role && a.Type.Equal(b.Type)
	}
	if !slices.EqualFunc(got, want, matches) {
		return nil, s.Select.Pos.Failf(sqlstate.DatatypeMismatch,
			"the query has the columns %s, but %s has %s; match them with AS and CAST",
			Describe(got), target.Noun(), Describe(want))
	}
	plan.Sink = target
	plan.Version = Version
	return plan, cmp.Or(plan.CheckOrders(), plan.checkLoop())
}

// Describe returns columns as a statement declares them.
func Describe(columns []Column) string {
	texts := make([]string, len(columns))
	for i, c := range columns {
		texts[i] = c.String()
	}
	return strings.Join(texts, ", ")
}

// Insertion is the plan of INSERT INTO … VALUES.
type Insertion struct {
	// Indexes says where the values belong in a row of the target.
	Indexes []int
	// Rows have the expressions, which use no columns. A number may still have another kind than its column.
	Rows [][]*check.Expr
}

// InsertValues plans INSERT INTO … VALUES.
func (p *Planner) InsertValues(s *syntax.Insert, target *Source) (v Insertion, err error) {
	if v.Indexes, err = InsertedColumns(target, s.Target, s.Columns); err != nil {
		return v, err
	}
	scope := target.Scope("")
	for _, row := range s.Rows {
		if len(row) != len(v.Indexes) {
			return v, s.Target.Pos.Errorf("the statement has %d values for %d columns; list the columns that you mean after the name", len(row), len(v.Indexes))
		}
		exprs := make([]*check.Expr, len(row))
		for i, e := range row {
			if exprs[i], err = p.Scalar(e, nil, "VALUES"); err == nil {
				exprs[i], err = p.Assign(exprs[i], scope[v.Indexes[i]].Field)
			}
			if err != nil {
				return v, err
			}
		}
		v.Rows = append(v.Rows, exprs)
	}
	return v, nil
}

// InsertedColumns returns the indexes in a row of the columns that INSERT names. Without names, these are the key and then the value.
func InsertedColumns(target *Source, at syntax.Name, names []syntax.Name) (indexes []int, err error) {
	if err := checkWritable(target, at); err != nil {
		return nil, err
	}
	if target.Window != nil {
		return nil, at.Pos.Errorf("the keys of %s have windows, which INSERT cannot write", target.Noun())
	}
	_, keys := target.Part(KeyRole)
	_, values := target.Part(ValueRole)
	writable := append(keys, values...)
	if names == nil {
		return writable, nil
	}
	for _, name := range names {
		index, err := target.Scope("").Resolve(&syntax.Column{Node: syntax.Node{Pos: name.Pos, Text: name.Spelling}, Name: name})
		switch {
		case err != nil:
			return nil, err
		case index != RowTime && !slices.Contains(writable, index):
			return nil, name.Pos.Errorf("the column %s cannot be written; remove it", syntax.Spell(name.Value))
		case slices.Contains(indexes, index):
			return nil, name.Pos.Failf(sqlstate.DuplicateColumn,
				"the column %s is listed twice; remove one", syntax.Spell(name.Value))
		}
		indexes = append(indexes, index)
	}
	return indexes, nil
}

// Inferred returns the stream for a topic that nobody has declared. key is nil if its records have none.
func Inferred(topic string, key *format.Spec, keyType types.Type, value format.Spec, valueType types.Type) *Source {
	s := &Source{Name: topic, Kind: syntax.Stream, Topic: topic, Key: format.Spec{Format: format.Kafka}, Value: value, Inferred: true}
	fields := valueType.Fields
	if value.Unwrapped {
		fields = []types.Field{{Name: "ROWVAL", Type: valueType}}
	}
	for _, f := range fields {
		s.Columns = append(s.Columns, Column{Field: f})
	}
	if key != nil && s.Index("ROWKEY") < 0 && !keyType.Has(types.KindMap) {
		s.Key = *key
		s.Key.Unwrapped = true
		s.Columns = slices.Insert(s.Columns, 0, Column{Field: types.Field{Name: "ROWKEY", Type: keyType}, Role: KeyRole})
	}
	return s
}
