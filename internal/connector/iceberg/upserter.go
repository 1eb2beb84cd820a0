package iceberg

import (
	"context"
	"errors"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
)

// upserter is the buffer of a table that has a row for each key. It keeps the last change of each key until the commit.
type upserter struct {
	table *table
	index *index // nil until it is needed
	row   rows.Row

	changes pendingSet
	// truncates says that the commit first removes all rows.
	truncates       bool
	acceptsDisorder bool

	// prepared has the files for the snapshot that the last attempt of a commit was to follow. It may be nil.
	prepared *prepared
}

func newUpserter(t *table) *upserter { return &upserter{table: t} }

func (u *upserter) add(ctx context.Context, c *change) (err error) {
	l := u.table.layout

	switch c.operation {
	case opTruncate:
		return u.truncate(c)
	case opDelete:
		u.row.HasGaps = false
		err = l.EncodeKey(&c.Input, &u.row)
	case opWrite:
		err = l.Encode(&c.Input, &u.row)
	}
	if err != nil {
		return encodingError(err)
	}

	from := rows.Origin{Partition: c.Partition, Micros: c.Timestamp.UnixMicro()}
	if u.holdsBack(c, from) {
		return nil
	}
	if u.takesOldRow(c) {
		return u.keepMoved(ctx, c, from)
	}

	earlier := u.changes.find(u.row.Key)
	if earlier != nil {
		if wins, err := u.supersedes(from, earlier.origin); !wins {
			return err
		}
	}

	if u.row.HasGaps {
		if err := u.checkGaps(ctx, c, u.row.Key, earlier); err != nil {
			return err
		}
	}

	u.keep(c, from, earlier)
	return nil
}

// keep makes the encoded row the last change of its key, whose earlier one may be nil.
func (u *upserter) keep(c *change, from rows.Origin, p *pending) {
	if p == nil {
		p = u.changes.add(u.row.Key)
	}

	if c.operation == opDelete {
		p.data = nil
	} else {
		u.changes.setRow(p, u.row.Data)
	}

	p.origin = from
	p.hasGaps = u.row.HasGaps
	p.isBacklog = c.isBacklog
	p.fileKey = fileKey{layout: u.table.layout, partition: u.row.Partition}
}

func (u *upserter) truncate(c *change) error {
	if empties, err := u.checkTruncation(c); !empties {
		return err
	}

	u.reset()
	u.truncates = true
	u.table.move = nil
	return nil
}

func (u *upserter) bytes() int64 { return u.changes.bytes }

func (u *upserter) tidy(_ context.Context, freeMemory bool) (bool, error) { return !freeMemory, nil }

// sync brings the view and the index to the table's current snapshot.
func (u *upserter) sync(ctx context.Context) (err error) {
	t := u.table
	if err := t.view.Sync(ctx, t.Table); err != nil {
		return err
	}
	if !t.view.KnowsDeletes() {
		return errors.New("another program has added equality deletes, so it is unknown which rows the table has; " +
			"rewrite its data files with that program")
	}

	if u.index == nil {
		if u.index, err = t.indexes.open(&t.view); err != nil {
			return err
		}
	}
	return u.index.sync(ctx, t.Files, t.layout.Encoder)
}

func (u *upserter) reset() {
	u.changes = pendingSet{}
	u.truncates, u.prepared = false, nil
}

func (u *upserter) close() {
	u.reset()
	if u.index != nil {
		u.index.close()
	}
}
