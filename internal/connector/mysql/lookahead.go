package mysql

import (
	"context"
	"errors"
	"io"
	"slices"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/ddl"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// lookahead knows the changes of definitions that a stream has yet to read. They show where the catalog is newer than an event.
type lookahead struct {
	*server
	// later has the statements up to end. blind is set if a part of the log before end could not be read.
	later []laterStatement
	end   place
	blind bool
}

type laterStatement struct {
	ddl.Statement
	end place
}

// changes reports for each column whether a statement after a place may have changed it. The name "" stands for the whole table.
// Read the catalog before calling it.
func (l *lookahead) changes(ctx context.Context, after place, table debezium.TableName, columns ...string) ([]bool, error) {
	if err := l.read(ctx, after); err != nil {
		return nil, err
	}

	changed := make([]bool, len(columns))
	for i, column := range columns {
		changed[i] = l.blind || slices.ContainsFunc(l.later, func(s laterStatement) bool {
			inPlace := s.Kind == ddl.AlterTable && s.Targets[0].NewName.Table == ""
			keeps := s.Kind == ddl.CreateTable && s.Conditional || inPlace && column != "" && !s.Mentions(column)
			return s.Names(ddl.Name(table)) && !keeps
		})
	}
	return changed, nil
}

// follow returns the present name of the table that had a name at a place.
func (l *lookahead) follow(ctx context.Context, after place, table debezium.TableName) (debezium.TableName, error) {
	if err := l.read(ctx, after); err != nil {
		return table, err
	}

	for _, s := range l.later {
		for _, t := range s.Targets {
			if t.Name == ddl.Name(table) && t.NewName.Table != "" {
				table = debezium.TableName(t.NewName)
			}
		}
	}
	return table, nil
}

// read continues to the present end of the log. It reads each part of the log once.
func (l *lookahead) read(ctx context.Context, after place) error {
	l.later = slices.DeleteFunc(l.later, func(s laterStatement) bool { return !after.before(s.end) })
	if !after.before(l.end) {
		l.end = after
		l.blind = false
	}

	end, _, err := l.endOfLog(ctx, l.db)
	if err != nil || !l.end.before(end) {
		return err
	}

	err = l.scan(ctx, l.end, func(e binlog.Event) (bool, error) {
		here := place{e.File, e.End}
		if e.Type != binlog.Query || !l.end.before(here) {
			return here.before(end), nil
		}

		logged, err := e.Statement()
		if err != nil || string(logged.SQL) == "BEGIN" {
			return true, err
		}
		s, _, err := l.parseStatement(ctx, logged)
		if s.Kind >= ddl.CreateTable && len(s.Targets) > 0 {
			l.later = append(l.later, laterStatement{Statement: s, end: here})
		}
		return here.before(end), err
	})
	l.end = end

	switch {
	case err == nil, errors.Is(err, io.EOF):
	case connect.IsRetriable(err):
		return err
	default: // the stream reports the damage, or skips it, when it gets there
		l.blind = true
	}
	return nil
}

// verifyDefaults removes the defaults that a table may have received after a change. Converters write a field's default in place
// of null, so a row would get a value that it never had.
func (d *decoder) verifyDefaults(ctx context.Context, t *loggedTable, after place) error {
	var names []string
	for _, i := range t.unverified {
		names = append(names, t.columns[i].Name)
	}
	changed, err := d.lookahead.changes(ctx, after, t.name, names...)
	if err != nil {
		return err
	}

	then := *t.description
	then.columns = slices.Clone(then.columns)
	for k, i := range t.unverified {
		if changed[k] {
			then.columns[i].initial = nil
			t.outdated = true
		}
	}

	t.unverified = nil
	if t.outdated {
		t.table, err = d.newTable(ctx, t.name, &then)
	}
	return err
}

// nullableWithDefault returns the indexes of the columns in which a wrong default would change a value.
func (t *table) nullableWithDefault() (indexes []int) {
	for i, c := range t.codecs {
		if c.schema != nil && c.schema.Optional && c.schema.Default != nil {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// mayGiveNull reports whether one of the unverified columns is null in a row, or is a date that may become null.
func (t *loggedTable) mayGiveNull(row [][]byte) bool {
	if row == nil {
		return false
	}

	for _, i := range t.unverified {
		if row[i] == nil {
			return true
		}
		if kind := t.columns[i].Type; kind != binlog.Date && kind != binlog.DateTime && kind != binlog.Timestamp {
			continue
		}
		if value, _ := t.codecs[i].parse(row[i]); value == nil {
			return true
		}
	}
	return false
}
