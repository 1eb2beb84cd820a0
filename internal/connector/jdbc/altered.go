package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"reflect"
	"slices"

	"github.com/klamm/klamm/internal/connector/database"
)

// errAltered says that a batch was written for a shape that its table no longer has.
var errAltered = errors.New("a table was altered while the sink wrote to it")

// checkShapes returns errAltered if a layout of rows is out of date. It runs after the writes, whose locks keep the
// tables as they are until the commit.
func checkShapes(ctx context.Context, tx *sql.Tx, rows []row) (err error) {
	current := map[database.Table]*database.Shape{}
	var previous *layout

	for _, r := range rows {
		l := r.layout
		if r.whole != nil {
			l = r.whole
		}
		if l == nil || l == previous {
			continue
		}
		previous = l

		if current[l.table] == nil {
			if current[l.table], err = l.currentShape(ctx, tx); err != nil {
				return err
			}
		}

		if !l.suits(current[l.table]) {
			return errAltered
		}
		l.shape = current[l.table]
	}
	return nil
}

func (l *layout) currentShape(ctx context.Context, tx *sql.Tx) (*database.Shape, error) {
	version, err := l.db.Version(ctx, tx, l.table)
	if err != nil || version == l.shape.Version {
		return l.shape, err
	}
	return l.db.Describe(ctx, tx, l.table)
}

// suits reports whether the layout would be the same for another shape.
func (l *layout) suits(s *database.Shape) bool {
	if s == l.shape {
		return true
	}

	changed := func(f field) bool {
		return !slices.Contains(s.Columns, f.column) || s.Traits[f.column.Name] != f.Traits
	}
	sameKeys := reflect.DeepEqual(s.Keys, l.shape.Keys) && s.ResolvesConflicts == l.shape.ResolvesConflicts
	return sameKeys && !slices.ContainsFunc(l.fields, changed) && l.methodFor(s) == l.methodFor(l.shape)
}
