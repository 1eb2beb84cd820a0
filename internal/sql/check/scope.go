package check

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// Column is a column of a row that expressions can name.
type Column struct {
	// Qualifier is the alias or name of its source, or empty. A column without a Name cannot be named.
	Qualifier string
	types.Field
	// IsRowTime says that it holds the time of a row or a bound of a window, in milliseconds.
	IsRowTime bool
	// Placeholder marks a stand-in for the unknown columns of an empty topic.
	Placeholder bool
	// IsSampled marks a column of a topic whose columns come from a sample.
	IsSampled bool
	// IsStored marks a column of a stream, a table or a topic, as opposed to the result of an inner query.
	IsStored bool
	// IsPseudo marks a column such as ROWTIME, which is no part of a record's key or value.
	IsPseudo bool
	// Synonym is another name for it, which counts if no column has that name. It may be empty.
	Synonym string
	// Merged marks a column that USING has merged with another, so that only its qualified name means it.
	Merged bool

	// value is nil unless the column is not in the row, but computed from it.
	value *Expr
}

// ComputedColumn returns a column that stands for an expression.
func ComputedColumn(name string, value *Expr) Column {
	return Column{Field: types.Field{Name: name, Type: value.Type}, value: value}
}

// At returns a column that stands for the one at another index of the row.
func (c Column) At(index int) Column {
	c.value = Scope{c}.Expr(0)
	c.value.Index = index

	return c
}

// Scope lists the columns of a row, in order.
type Scope []Column

// Expr returns the expression for a column.
func (s Scope) Expr(index int) *Expr {
	if value := s[index].value; value != nil {
		e := *value
		e.untyped = false // the column has the type that it shows
		return &e
	}

	e := ColumnAt(index, s[index].Type)
	e.isRowTime, e.Source.Text = s[index].IsRowTime, syntax.Spell(s[index].Name)
	return e
}

// IsRowTime reports whether an expression is a column with Column.IsRowTime.
func (e *Expr) IsRowTime() bool { return e.isRowTime }

func (s Scope) qualifiers() (known []string) {
	for _, c := range s {
		if c.Qualifier != "" && !slices.Contains(known, c.Qualifier) {
			known = append(known, c.Qualifier)
		}
	}
	return known
}

// Has reports whether a column belongs to this scope rather than to an outer query's: it has the column's qualifier, or
// without one, its name.
func (s Scope) Has(c *syntax.Column) bool {
	if c.Qualifier.Value == "" {
		return c.Name.Find(len(s), func(i int) string { return s[i].Name }) != nil ||
			c.Name.Find(len(s), func(i int) string { return s[i].Synonym }) != nil
	}

	known := s.qualifiers()
	return c.Qualifier.Find(len(known), func(i int) string { return known[i] }) != nil
}

// Qualifier returns the qualifier that a name refers to.
func (s Scope) Qualifier(name syntax.Name) (string, error) {
	known := s.qualifiers()
	if found := name.Find(len(known), func(i int) string { return known[i] }); len(found) > 0 {
		return known[found[0]], nil
	}
	advice := syntax.Suggest(name.Value, known, "for a field of a struct, write "+name.Spelling+"->field")
	return "", name.Pos.Failf(sqlstate.UndefinedTable,
		"the query has no source or alias %s; %s", syntax.Spell(name.Value), advice)
}

// Resolve returns the index of a column.
func (s Scope) Resolve(c *syntax.Column) (_ int, err error) {
	var qualifier string
	if c.Qualifier.Value != "" {
		if qualifier, err = s.Qualifier(c.Qualifier); err != nil {
			return 0, err
		}
	}
	names := make([]string, len(s))
	var isEmptyTopic, isSampled bool
	for i, column := range s {
		if qualifier == "" && !column.Merged || qualifier != "" && column.Qualifier == qualifier {
			names[i] = column.Name
			isEmptyTopic = isEmptyTopic || column.Placeholder
			isSampled = isSampled || column.IsSampled
		}
	}
	found := c.Name.Find(len(s), func(i int) string { return names[i] })
	if found == nil {
		found = c.Name.Find(len(s), func(i int) string { return s[i].Synonym })
		found = slices.DeleteFunc(found, func(i int) bool { return names[i] == "" })
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 && s[found[0]].Name == s[found[1]].Name && s[found[0]].Qualifier == s[found[1]].Qualifier {
		return 0, c.Pos.Failf(sqlstate.AmbiguousColumn,
			"the column %s is ambiguous, because its source has two; give one another name with AS", c.Text)
	}
	if len(found) > 1 {
		choices := make([]string, len(found))
		for i, index := range found {
			choices[i] = strings.TrimPrefix(syntax.Spell(s[index].Qualifier)+"."+syntax.Spell(s[index].Name), "``.")
		}
		return 0, c.Pos.Failf(sqlstate.AmbiguousColumn,
			"the column %s is ambiguous; write %s", c.Text, syntax.Alternatives(choices))
	}
	advice := "DESCRIBE lists the columns of a source"
	switch names = slices.DeleteFunc(names, func(name string) bool { return name == "" }); {
	case c.Name.Value == "WINDOWSTART" || c.Name.Value == "WINDOWEND":
		advice = "it exists in windowed sources, and in SELECT and HAVING after a WINDOW of time"
	case c.Name.Value == "ROWTIME" || c.Name.Value == "ROWPARTITION" || c.Name.Value == "ROWOFFSET":
		advice = "only the rows of a stream, a table or a topic have it, so an inner query has to select it"
	case isEmptyTopic:
		advice = syntax.Suggest(c.Name.Value, names, "the topic has no values to infer columns from; write a record, or declare them with CREATE STREAM")
	case c.Name.Quoted && isSampled:
		advice = syntax.Suggest(c.Name.Value, names, "for text, use single quotes; for a member that the topic's "+
			"sample lacks, declare the columns with CREATE STREAM")
	case c.Name.Quoted:
		advice = syntax.Suggest(c.Name.Value, names, "for text, use single quotes")
	case isSampled:
		advice = syntax.Suggest(c.Name.Value, names, "no record in the topic's sample has it; for a rare one, declare "+
			"the columns with CREATE STREAM, or raise klamm.sample.records")
	default:
		advice = syntax.Suggest(c.Name.Value, names, advice)
	}
	return 0, c.Pos.Failf(sqlstate.UndefinedColumn, "the column %s does not exist; %s", syntax.Shorten(c.Text), advice)
}
