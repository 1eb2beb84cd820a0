package check

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/klamm/klamm/internal/sql/types"
)

// List holds expressions, and finds one that is Equal to another without comparing it with all. The zero value is empty.
type List struct {
	// Exprs are the expressions in the order of Add. The caller must not change them.
	Exprs []*Expr

	byHash map[uint64][]int
	hashes map[*Expr]uint64 // so that looking up each part of a tree takes linear time
}

// Add appends an expression.
func (l *List) Add(e *Expr) {
	hash := l.hash(e)
	if l.byHash == nil {
		l.byHash = map[uint64][]int{}
	}

	l.byHash[hash] = append(l.byHash[hash], len(l.Exprs))
	l.Exprs = append(l.Exprs, e)
}

// Index returns the index of the first expression that is Equal to e, or -1.
func (l *List) Index(e *Expr) int {
	for _, i := range l.byHash[l.hash(e)] {
		if l.Exprs[i].Equal(e) {
			return i
		}
	}

	return -1
}

// hash returns the same number for expressions that are Equal.
func (l *List) hash(e *Expr) uint64 {
	if hash, known := l.hashes[e]; known {
		return hash
	}

	data := append([]byte(e.Op), e.Name...)
	data = append(data, e.Type.Kind...)
	data = binary.AppendVarint(data, int64(e.Index))
	data = binary.AppendVarint(data, int64(e.Type.Precision*(types.MaxPrecision+1)+e.Type.Scale))
	if e.Op == OpConstant {
		data = append(data, e.Value.encoded()...)
	}
	for _, arg := range e.Args {
		data = binary.BigEndian.AppendUint64(data, l.hash(arg))
	}

	if l.hashes == nil {
		l.hashes = map[*Expr]uint64{}
	}
	l.hashes[e] = xxhash.Sum64(data)
	return l.hashes[e]
}
