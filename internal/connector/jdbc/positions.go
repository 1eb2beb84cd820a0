package jdbc

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"reflect"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/database"
)

// positionGuard protects the rows of a lost cluster if the primary key is the record's position. After a restore, new
// records have the offsets of lost ones.
//
// A row at the position of a new record may also be this sink's own, from before a crash. Only its values tell them
// apart, so the guard writes the record on trial, and lets the database show whether that changes the row.
type positionGuard struct {
	db  *database.DB
	env connect.SinkEnv
	// ends has the offset after the last one that each table had before this task wrote to it.
	ends map[tablePartition]int64
}

// tablePartition stands for the rows of a table that come from one partition.
type tablePartition struct {
	table     database.Table
	partition connect.TopicPartition
}

// check returns an error if a row would replace that of another record, or be refused because of it.
func (g *positionGuard) check(ctx context.Context, rows []row) error {
	for _, r := range rows {
		if r.refusal != nil || r.operation == opDelete || r.operation == opTruncate {
			continue
		}

		at := r.record.Origin
		restore, err := g.env.Restore(ctx, at.TopicPartition)
		if err != nil {
			return err
		}
		if restore.ID == "" || at.Offset < restore.End {
			continue
		}

		taken, err := g.isTaken(ctx, r)
		if err != nil {
			const step = "look for rows from after the restore point in table %s, which needs SELECT and may need UPDATE"
			return g.db.Wrap(fmt.Sprintf(step, r.table), err)
		}
		if taken {
			return fmt.Errorf("the cluster was restored up to offset %d of topic %s, partition %d, and table %s has another "+
				"record at offset %d; move that partition's rows from offset %[5]d on to another table, or change %[6]s",
				restore.End, at.Topic, at.Partition, r.table, at.Offset, r.options.names.table)
		}
	}

	return nil
}

// isTaken reports whether the table has other values at the position of a row.
func (g *positionGuard) isTaken(ctx context.Context, r row) (bool, error) {
	end, err := g.endOf(ctx, r)
	if err != nil || r.record.Origin.Offset >= end || len(r.fields) == r.keys {
		return false, err
	}

	tx, err := g.db.BeginWrite(ctx)
	if err != nil {
		return false, err
	}
	defer func() { _ = tx.Rollback() }() // a lost connection rolls back too

	before, err := storedValues(ctx, tx, r)
	if errors.Is(err, sql.ErrNoRows) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	_, err = execute(ctx, tx, r.as(opUpdate))
	if g.db.IsBadRow(err) { // so the row cannot be from this record
		return true, nil
	} else if err != nil {
		return false, err
	}

	after, err := storedValues(ctx, tx, r)
	return !reflect.DeepEqual(before, after), err
}

// endOf returns the offset from which the table of a row had nothing of its partition. It asks the database once.
func (g *positionGuard) endOf(ctx context.Context, r row) (int64, error) {
	key := tablePartition{r.table, r.record.Origin.TopicPartition}
	if end, known := g.ends[key]; known {
		return end, nil
	}

	const offsetField = 2 // after the topic and the partition
	s := newStatement(r.layout)
	s.WriteString("SELECT COALESCE(MAX(" + s.columns[offsetField] + "), -1) FROM " + g.db.QuoteTable(r.table) + " WHERE ")
	s.allEqual(r, offsetField)

	var last int64
	if err := g.db.QueryRowContext(ctx, s.String(), s.args...).Scan(&last); err != nil {
		return 0, err
	}

	g.ends[key] = last + 1
	return last + 1, nil
}

// storedValues reads the columns that a row would write, apart from its key.
func storedValues(ctx context.Context, tx *sql.Tx, r row) ([]any, error) {
	var columns []string
	for _, f := range r.fields[r.keys:] {
		columns = append(columns, r.db.Verbatim(f.column))
	}

	s := newStatement(r.layout)
	s.WriteString("SELECT " + strings.Join(columns, ", ") + " FROM " + r.db.QuoteTable(r.table) + " WHERE ")
	s.ownRow(r)

	values := make([]any, len(columns))
	targets := make([]any, len(values))
	for i := range values {
		targets[i] = &values[i]
	}

	return values, tx.QueryRowContext(ctx, s.String(), s.args...).Scan(targets...)
}
