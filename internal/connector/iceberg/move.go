package iceberg

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// moveEvents is how many records an update of a key has: a delete, a tombstone and a create.
const moveEvents = 3

// move is an update of a key whose create has not arrived. That create may lack large values, which only the old row has. So the
// delete waits for it, and the partition's position stays at the delete. No commit falls between the two, and a task that starts
// again finds the old row.
type move struct {
	// delete is the first event. key and origin belong to it.
	delete change
	key    []byte
	origin rows.Origin
	// events recognizes the create.
	events unavailable.Moves[struct{}]
}

// holdsBack reports whether the encoded change is the delete or the tombstone of a move, and keeps the delete. It ends any other
// move, unless the change is its create.
func (u *upserter) holdsBack(c *change, from rows.Origin) bool {
	t := u.table
	isDelete := c.operation == opDelete

	if m := t.move; m != nil {
		if isDelete && c.record.Value == nil && slices.Equal(m.key, u.row.Key) {
			return true
		}
		if !u.takesOldRow(c) {
			u.endMove()
		}
	}

	// Among several partitions, the create would usually be in another one.
	if !isDelete || !unavailable.LeavesKey(c.record) || len(t.topics[c.record.Origin.Topic].Ends) > 1 {
		return false
	}

	t.move = &move{delete: change{operation: opDelete, isBacklog: c.isBacklog}, key: slices.Clone(u.row.Key), origin: from}
	t.move.delete.Partition = c.Partition
	t.move.delete.Offset = c.Offset
	t.move.events.Keep(c.record, struct{}{})
	return true
}

// takesOldRow reports whether the encoded change is the create of the open move, and lacks values.
func (u *upserter) takesOldRow(c *change) bool {
	if u.table.move == nil || !u.row.HasGaps {
		return false
	}

	_, isCreate := u.table.move.events.OldRow(c.record)
	return isCreate
}

// keepMoved takes the create of the open move. The gaps that a pending row cannot fill are left to the commit.
func (u *upserter) keepMoved(ctx context.Context, c *change, from rows.Origin) error {
	source := string(u.table.move.key)
	old := u.changes.find(u.table.move.key)
	if err := u.checkGaps(ctx, c, u.table.move.key, old); err != nil {
		return err
	}
	if old != nil && old.movedFrom != "" {
		source = old.movedFrom
	}

	u.endMove()
	u.keep(c, from, u.changes.find(u.row.Key))
	u.changes.find(u.row.Key).movedFrom = source
	u.changes.bytes += int64(len(source))
	return nil
}

// endMove deletes the old key of the open move.
func (u *upserter) endMove() {
	m, encoded := u.table.move, u.row
	u.table.move = nil

	u.row = rows.Row{Key: m.key}
	u.keep(&m.delete, m.origin, u.changes.find(m.key))
	u.row = encoded
}

// passMove ends the open move once the worker has read past its events, as when a transform has dropped the create.
func (p *partition) passMove(next int64) {
	if m := p.openMove(); m != nil && next >= m.delete.Offset+moveEvents {
		p.table.buffer.(*upserter).endMove()
	}
}

// openMove returns the move that holds the partition's position back, or nil.
func (p *partition) openMove() *move {
	if m := p.table.move; m != nil && m.delete.Partition == p.Partition {
		return m
	}
	return nil
}
