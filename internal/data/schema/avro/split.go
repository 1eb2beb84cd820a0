package avro

import (
	"encoding/binary"
	"math"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// Splitter divides the payloads of a record into its fields.
type Splitter struct {
	fields []*field
	// symbols has those of the enums at the top, by their types.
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
	d := decoder{in: payload, budget: walk.NewBudget(len(payload))}
	d.budget.Spend(1 + len(sp.fields))

	for i, f := range sp.fields {
		n := f.typ
		if n.kind == kindUnion {
			branch, err := d.index(len(n.branches), n)
			if err != nil {
				return false
			}

			n = n.branches[branch]
			d.budget.Spend(1)
		}

		out := &into[i]
		if !sp.read(&d, n, out) {
			return false
		}
		out.IsNull, out.End = n.kind == kindNull, len(payload)-len(d.in)
	}

	return len(d.in) == 0 && d.budget.Spend(0)
}

// read takes the value of a field, whose step is spent.
func (sp *Splitter) read(d *decoder, n *node, out *schema.SplitField) (isValid bool) {
	var err error

	switch size := len(d.in); {
	case n.kind == kindLong, n.kind == kindInt:
		out.Number, err = d.long()
		return err == nil && (n.kind == kindLong || out.Number == int64(int32(out.Number)))
	case n.kind == kindString:
		out.Text, err = d.string()
	case n.kind == kindDouble && size >= 8:
		out.Number = int64(binary.LittleEndian.Uint64(d.in))
		d.in = d.in[8:]
	case n.kind == kindFloat && size >= 4:
		out.Number = int64(math.Float64bits(float64(math.Float32frombits(binary.LittleEndian.Uint32(d.in)))))
		d.in = d.in[4:]
	case n.kind == kindBoolean && size >= 1 && d.in[0] <= 1:
		out.Number = int64(d.in[0])
		d.in = d.in[1:]
	case n.kind == kindEnum:
		var symbol int
		if symbol, err = d.index(len(n.symbols), n); err == nil {
			out.Text = sp.symbols[n][symbol]
		}
	default:
		d.budget.Spend(-1) // value spends it again
		err = d.value(n, 1)
	}

	return err == nil
}
