package incremental

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

// change is an encoded row with its weight.
type change struct {
	// data has the key of the row's group, its place in the group's order, and the row.
	data             []byte
	keyEnd, orderEnd int
	weight           int64
	origin           origin
}

func (c change) key() []byte   { return c.data[:c.keyEnd:c.keyEnd] }
func (c change) order() []byte { return c.data[c.keyEnd:c.orderEnd] }
func (c change) row() []byte   { return c.data[c.orderEnd:] }

// changes collects the input of an operator for a step, in memory and beyond that on disk.
type changes struct {
	circuit *Circuit
	data    []byte
	places  []place
	memory  spill.Holder
	charged int
	runs    runs
	// waiting, unless it is nil, keeps the changes until a cut.
	waiting *index
	// isAnonymous says that the operator's results come from several rows, so that they have no origin.
	isAnonymous bool
}

// place is a change within changes.data.
type place struct {
	// first has its first bytes, which decide most comparisons.
	first                         uint64
	start, size, keyEnd, orderEnd uint32
	weight                        int64
	origin                        origin
}

// waitingPart is the part of a step's state for changes.waiting.
const waitingPart = 0

func (c *Circuit) newChanges() *changes {
	return &changes{circuit: c, memory: c.space.NewHolder(), runs: runs{space: c.space}}
}

// inputOf returns the changes for a step that combines rows.
func (c *Circuit) inputOf(s *plan.Step) *changes {
	input := c.newChanges()
	input.isAnonymous = true
	if s.State.AtCuts {
		input.waiting = c.newIndex(s.State.ID, waitingPart)
	}

	return input
}

func (b *changes) add(key, order []byte, row types.Row, weight int64) {
	start := len(b.data)
	b.data = types.AppendRow(append(append(b.data, key...), order...), row)
	b.note(change{data: b.data[start:], keyEnd: len(key), orderEnd: len(key) + len(order), weight: weight})
}

func (b *changes) addEncoded(c change) {
	b.data = append(b.data, c.data...)
	b.note(c)
}

// note adds the change at the end of the data.
func (b *changes) note(c change) {
	const placeBytes = 40

	if !b.isAnonymous {
		c.origin = b.circuit.origin
	}
	b.circuit.collected += len(c.data) + placeBytes

	var first [8]byte
	copy(first[:], c.data)
	b.places = append(b.places, place{
		first:    binary.BigEndian.Uint64(first[:]),
		start:    uint32(len(b.data) - len(c.data)),
		size:     uint32(len(c.data)),
		keyEnd:   uint32(c.keyEnd),
		orderEnd: uint32(c.orderEnd),
		weight:   c.weight,
		origin:   c.origin,
	})

	size := cap(b.data) + placeBytes*cap(b.places)
	if size == b.charged {
		return
	}

	must(b.memory.Add(size - b.charged))
	b.charged = size
	if b.memory.IsFull() {
		b.spill()
	}
}

func (b *changes) spill() {
	b.runs.add(0, b.sortMemory)
	b.release()
}

func (b *changes) release() {
	b.memory.Release()
	b.data, b.places = nil, nil
	b.charged = 0
}

// drain passes the sum of each row's changes in the order of their bytes, unless it is 0. So a row that has come and gone
// has no effect. The bytes stay valid until the next add.
func (b *changes) drain(visit func(change)) {
	// Small buffers are kept for the next step.
	const keptBytes = 64 << 10

	each := func(c change) {
		b.circuit.origin = c.origin
		visit(c)
	}
	b.circuit.origin = 0

	switch {
	case b.waiting == nil:
	case b.circuit.atCut:
		b.resume()
	default:
		each = b.postpone
	}

	if b.runs.levels != nil {
		b.spill()
		consolidate(b.runs.take(), each)
		return
	}

	consolidate(b.sortMemory, each)
	b.data, b.places = b.data[:0], b.places[:0]
	if b.charged > keptBytes {
		b.release()
	}
}

// drainGroups is drain that calls begin with the first change of each key, and end after the last, with its origin.
func (b *changes) drainGroups(begin, each func(change), end func(key []byte)) {
	var key []byte
	var last origin
	b.drain(func(c change) {
		if key == nil || !bytes.Equal(key, c.key()) {
			if key != nil {
				b.circuit.origin = last
				end(key)
			}

			key, b.circuit.origin = c.key(), c.origin
			begin(c)
		}

		last = c.origin
		each(c)
	})

	if key != nil {
		end(key)
	}
	b.circuit.origin = 0
}

func (b *changes) sortMemory(each func(change)) {
	data := func(p place) []byte { return b.data[p.start : p.start+p.size] }
	slices.SortFunc(b.places, func(x, y place) int {
		if x.first != y.first {
			return cmp.Compare(x.first, y.first)
		}
		return bytes.Compare(data(x), data(y))
	})

	for _, p := range b.places {
		each(change{data(p), int(p.keyEnd), int(p.orderEnd), p.weight, p.origin})
	}
}

// postpone stores a change. Only here can a weight be negative. The count of matches holds the length of the key.
func (b *changes) postpone(c change) {
	e := b.waiting.find(c)
	e.weight = sum(e.weight, c.weight)
	e.matches = int64(c.keyEnd)
	b.waiting.save(e)
}

func (b *changes) resume() {
	b.waiting.scan(nil, func(e *entry) bool {
		data := e.key[len(b.waiting.prefix):]
		b.addEncoded(change{data: data, keyEnd: int(e.matches), orderEnd: len(data) - len(e.row), weight: e.weight})

		e.weight = 0
		b.waiting.save(e)
		return true
	})

	b.waiting.limit = nil
}
