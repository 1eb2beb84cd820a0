package bounded

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// joinTable has rows of a join's build side.
type joinTable struct {
	*hashJoin
	memory spill.Holder
	rows   spill.Store
	states []matchState

	// stored has the columns of a row that the table keeps, which end with its keys. row is where it reads them to.
	stored      []int
	row, values types.Row

	// exact finds rows by all their keys. The other two are only for keys with NullsUnknown, and find rows by the
	// remaining keys: withNull has the rows with NULL in such a key, and withoutNull has the rest.
	exact, withNull, withoutNull rowIndex

	// found has what exact has for the keys of the next rows of the other side, as far as their scan has looked them up.
	found      []uint32
	prefetched []uint32
}

// rowIndex has a linked list of rows for each key, in the order in which they were added. A link is the position of an entry.
type rowIndex struct {
	// keyMap has the link to the last entry of each key. That entry links to the first one, so a list needs no head.
	keyMap
	entries spill.List[rowEntry]
}

type rowEntry struct{ row, next uint32 }

func (x *rowIndex) entry(link uint32) *rowEntry { return &x.entries.At(int(link))[0] }

// last returns the link to the last entry of a key, or notFound.
func (x *rowIndex) last(key []byte) uint32 {
	if link := x.lookUp(key); link != nil {
		return *link
	}
	return notFound
}

// add returns the bytes that it has allocated.
func (x *rowIndex) add(key []byte, row int) (bytes int) {
	const entryBytes = 8

	link := uint32(x.entries.Len())
	x.entries.Add(rowEntry{row: uint32(row), next: link})

	last := x.lookUp(key)
	if last == nil {
		x.insert(key, link)
		return entryBytes + keyBytes(key)
	}

	before := x.entry(*last)
	x.entry(link).next = before.next
	before.next, *last = link, link
	return entryBytes
}

func (j *hashJoin) newTable() *joinTable {
	t := &joinTable{hashJoin: j, memory: j.space.NewHolder(), row: make(types.Row, j.buildWidth+j.keys)}

	t.stored = slices.Clone(j.kept)
	for i := range j.keys {
		t.stored = append(t.stored, j.buildWidth+i)
	}
	return t
}

// add adds a copy of a row. No row may be added between probe and finish.
func (t *joinTable) add(row types.Row) error {
	t.values = t.values[:0]
	for _, column := range t.stored {
		t.values = append(t.values, row[column])
	}

	i := t.rows.Len()
	bytes := t.rows.Add(t.values) + 1 // with its state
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

// preview takes the results of a Finder for the next rows of the other side, and brings a match for each into the cache.
func (t *joinTable) preview(p Preview) {
	t.found = p.Found
	if t.exact.count < cachedKeys {
		return
	}

	rows := t.prefetched[:0]
	for _, link := range p.Found {
		if link != notFound {
			rows = append(rows, t.exact.entry(link).row)
		}
	}

	var touched matchState
	for _, row := range rows {
		touched += t.states[row]
	}

	t.exact.previewed.touched += byte(touched)
	t.rows.Prefetch(rows)
	t.prefetched = rows
}

// probe pairs a row of the other side with its candidates.
func (t *joinTable) probe(row types.Row, state *matchState, next Consumer) (err error) {
	// Each row has to take its result, whether it needs that or not.
	exact := t.lookUpExact(row)

	switch {
	case t.cannotMatch(row):
		return nil
	case t.definite == t.keys:
		return t.scan(&t.exact, exact, row, state, next)
	case hasNull(t.keysOf(row)[t.definite:]):
		err = t.scan(&t.withoutNull, t.withoutNull.last(t.encode(row, t.definite)), row, state, next)
	default:
		err = t.scan(&t.exact, exact, row, state, next)
	}

	if err != nil {
		return err
	}
	return t.scan(&t.withNull, t.withNull.last(t.encode(row, t.definite)), row, state, next)
}

// lookUpExact returns the last link in exact for the next row of the other side, or notFound.
func (t *joinTable) lookUpExact(row types.Row) uint32 {
	if len(t.found) == 0 {
		return t.exact.last(t.encode(row, t.keys))
	}

	link := t.found[0]
	t.found = t.found[1:]
	return link
}

// scan pairs a row with its candidates in one index. last is the link to the last of them, or notFound.
func (t *joinTable) scan(x *rowIndex, last uint32, row types.Row, state *matchState, next Consumer) error {
	if last == notFound {
		return nil
	}

	best := matched
	if x != &t.exact {
		best = maybeMatched
	}

	for before := x.entry(last); t.buildLeft || !t.isSettled(*state, best); {
		link := before.next
		entry := x.entry(link)
		isDone := func() bool { return t.buildLeft && t.isSettled(t.states[entry.row], best) }

		if !isDone() {
			if err := t.visit(int(entry.row), row, state, best, next); err != nil {
				return err
			}
		}

		switch {
		case link == last:
			return nil
		case isDone():
			before.next = entry.next // so that repeated keys do not take quadratic time
		default:
			before = entry
		}
	}
	return nil
}

func (t *joinTable) visit(i int, row types.Row, state *matchState, best matchState, next Consumer) error {
	if err := t.space.Err(); err != nil {
		return err
	}

	columns := t.stored
	if best == matched { // the keys are known to be equal
		columns = t.kept
	}
	if err := t.rows.Read(i, t.row, columns); err != nil {
		return err
	}

	left, right := row, t.row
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
	defer t.clear()

	if !t.finishesBuild() {
		return nil
	}
	return t.each(func(i int) error { return t.finishBuild(t.row, t.states[i], next) })
}

// moveTo passes all rows on, and empties the table.
func (t *joinTable) moveTo(next Consumer) error {
	full := *t
	t.clear()

	return full.each(func(int) error { return next(full.row) })
}

// each reads one row after another, and passes its position on.
func (t *joinTable) each(next func(i int) error) error {
	for i := range t.rows.Len() {
		if err := cmp.Or(t.space.Err(), t.rows.Read(i, t.row, t.stored)); err != nil {
			return err
		}
		if err := next(i); err != nil {
			return err
		}
	}
	return nil
}

func (t *joinTable) clear() {
	t.memory.Release()
	*t = *t.newTable()
}
