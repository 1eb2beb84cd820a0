package plan

import (
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Source is a stream or a table: a topic, and how to read it as rows. It does not change once it is built.
type Source struct {
	Name    string            `json:"name"`
	Kind    syntax.SourceKind `json:"kind"`
	Topic   string            `json:"topic"`
	Columns []Column          `json:"columns"`
	Key     format.Spec       `json:"key"`
	Value   format.Spec       `json:"value"`
	// Window says what windows its keys have, or is nil.
	Window *KeyWindow `json:"window,omitempty"`
	// TimeColumn replaces the timestamps of the records, unless it is empty. TimePattern is for a STRING.
	TimeColumn  string `json:"timeColumn,omitempty"`
	TimePattern string `json:"timePattern,omitempty"`
	// ReadOnly marks CREATE SOURCE, Derived the result of a query, and Inferred a topic that nobody has declared.
	ReadOnly bool `json:"readOnly,omitempty"`
	Derived  bool `json:"derived,omitempty"`
	Inferred bool `json:"inferred,omitempty"`
	// Materialized marks the table of a materialized view.
	Materialized bool `json:"materialized,omitempty"`
	// Accepted has the offsets below which a table may lack records, because a user has accepted that loss.
	Accepted Offsets `json:"accepted,omitempty"`
	// Empty marks an inferred topic that had neither values nor a schema.
	Empty bool `json:"-"`
	// Expansion is set for a plain view, which has only a name and columns besides. No plan contains such a source.
	Expansion *Expansion `json:"-"`
	// Statement is the text that created it.
	Statement string `json:"statement,omitempty"`
}

// Role is the part of a record that holds a column.
type Role string

// The roles.
const (
	ValueRole   Role = ""
	KeyRole     Role = "KEY"
	HeadersRole Role = "HEADERS" // all headers
	HeaderRole  Role = "HEADER"  // the last header with the name Column.Header
)

// Column is a column of a source.
type Column struct {
	types.Field
	Role   Role   `json:"role,omitempty"`
	Header string `json:"header,omitempty"`
	// Required says that a change event without this column is incomplete, instead of having NULL in it.
	Required bool `json:"required,omitempty"`
	// Hidden leaves it out of * and of descriptions. A query can name it only if it is a key.
	Hidden bool `json:"hidden,omitempty"`
}

// KeyWindow describes the windows in the keys of a topic.
type KeyWindow struct {
	Kind syntax.WindowKind `json:"kind"`
	// Size is 0 for sessions.
	Size time.Duration `json:"size,omitempty"`
	// Zone is empty unless the windows follow the clock of a time zone. Their ends then also depend on Advance and Offset.
	Zone    string        `json:"zone,omitempty"`
	Advance time.Duration `json:"advance,omitempty"`
	Offset  time.Duration `json:"offset,omitempty"`
}

// A row of a source begins with the pseudocolumns, so that adding a column moves no other.
const (
	RowTime = iota
	RowPartition
	RowOffset
	WindowStart
	WindowEnd
	FirstColumn // the index of Source.Columns[0]
)

// pseudocolumns returns the beginning of a source's scope.
func pseudocolumns(qualifier string) check.Scope {
	column := func(name string, kind types.Kind, isTime bool) check.Column {
		return check.Column{Qualifier: qualifier, Field: types.Field{Name: name, Type: types.Of(kind)}, IsRowTime: isTime}
	}
	return check.Scope{
		column("ROWTIME", types.KindBigInt, true), column("ROWPARTITION", types.KindInt, false), column("ROWOFFSET", types.KindBigInt, false),
		column("WINDOWSTART", types.KindBigInt, true), column("WINDOWEND", types.KindBigInt, true),
	}
}

// IsPseudocolumn reports whether a name is reserved for a column that every source has.
func IsPseudocolumn(name string) bool {
	for _, c := range pseudocolumns("") {
		if c.Name == name {
			return true
		}
	}
	return false
}

// Scope returns the columns in a row of the source.
func (s *Source) Scope(qualifier string) check.Scope {
	scope := pseudocolumns(qualifier)
	if s.Window == nil {
		scope[WindowStart].Name, scope[WindowEnd].Name = "", ""
	}
	for i, c := range scope {
		scope[i].IsPseudo = true
		if s.Index(c.Name) >= 0 { // a key from PARTITION BY, or a field of an undeclared topic
			scope[i].Name = ""
		}
	}
	for _, c := range s.Columns {
		if c.Hidden && c.Role != KeyRole {
			c.Name = ""
		}
		scope = append(scope, check.Column{
			Qualifier: qualifier, Field: c.Field, Placeholder: s.Empty, IsSampled: s.Inferred && s.Value.Strict,
		})
	}
	return scope
}

// ShownColumns returns the columns that are not hidden, for a description. If a part of the key is hidden, the rest
// is not unique, and shows as values.
func (s *Source) ShownColumns() []Column {
	shown := slices.DeleteFunc(slices.Clone(s.Columns), func(c Column) bool { return c.Hidden })
	if s.Materialized && len(shown) < len(s.Columns) {
		for i := range shown {
			shown[i].Role = ValueRole
		}
	}

	return shown
}

// Part returns the columns with a role, and their indexes in a row.
func (s *Source) Part(role Role) (fields []types.Field, indexes []int) {
	for i, c := range s.Columns {
		if c.Role == role {
			fields, indexes = append(fields, c.Field), append(indexes, FirstColumn+i)
		}
	}
	return fields, indexes
}

// Index returns the index in a row of the column with exactly this name, or -1.
func (s *Source) Index(name string) int {
	for i, c := range s.Columns {
		if c.Name == name {
			return FirstColumn + i
		}
	}
	return -1
}

// FormatOptions describes the keys or the values of the source to a codec.
func (s *Source) FormatOptions(role Role, r format.Registry) format.Options {
	o := format.Options{Spec: s.Value, Topic: s.Topic, IsKey: role == KeyRole, Registry: r, PreferLatest: !s.Derived}
	if o.Columns, _ = s.Part(role); o.IsKey {
		o.Spec = s.Key
	}

	for _, c := range s.Columns {
		if c.Required {
			o.Required = append(o.Required, c.Name)
		}
	}
	return o
}

// WithoutChecks returns a copy without what only decides whether a query fails, so that two sources with the same rows are equal.
// The source may be nil.
func (s *Source) WithoutChecks() *Source {
	if s == nil {
		return nil
	}

	plain := *s
	plain.Accepted = nil
	plain.Value.Untyped = ""
	return &plain
}

// HasChangeEvents reports whether the records are change events of Debezium, instead of rows.
func (s *Source) HasChangeEvents() bool { return s.Value.Format == format.Debezium }

func (s *Source) isTable() bool { return s.Kind == syntax.Table }

// Noun returns its kind and its name, for a message.
func (s *Source) Noun() string {
	if s.Inferred {
		return "topic " + s.Topic
	}
	if s.Materialized {
		return "materialized view " + syntax.Spell(s.Name)
	}
	return s.Kind.Noun() + " " + syntax.Spell(s.Name)
}

// String returns the column as a statement declares it. The key of a table shows as KEY too.
func (c Column) String() string {
	switch c.Role {
	case ValueRole:
		return c.Field.String()
	case HeaderRole:
		return c.Field.String() + " HEADER('" + strings.ReplaceAll(c.Header, "'", "''") + "')"
	}
	return c.Field.String() + " " + string(c.Role)
}
