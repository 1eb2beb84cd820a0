package plan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// captureFormats completes and checks the formats of a source, if one of them is DEBEZIUM.
func (w *With) captureFormats(s *Source) {
	if s.HasChangeEvents() && !w.has("KEY_FORMAT") {
		s.Key.Format = format.Debezium
	}

	unit := w.oneOf("TIME_UNIT", format.Milliseconds, format.Microseconds)
	s.Key.TimeUnit, s.Value.TimeUnit = unit, unit

	switch {
	case s.HasChangeEvents() != (s.Key.Format == format.Debezium):
		w.fail("KEY_FORMAT", "DEBEZIUM reads keys and values together; use only FORMAT='DEBEZIUM'")
	case !s.HasChangeEvents() && unit != "":
		w.fail("TIME_UNIT", "only the format DEBEZIUM has this option; remove it")
	case s.HasChangeEvents() && (!s.isTable() || s.Window != nil):
		w.fail("FORMAT", "DEBEZIUM gives the current rows of a table without windows; use CREATE TABLE, or read the "+
			"events themselves as JSON or AVRO")
	}
}

// Capture completes the columns of a new or altered table of change events from its topic. It does nothing for other
// sources.
func (p *Planner) Capture(s *Source) error {
	if !s.HasChangeEvents() {
		return nil
	}

	table, err := p.DescribeCaptured(s.Topic)
	if err != nil {
		return fmt.Errorf("find the columns of topic %s: %w", s.Topic, err)
	}

	switch {
	case table.Columns == nil && s.Columns == nil:
		return fmt.Errorf("topic %s has no event to take the columns from; wait for the connector's snapshot, "+
			"or list the columns and the primary key", s.Topic)
	case table.Columns == nil:
		return nil
	case table.Key == nil:
		return fmt.Errorf("the events in topic %s have no key that consists of their columns; give the database's "+
			"table a primary key, or set the connector's message.key.columns", s.Topic)
	case s.Columns != nil:
		return p.matchCaptured(s, table)
	case len(table.Columns) > maxColumns:
		return fmt.Errorf("topic %s has more than %d columns; list the ones that you need", s.Topic, maxColumns)
	case table.IsGuessed:
		p.Warnf("the events in topic %s have no schema, so decimals look like text, and dates and times like numbers; "+
			"for the database's types, list the columns, or set the converter's schemas.enable=true", s.Topic)
	}

	s.Value.Untyped = table.Untyped
	for _, f := range table.Columns {
		s.Columns = append(s.Columns, Column{Field: f})
	}
	return p.matchCaptured(s, table)
}

// matchCaptured marks the key and the required columns of a source.
func (p *Planner) matchCaptured(s *Source, table format.Captured) error {
	keys, hasOtherKey := 0, false
	for i := range s.Columns {
		c := &s.Columns[i]
		name := table.Find(c.Name)

		switch {
		case c.Role != KeyRole && c.Role != ValueRole:
		case slices.Contains(table.Key, name):
			c.Role = KeyRole
			keys++
		case c.Role == KeyRole:
			hasOtherKey = true
		case name == "":
			p.Warnf("the latest events in topic %s have no field for the column %s", s.Topic, syntax.Spell(c.Name))
		default:
			c.Required = slices.Contains(table.Required, name)
		}
	}

	if hasOtherKey || keys != len(table.Key) {
		return fmt.Errorf("the events in topic %s have the key %s; declare exactly that as the primary key",
			s.Topic, strings.Join(table.Key, ", "))
	}
	return nil
}

// checkFollowable refuses change events in a push or persistent query. Its tasks each read one partition, so only one
// of them would see a TRUNCATE.
func checkFollowable(s *Source, name syntax.Name) error {
	if !s.HasChangeEvents() {
		return nil
	}

	return name.Pos.Failf(sqlstate.FeatureNotSupported, "push and persistent queries cannot read the change events "+
		"of %s; %s, which they can read", s.Noun(), ViewAdvice)
}
