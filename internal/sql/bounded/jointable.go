package bounded

import (
	"slices"

	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// joinTable has rows of a join's build side.
type joinTable struct {
	*hashJoin
	memory spill.Holder
	rows   []types.Row
	states []matchState

	// exact finds rows by all their keys. The other two are only for keys with NullsUnknown, and find rows by the
	// remaining keys: withNull has the rows with NULL in such a key, and withoutNull has the rest.
	exact, withNull, withoutNull rowIndex
}

// rowIndex has a linked list of rows for each key. A link is the position of an entry plus 1, or 0 at the end.
type rowIndex struct {
	keySet
	lists   []rowList
	entries []rowEntry
}

type rowList struct{ first, last int32 }

type rowEntry struct{ row, next int32 }

// add returns the bytes that it has allocated.
func (x *rowIndex) add(key []byte, row int) (bytes int) {
	const entryBytes, listBytes = 12, 12

	x.entries = append(x.entries, rowEntry{row: int32(row)})
	link := int32(len(x.entries))

	i := x.find(key)
	if i < 0 {
		x.keySet.add(key)
		x.lists = append(x.lists, rowList{link, link})
		return entryBytes + listBytes + keyBytes(key)
	}

	list := &x.lists[i]
	x.entries[list.last-1].next = link
	list.last = link
	return entryBytes
}

func (j *hashJoin) newTable() *joinTable { return &joinTable{hashJoin: j, memory: j.space.NewHolder()} }

// add adds a copy of a row. No row may be added between probe and finish.
func (t *joinTable) add(row types.Row) error {
	i, bytes := len(t.rows), spill.RowBytes(row)
	t.rows = append(t.rows, slices.Clone(row))
	t.states = append(t.states, unmatched)

	switch {
	case t.cannotMatch(row):
	case t.definite == t.keys:
		bytes += t.exact.add(t.encode(row, t.keys), i)
	case hasNull(t.keysOf(row)[t.definite:]):
		bytes += t.withNull.add(t.encode(row, t.definite), i)
	default:
		bytes += t.exact.add(t.encode(row, t.keys), i)
		bytes += t.withoutNull.add(t.encode(row, t.definite), i)
	}
	return t.memory.Add(bytes)
}

// probe pairs a row of the other side with its candidates.
func (t *joinTable) probe(row types.Row, state *matchState, next Consumer) (err error) {
	switch {
	case t.cannotMatch(row):
		return nil
	case t.definite == t.keys:
		return t.scan(&t.exact, row, state, next)
	case hasNull(t.keysOf(row)[t.definite:]):
		err = t.scan(&t.withoutNull, row, state, next)
	default:
		err = t.scan(&t.exact, row, state, next)
	}

	if err != nil {
		return err
	}
	return t.scan(&t.withNull, row, state, next)
}

// scan pairs a row with its candidates in one index.
func (t *joinTable) scan(x *rowIndex, row types.Row, state *matchState, next Consumer) error {
	best, keys := matched, t.keys
	if x != &t.exact {
		best, keys = maybeMatched, t.definite
	}

	list := x.find(t.encode(row, keys))
	if list < 0 {
		return nil
	}

	for link := &x.lists[list].first; *link != 0; {
		if !t.buildLeft && t.isSettled(*state, best) {
			return nil
		}

		entry := &x.entries[*link-1]
		if err := t.visit(int(entry.row), row, state, best, next); err != nil {
			return err
		}

		if t.buildLeft && t.isSettled(t.states[entry.row], best) {
			*link = entry.next // so that repeated keys do not take quadratic time
		} else {
			link = &entry.next
		}
	}
	return nil
}

func (t *joinTable) visit(i int, row types.Row, state *matchState, best matchState, next Consumer) error {
	if err := t.space.Err(); err != nil {
		return err
	}

	left, right := row, t.rows[i]
	leftState, rightState := state, &t.states[i]
	if t.buildLeft {
		left, right = right, left
		leftState, rightState = rightState, leftState
	}

	if best == matched {
		return t.pair(left, right, leftState, rightState, next)
	}

	if mayBeEqual(t.keysOf(left)[t.definite:], t.keysOf(right)[t.definite:]) && t.evaluate(left, right) != unmatched {
		*leftState = max(*leftState, maybeMatched)
	}
	return nil
}

// mayBeEqual reports whether two rows are equal in all columns in which neither has NULL.
func mayBeEqual(a, b types.Row) bool {
	return slices.EqualFunc(a, b, func(x, y any) bool { return x == nil || y == nil || types.Equal(x, y) })
}

// finish gives the results that depend on all matches of the table's rows, and empties it.
func (t *joinTable) finish(next Consumer) error {
	for i, row := range t.rows {
		if err := t.space.Err(); err != nil {
			return err
		}
		if err := t.finishBuild(row, t.states[i], next); err != nil {
			return err
		}
	}

	t.clear()
	return nil
}

// moveTo passes all rows on, and empties the table.
func (t *joinTable) moveTo(next Consumer) error {
	rows := t.rows
	t.clear()

	for _, row := range rows {
		if err := next(row); err != nil {
			return err
		}
	}
	return nil
}

func (t *joinTable) clear() {
	t.memory.Release()
	*t = *t.newTable()
}
