package function

import (
	"encoding/binary"
	"math"
	"math/bits"
	"slices"
	"sort"

	"github.com/cespare/xxhash/v2"

	"github.com/klamm/klamm/internal/sql/types"
)

// The state of COUNT_DISTINCT is bytes. It starts as the sorted hashes of the values, with 8 bytes each. When these would take more
// room than a HyperLogLog sketch, it becomes one: a byte for each register, and one more that tells the two forms apart.
const (
	registerBits = 14
	registers    = 1 << registerBits
)

type sketch []byte

func countDistinct(*Call) (*Aggregator, error) {
	var encoded []byte
	return &Aggregator{
		Grows: true,
		Add: func(state any, args []any) (any, error) {
			if args[0] == nil {
				return state, nil
			}
			s, _ := state.([]byte)
			encoded = types.AppendValue(encoded[:0], args[0])
			return []byte(sketch(s).add(xxhash.Sum64(encoded))), nil
		},
		Merge: func(a, b any) (any, error) { return []byte(sketch(a.([]byte)).merge(b.([]byte))), nil },
		Result: func(state any) any {
			s, _ := state.([]byte)
			return sketch(s).count()
		},
	}, nil
}

func (s sketch) isExact() bool { return len(s) <= registers }

func (s sketch) hash(i int) uint64 { return binary.BigEndian.Uint64(s[8*i:]) }

func (s sketch) add(hash uint64) sketch {
	if s.isExact() {
		i := sort.Search(len(s)/8, func(i int) bool { return s.hash(i) >= hash })
		if i < len(s)/8 && s.hash(i) == hash {
			return s
		}
		if len(s) < registers {
			return slices.Insert(s, 8*i, binary.BigEndian.AppendUint64(nil, hash)...)
		}
		s = make(sketch, registers+1).merge(s)
	}
	register := &s[hash>>(64-registerBits)]
	*register = max(*register, byte(bits.LeadingZeros64(hash<<registerBits|1)+1))
	return s
}

func (s sketch) merge(other sketch) sketch {
	switch {
	case other.isExact():
		for i := range len(other) / 8 {
			s = s.add(other.hash(i))
		}
	case s.isExact():
		return slices.Clone(other).merge(s)
	default:
		for i := range s {
			s[i] = max(s[i], other[i])
		}
	}
	return s
}

func (s sketch) count() int64 {
	if s.isExact() {
		return int64(len(s) / 8)
	}
	var sum, empty float64
	for _, rank := range s[:registers] {
		if sum += math.Ldexp(1, -int(rank)); rank == 0 {
			empty++
		}
	}
	estimate := 0.7213 / (1 + 1.079/registers) * registers * registers / sum
	if estimate < 3*registers && empty > 0 { // where HyperLogLog is biased, the empty registers say more
		estimate = registers * math.Log(registers/empty)
	}
	return int64(math.Round(estimate))
}
