package optimize

import (
	"math/bits"
	"slices"
)

// set holds small numbers, usually columns. Only add changes one.
type set []uint64

func setOf(members ...int) (s set) {
	s.add(members...)
	return s
}

func (s *set) add(members ...int) {
	for _, member := range members {
		for len(*s) <= member/64 {
			*s = append(*s, 0)
		}
		(*s)[member/64] |= 1 << (member % 64)
	}
}

func (s set) isEmpty() bool { return !s.overlaps(s) }

func (s set) has(member int) bool { return s.word(member/64)&(1<<(member%64)) != 0 }

func (s set) word(i int) uint64 {
	if i < len(s) {
		return s[i]
	}

	return 0
}

func (s set) union(other set) set {
	out := make(set, max(len(s), len(other)))
	for i := range out {
		out[i] = s.word(i) | other.word(i)
	}

	return out
}

func (s set) without(other set) set {
	out := slices.Clone(s)
	for i := range out {
		out[i] &^= other.word(i)
	}

	return out
}

func (s set) overlaps(other set) bool {
	for i, word := range s {
		if word&other.word(i) != 0 {
			return true
		}
	}

	return false
}

// common returns the members that both sets have, in order.
func (s set) common(other set) (members []int) {
	for i, word := range s {
		for word &= other.word(i); word != 0; word &= word - 1 {
			members = append(members, 64*i+bits.TrailingZeros64(word))
		}
	}

	return members
}
