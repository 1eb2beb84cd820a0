package incremental

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
)

// part is a range of keys in the state.
type part struct {
	state  *materialize.State
	prefix []byte
	// No key is above limit, which is nil while there is none. A step writes in order, so a first build looks nothing up.
	limit []byte
	key   []byte // reused
}

// prefixOf returns how the keys in one part of a step's state begin.
func prefixOf(step, number int) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(nil, uint64(step)), uint64(number))
}

func (c *Circuit) newPart(step, number int) part {
	p := part{state: c.env.State, prefix: prefixOf(step, number)}
	p.state.Scan(p.prefix, p.after(nil), func(_, _ []byte) bool {
		p.limit = p.after(nil)
		return false
	})

	return p
}

// fullKey returns a key with the prefix. It is valid until the next call.
func (p *part) fullKey(key []byte) []byte {
	p.key = append(append(p.key[:0], p.prefix...), key...)
	return p.key
}

func (p *part) get(key []byte) []byte {
	if key = p.fullKey(key); bytes.Compare(key, p.limit) > 0 {
		return nil
	}

	return p.state.Get(key)
}

// set replaces a value from get. nil means none.
func (p *part) set(key, before, after []byte) {
	if !bytes.Equal(before, after) {
		p.write(p.fullKey(key), before, after)
	}
}

// write is set for a full key.
func (p *part) write(key, before, after []byte) {
	if bytes.Compare(key, p.limit) > 0 {
		p.limit = append(p.limit[:0], key...)
	}

	p.state.Set(key, before, after)
}

// each passes the full keys from first up to those that begin with last, until visit returns false.
func (p *part) each(first, last []byte, visit func(key, value []byte) bool) {
	if first = p.fullKey(first); bytes.Compare(first, p.limit) <= 0 {
		p.state.Scan(first, p.after(last), visit)
	}
}

// clear deletes all keys.
func (p *part) clear() {
	p.each(nil, nil, func(key, value []byte) bool {
		p.write(key, value, nil)
		return true
	})

	p.limit = nil
}

// after returns the lowest full key above all that begin with a key.
func (p *part) after(key []byte) []byte {
	end := slices.Concat(p.prefix, key)
	for end[len(end)-1] == 0xff { // the prefix ends with a lower byte
		end = end[:len(end)-1]
	}
	end[len(end)-1]++

	return end
}

// index keeps rows with their weights, in the order of their changes. Each row has its own entry.
type index struct {
	part
	// isUnique says that a key has at most one row. That is then in the value, so finding it needs no scan.
	isUnique bool

	found entry
	value []byte
}

// entry is a row in an index.
type entry struct {
	key, value []byte // as they are stored; the value is nil for a new row
	row        []byte
	weight     int64
	tally
}

// tally counts the rows of a join's other side for which its test is true, and NULL.
type tally struct{ matches, unknowns int64 }

func (c *Circuit) newIndex(step, number int) *index { return &index{part: c.newPart(step, number)} }

// find returns the entry for the row of a change. It is valid until the next call of a method other than save.
func (x *index) find(c change) *entry {
	key := c.data
	if x.isUnique {
		key = c.key()
	}

	e, value := &x.found, x.get(key)
	*e = entry{key: x.key}
	if value != nil {
		x.load(e, e.key, value)
		verify(bytes.Equal(e.row, c.row()))
	}

	e.row = c.row()
	return e
}

// add applies a change. It returns 1 if the row is new, -1 if it is gone, and 0 otherwise.
func (x *index) add(c change) int64 { return x.addWith(c, tally{}) }

func (x *index) addWith(c change, t tally) int64 {
	e := x.find(c)
	before := e.weight

	e.weight, e.tally = sum(before, c.weight), t
	verify(e.weight >= 0)
	x.save(e)

	return min(e.weight, 1) - min(before, 1)
}

func (x *index) save(e *entry) {
	if e.weight == 0 {
		x.write(e.key, e.value, nil)
		return
	}

	x.value = x.value[:0]
	for _, n := range [...]int64{e.weight, e.matches, e.unknowns, int64(len(e.row))} {
		x.value = binary.AppendVarint(x.value, n)
	}
	if x.isUnique {
		x.value = append(x.value, e.row...)
	}

	x.write(e.key, e.value, x.value)
}

func (x *index) load(e *entry, key, value []byte) {
	r := fields(value)
	*e = entry{key: key, value: value, weight: r.int(), tally: tally{r.int(), r.int()}}

	if x.isUnique {
		e.row = r.bytes()
	} else {
		e.row = key[len(key)-int(r.int()):]
	}
}

// scan passes the entries of a key, or of all keys that begin with it, until visit returns false. visit may save its entry.
func (x *index) scan(key []byte, visit func(*entry) bool) {
	if !x.isUnique {
		x.scanRange(key, key, visit)
	} else if value := x.get(key); value != nil {
		x.load(&x.found, x.key, value)
		visit(&x.found)
	}
}

func (x *index) scanRange(first, last []byte, visit func(*entry) bool) {
	x.each(first, last, func(key, value []byte) bool {
		x.load(&x.found, key, value)
		return visit(&x.found)
	})
}

// orderOf returns the bytes between the key and the row of an entry.
func (x *index) orderOf(e *entry, key []byte) []byte {
	return e.key[len(x.prefix)+len(key) : len(e.key)-len(e.row)]
}

// fields reads a stored value from its beginning.
type fields []byte

func (f *fields) int() int64 {
	n, size := binary.Varint(*f)
	verify(size > 0)

	*f = (*f)[size:]
	return n
}

func (f *fields) bytes() []byte {
	size := f.int()
	verify(size >= 0 && size <= int64(len(*f)))

	data := (*f)[:size]
	*f = (*f)[size:]
	return data
}

func appendField[T ~string | ~[]byte](dst []byte, data T) []byte {
	return append(binary.AppendVarint(dst, int64(len(data))), data...)
}

// appendOrder appends bytes that sort as some keys do. values has a value for each.
func appendOrder(dst []byte, keys []plan.SortKey, values types.Row) []byte {
	for i, key := range keys {
		if v := values[i]; v == nil && key.NullsFirst || v != nil && key.Descending {
			dst = types.AppendReversed(dst, v)
		} else {
			dst = types.AppendOrdered(dst, v)
		}
	}

	return dst
}

var errTooManyRows = errors.New("the query has more rows than a BIGINT can count; add conditions to its joins")

func sum(a, b int64) int64 {
	if (a+b > a) != (b > 0) {
		must(errTooManyRows)
	}

	return a + b
}

func product(a, b int64) int64 {
	if b != 1 && b != 0 && a*b/b != a {
		must(errTooManyRows)
	}

	return a * b
}
