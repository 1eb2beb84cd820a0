package snapshot

import (
	"iter"
	"math/bits"
	"slices"
)

// Positions is a set of rows of one file. The zero value is empty.
type Positions struct {
	words []uint64
	count int64
}

// Add adds a position, which must not be negative.
func (p *Positions) Add(position int64) {
	if p.Has(position) {
		return
	}

	word := int(position / 64)
	if word >= len(p.words) {
		p.words = append(p.words, make([]uint64, word+1-len(p.words))...)
	}
	p.words[word] |= 1 << (position % 64)
	p.count++
}

// Has reports whether the set has a position.
func (p *Positions) Has(position int64) bool {
	word := position / 64
	return word < int64(len(p.words)) && p.words[word]&(1<<(position%64)) != 0
}

// Count returns the size of the set.
func (p *Positions) Count() int64 { return p.count }

// Clone returns a copy.
func (p *Positions) Clone() *Positions {
	return &Positions{words: slices.Clone(p.words), count: p.count}
}

// All returns the positions in ascending order.
func (p *Positions) All() iter.Seq[int64] {
	return func(yield func(int64) bool) {
		for i, word := range p.words {
			for ; word != 0; word &= word - 1 {
				if !yield(int64(i*64 + bits.TrailingZeros64(word))) {
					return
				}
			}
		}
	}
}
