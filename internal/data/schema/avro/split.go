package avro

import (
	"encoding/binary"
	"math"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// Splitter divides the payloads of a record into its fields.
type Splitter struct {
	fields []*field
	// symbols has the symbols of each top-level enum, by its type.
	symbols map[*node][][]byte
}

// NewSplitter returns nil unless the schema is a record.
func (s *Schema) NewSplitter() *Splitter {
	if s.root.kind != kindRecord {
		return nil
	}

	sp := &Splitter{fields: s.root.fields, symbols: map[*node][][]byte{}}
	for _, f := range sp.fields {
		for _, n := range append([]*node{f.typ}, f.typ.branches...) {
			if sp.symbols[n] != nil {
				continue
			}
			for _, symbol := range n.symbols {
				sp.symbols[n] = append(sp.symbols[n], []byte(symbol))
			}
		}
	}
	return sp
}

// Split fills an entry for each field, and reports whether Validate accepts the payload. A union gives the value of its branch.
func (sp *Splitter) Split(payload []byte, into []schema.SplitField) bool {
	budget := walk.NewBudget(len(payload))
	budget.Spend(1 + len(sp.fields))

	at := 0
	for i, f := range sp.fields {
		n, out := f.typ, &into[i]

		// All values that begin with a number leave it in out. Most have one byte.
		for n.kind.beginsWithNumber() {
			if at < len(payload) && payload[at] < 0x80 {
				out.Number = int64(payload[at]>>1) ^ -int64(payload[at]&1)
				at++
			} else if out.Number, at = longAt(payload, at); at < 0 {
				return false
			}

			if n.kind != kindUnion {
				break
			}
			if uint64(out.Number) >= uint64(len(n.branches)) {
				return false
			}
			n = n.branches[out.Number]
			budget.Spend(1)
		}

		switch rest := payload[at:]; {
		case n.kind == kindLong, n.kind == kindNull:
		case n.kind == kindInt:
			if out.Number != int64(int32(out.Number)) {
				return false
			}
		case n.kind == kindString:
			if uint64(out.Number) > uint64(len(rest)) || !isUTF8(rest, int(out.Number)) {
				return false
			}
			out.Text = rest[:out.Number]
			at += len(out.Text)
		case n.kind == kindDouble && len(rest) >= 8:
			out.Number = int64(binary.LittleEndian.Uint64(rest))
			at += 8
		case n.kind == kindFloat && len(rest) >= 4:
			out.Number = int64(math.Float64bits(float64(math.Float32frombits(binary.LittleEndian.Uint32(rest)))))
			at += 4
		case n.kind == kindBoolean && len(rest) >= 1 && rest[0] <= 1:
			out.Number = int64(rest[0])
			at++
		case n.kind == kindEnum:
			if uint64(out.Number) >= uint64(len(n.symbols)) {
				return false
			}
			out.Text = sp.symbols[n][out.Number]
		default:
			budget.Spend(-1) // value spends the field's step again

			d := decoder{in: rest, budget: budget}
			if d.value(n, 1) != nil {
				return false
			}
			at, budget = len(payload)-len(d.in), d.budget
		}

		out.IsNull, out.End = n.kind == kindNull, at
	}

	return at == len(payload) && budget.Spend(0)
}

// beginsWithNumber reports whether Split reads a number at the start of the values.
func (k kind) beginsWithNumber() bool {
	const kinds = 1<<kindInt | 1<<kindLong | 1<<kindString | 1<<kindEnum | 1<<kindUnion
	return uint(kinds)>>k&1 != 0
}

// longAt returns the number at a position, and the position after it or -1.
func longAt(payload []byte, at int) (n int64, end int) {
	n, size := binary.Varint(payload[at:])
	if size <= 0 {
		return 0, -1
	}
	return n, at + size
}

// isUTF8 reports whether the first bytes of some data are. Short ASCII takes two reads.
func isUTF8(data []byte, size int) bool {
	const highBits = 0x8080808080808080

	if size <= 16 && len(data) >= 16 {
		low := binary.LittleEndian.Uint64(data) & (1<<uint(8*size) - 1)
		high := binary.LittleEndian.Uint64(data[8:]) & (1<<uint(8*max(size-8, 0)) - 1)
		if (low|high)&highBits == 0 {
			return true
		}
	}
	return utf8.Valid(data[:size])
}
