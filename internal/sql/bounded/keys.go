package bounded

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"math/big"
	"slices"

	"github.com/klamm/klamm/internal/sql/types"
)

// appendKey appends bytes that are equal exactly if the values are.
func appendKey(dst []byte, values types.Row) []byte {
	for _, v := range values {
		dst = appendKeyValue(dst, v)
	}
	return dst
}

func appendKeyValue(dst []byte, value any) []byte {
	// These begin no value of types.AppendValue.
	const (
		tagInteger = 0xff - iota
		tagDecimal
		tagNested
		tagShortText
		tagSpan
	)

	switch v := value.(type) {
	case string:
		if len(v) <= math.MaxUint8 {
			return append(append(dst, tagShortText, byte(len(v))), v...)
		}
	case int64:
		return binary.LittleEndian.AppendUint64(append(dst, tagInteger), uint64(v))
	case int32:
		return binary.LittleEndian.AppendUint64(append(dst, tagInteger), uint64(v))
	case float64:
		if math.IsNaN(v) {
			value = math.NaN()
		}
	case types.Decimal:
		v = withoutTrailingZeros(v)
		return types.AppendValue(append(dst, tagDecimal), v)
	case types.Interval:
		days, micros := v.Span()
		return binary.AppendVarint(binary.AppendVarint(append(dst, tagSpan), days), micros)
	case []any:
		return appendKey(binary.AppendUvarint(append(dst, tagNested), uint64(len(v))), v)
	case types.Struct:
		return appendKey(append(dst, tagNested), v)
	case types.Map:
		dst = binary.AppendUvarint(append(dst, tagNested), uint64(len(v)))
		byKey := func(a, b types.Entry) int { return types.Compare(a.Key, b.Key) }
		for _, e := range slices.SortedFunc(slices.Values(v), byKey) {
			dst = appendKeyValue(appendKeyValue(dst, e.Key), e.Value)
		}
		return dst
	}
	return types.AppendValue(dst, value)
}

func withoutTrailingZeros(d types.Decimal) types.Decimal {
	if d.Unscaled.IsInt64() && d.Unscaled.Int64()%10 != 0 {
		return d
	}

	for ten := big.NewInt(10); d.Scale > 0; d.Scale-- {
		quotient, rest := new(big.Int).QuoRem(d.Unscaled, ten, new(big.Int))
		if rest.Sign() != 0 {
			break
		}
		d.Unscaled = quotient
	}
	return d
}

// keyBytes estimates the memory of a key in a keySet.
func keyBytes(key []byte) int { return 40 + len(key) + len(key)/4 }

// keySet numbers keys from 0, in the order in which they were added. Unlike a map, it has no pointers for the garbage
// collector to follow, and allocates nothing for a key. The zero value is empty.
type keySet struct {
	seed  maphash.Seed
	slots []keySlot // a hash table with linear probing, at most half full
	data  []byte    // all keys
	ends  []int     // of each key in data
}

type keySlot struct {
	hash   uint32
	number uint32 // plus 1, or 0 in an empty slot
}

// find returns the number of a key, or -1.
func (s *keySet) find(key []byte) int {
	if s.slots == nil {
		return -1
	}

	hash, mask := uint32(maphash.Bytes(s.seed, key)), uint32(len(s.slots)-1)
	for i := hash & mask; s.slots[i].number != 0; i = (i + 1) & mask {
		slot := s.slots[i]
		if slot.hash == hash && string(s.data[s.ends[slot.number-1]:s.ends[slot.number]]) == string(key) {
			return int(slot.number - 1)
		}
	}
	return -1
}

// add returns the number of a key that the set does not have yet.
func (s *keySet) add(key []byte) int {
	if s.slots == nil {
		s.seed = maphash.MakeSeed()
		s.slots = make([]keySlot, 16)
		s.ends = []int{0}
	}
	if 2*len(s.ends) > len(s.slots) {
		s.grow()
	}

	s.data = append(s.data, key...)
	s.ends = append(s.ends, len(s.data))
	s.place(keySlot{uint32(maphash.Bytes(s.seed, key)), uint32(len(s.ends) - 1)})
	return len(s.ends) - 2
}

func (s *keySet) grow() {
	old := s.slots
	s.slots = make([]keySlot, 2*len(old))
	for _, slot := range old {
		if slot.number != 0 {
			s.place(slot)
		}
	}
}

func (s *keySet) place(slot keySlot) {
	mask := uint32(len(s.slots) - 1)
	i := slot.hash & mask
	for s.slots[i].number != 0 {
		i = (i + 1) & mask
	}
	s.slots[i] = slot
}
