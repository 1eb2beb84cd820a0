// Package idset is the machine that remembers which ids a partition has appended within its window. Package replica hosts it.
package idset

// Hash stands for an id. Both halves must be distributed evenly.
type Hash [2]uint64

const (
	// BytesPerID is the most that a Set needs for an id while it grows: an entry, its part of the buckets, and of the list of
	// chunks.
	BytesPerID = 38

	// chunkLen is how many entries are allocated at a time. That is 2 KiB, so a quiet partition costs little.
	chunkLen   = 64
	minBuckets = 16
)

// Set has ids in the order in which they were added, and forgets them in that order. The zero value is empty. It is not safe
// for concurrent use.
//
// Times are milliseconds on a clock that never goes back. Windows are at most 14 days, so that 32 bits can tell the age of
// every entry: it is less than a window when the entry is added, the entries before it can keep it for another one, and
// Expire notices a pause of a third.
//
// Entries are numbered, and the numbers wrap. A bucket has the number of its newest entry, and each entry links to the previous
// one in its bucket. Forgetting an entry changes neither: a search ends at the first number that is not in use. Once the
// numbers have wrapped, a stale one can be in use again. That leads the search through another bucket's entries, which costs
// time but finds nothing wrong, because whole hashes are compared.
type Set struct {
	chunks  []*[chunkLen]entry // the first has the entry with the number first
	buckets []uint32           // their number is a power of two
	first   uint32             // the number of the oldest entry
	len     uint32
	now     int64 // of the latest call of Expire
	window  int64
}

type entry struct {
	hash     Hash
	offset   int64
	previous uint32
	added    uint32 // the low bits of the time
}

// Len returns the number of ids.
func (s *Set) Len() int { return int(s.len) }

// Expire sets the time and the window for the other methods, and forgets the oldest ids that were added a window ago or earlier.
func (s *Set) Expire(now, window int64) {
	if now-s.now >= window {
		s.drop(s.len)
	}
	s.now = now
	s.window = window

	var n uint32
	for n < s.len && s.expired(s.at(n)) {
		n++
	}
	s.drop(n)
}

// Find returns the offset of the record that has added an id within the window.
func (s *Set) Find(hash Hash) (offset int64, found bool) {
	if s.len == 0 {
		return -1, false
	}

	// Each step goes to an older entry, so the search ends whatever a stale number says.
	for number, end := *s.bucket(hash), s.len; number-s.first < end; {
		end = number - s.first
		e := s.at(end)
		if e.hash == hash && !s.expired(e) {
			return e.offset, true
		}
		number = e.previous
	}
	return -1, false
}

// Add remembers the id of a record that was appended age ago, which is less than the window. Offsets must ascend.
func (s *Set) Add(hash Hash, offset, age int64) {
	if int(s.len) >= len(s.buckets)+len(s.buckets)/2 {
		s.rehash(max(minBuckets, 2*len(s.buckets)))
	}
	if int((s.first%chunkLen+s.len)/chunkLen) == len(s.chunks) {
		s.chunks = append(s.chunks, new([chunkLen]entry))
	}

	*s.at(s.len) = entry{hash: hash, offset: offset, added: uint32(s.now - age)}
	s.link(s.len)
	s.len++
}

// Evict forgets the n oldest ids, and returns how many of them were still within the window.
func (s *Set) Evict(n int) (early int) {
	for i := range uint32(n) {
		if !s.expired(s.at(i)) {
			early++
		}
	}

	s.drop(uint32(n))
	return early
}

// Oldest returns the lowest offset whose id is remembered.
func (s *Set) Oldest() (offset int64, found bool) {
	if s.len == 0 {
		return -1, false
	}
	return s.at(0).offset, true
}

// at returns the entry that has i older ones.
func (s *Set) at(i uint32) *entry {
	i += s.first % chunkLen
	return &s.chunks[i/chunkLen][i%chunkLen]
}

func (s *Set) expired(e *entry) bool { return int64(uint32(s.now)-e.added) >= s.window }

func (s *Set) bucket(hash Hash) *uint32 { return &s.buckets[hash[0]&uint64(len(s.buckets)-1)] }

// link makes the entry that has i older ones the newest of its bucket.
func (s *Set) link(i uint32) {
	e := s.at(i)
	bucket := s.bucket(e.hash)
	e.previous = *bucket
	*bucket = s.first + i
}

func (s *Set) rehash(buckets int) {
	s.buckets = make([]uint32, buckets)
	for i := range s.buckets {
		s.buckets[i] = s.first - 1 // not in use
	}

	for i := range s.len {
		s.link(i)
	}
}

// drop forgets the n oldest entries, and releases their memory.
func (s *Set) drop(n uint32) {
	unused := (s.first%chunkLen + n) / chunkLen
	clear(s.chunks[:unused])
	s.chunks = s.chunks[unused:]
	s.first += n
	s.len -= n

	switch {
	case s.len == 0:
		s.chunks = nil
		s.buckets = nil
	case len(s.buckets) > minBuckets && int(s.len) < len(s.buckets)/4:
		buckets := len(s.buckets)
		for buckets > minBuckets && buckets > int(s.len) {
			buckets /= 2
		}
		s.chunks = append([]*[chunkLen]entry(nil), s.chunks...)
		s.rehash(buckets)
	}
}
