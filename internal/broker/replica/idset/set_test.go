package idset

import (
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"
)

// model is a Set that searches a list.
type model struct {
	ids         []modelID
	now, window int64
}

type modelID struct {
	hash          Hash
	offset, added int64
}

func (m *model) expired(id modelID) bool { return m.now-id.added >= m.window }

func (m *model) find(hash Hash) (int64, bool) {
	for _, id := range slices.Backward(m.ids) {
		if id.hash == hash && !m.expired(id) {
			return id.offset, true
		}
	}
	return -1, false
}

func TestASetAgreesWithAList(t *testing.T) {
	const fourteenDays = 14 * 24 * 3600 * 1000

	for seed := range uint64(40) {
		random := rand.New(rand.NewPCG(seed, 0))
		m := model{window: []int64{1000, fourteenDays}[seed%2]}
		s := Set{first: math.MaxUint32 - random.Uint32N(2000)} // so that the numbers wrap

		for step := range int64(5000) {
			m.now += random.Int64N(m.window/200 + 1)
			if random.IntN(700) == 0 {
				m.now += random.Int64N(5 * m.window)
			}
			s.Expire(m.now, m.window)
			for len(m.ids) > 0 && m.expired(m.ids[0]) {
				m.ids = m.ids[1:]
			}

			hash := Hash{random.Uint64N(300), random.Uint64N(3)} // many differ in only one half
			wantOffset, wantFound := m.find(hash)
			if offset, found := s.Find(hash); offset != wantOffset || found != wantFound {
				t.Fatalf("seed %d, step %d: found offset %d, want %d", seed, step, offset, wantOffset)
			}

			if !wantFound || random.IntN(20) == 0 { // a log can have duplicates from before its window
				age := random.Int64N(m.window) * int64(random.IntN(2))
				s.Add(hash, step, age)
				m.ids = append(m.ids, modelID{hash, step, m.now - age})
			}

			if random.IntN(300) == 0 {
				n := random.IntN(len(m.ids) + 1)
				want := len(slices.DeleteFunc(slices.Clone(m.ids[:n]), m.expired))
				if early := s.Evict(n); early != want {
					t.Fatalf("seed %d, step %d: %d ids were evicted early, want %d", seed, step, early, want)
				}
				m.ids = m.ids[n:]
			}

			if oldest, found := s.Oldest(); s.Len() != len(m.ids) || found && oldest != m.ids[0].offset {
				t.Fatalf("seed %d, step %d: %d ids from offset %d on, want %d", seed, step, s.Len(), oldest, len(m.ids))
			}
		}
	}
}

func heapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

func TestAMillionIDsTakeAtMost40MB(t *testing.T) {
	const million = 1_000_000
	random := rand.New(rand.NewPCG(1, 0))
	before := heapBytes()

	var s Set
	s.Expire(0, 1000)
	for i := range int64(2 * million) { // the second million replaces the first
		s.Add(Hash{random.Uint64(), random.Uint64()}, i, 0)
		s.Evict(max(0, s.Len()-million))
	}

	used := heapBytes() - before
	t.Logf("%d ids take %d bytes", s.Len(), used)
	if s.Len() != million || used > BytesPerID*million || BytesPerID > 40 {
		t.Errorf("%d ids take %d bytes", s.Len(), used)
	}

	s.Evict(million - 1000)
	if used := heapBytes() - before; used > 200_000 {
		t.Errorf("the last %d ids still take %d bytes", s.Len(), used)
	}
	runtime.KeepAlive(&s)
}

func TestAQuietPartitionTakesLittleMemory(t *testing.T) {
	before := heapBytes()
	sets := make([]Set, 5000)
	for i := range sets {
		sets[i].Expire(0, 1000)
		sets[i].Add(Hash{1, 2}, 0, 0)
	}

	if each := (heapBytes() - before) / int64(len(sets)); each > 2500 {
		t.Errorf("a set with one id takes %d bytes", each)
	}
	runtime.KeepAlive(sets)
}
