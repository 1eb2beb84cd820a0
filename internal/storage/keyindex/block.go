package keyindex

import (
	"encoding/binary"
	"math/bits"

	"github.com/cespare/xxhash/v2"
)

// The file format depends on these, and on the functions that choose a key's bits.
const (
	// A block is full when it has maxBlockRecords records, or maxBlockBytes of them and at least minBlockRecords. That
	// minimum keeps its header small beside its filters.
	maxBlockRecords = 1 << 17
	maxBlockBytes   = 16 << 20
	minBlockRecords = 256

	// maxRuns is how many filters a block has at most. They fill the bits of one word.
	maxRuns = 64
	// With these, about one filter in 10,000 wrongly says that it may have a key.
	bitsPerKey   = 21
	probesPerKey = 13

	wordBytes    = 8
	maxPageWords = 1024
	// maxPages is what the filters of a full block need, with room for rounding.
	maxPages = maxBlockRecords*bitsPerKey/(64*maxPageWords) + 2
)

// noKey is the hash of a record without a key.
const noKey = 0

// hashOf returns the hash of a key, which is noKey only for a null key.
func hashOf(key []byte) uint64 {
	if key == nil {
		return noKey
	}
	return max(xxhash.Sum64(key), noKey+1)
}

// block has the filters for some consecutive offsets of a segment. It divides them into runs with equal numbers of records,
// and has a Bloom filter for each run. A block is never changed.
//
// The filters are interleaved: a row has the same bit of each of them. All rows of a key are in one page. So one read of a
// page, and one AND for each probe, give the answer for all runs.
type block struct {
	// bounds has the first offset of each run, and then the end of the last. The number of runs is a power of two.
	bounds []int64
	// records counts the block's records, and bytes is about their size without compression.
	records, bytes int64
	// last identifies the last batch, which may continue in the next block.
	last batchID

	pages, pageWords int
	// filters has the pages of a block that is not stored, without checksums.
	filters []byte
	// position is where a stored block's header begins in the file, and pagesAt where its pages do. seed is the header's
	// checksum.
	position, pagesAt int64
	seed              uint32
}

// batchID tells a batch from another one that has taken its offsets after a crash.
type batchID struct {
	offset int64
	epoch  int32
	crc    uint32
}

func (b *block) from() int64 { return b.bounds[0] }

func (b *block) end() int64 { return b.bounds[b.runs()] }

func (b *block) runs() int { return len(b.bounds) - 1 }

// allRuns returns a bit for each run.
func (b *block) allRuns() uint64 { return ^uint64(0) >> (maxRuns - b.runs()) }

func (b *block) isStored() bool { return b.pagesAt > 0 }

func (b *block) isFull() bool { return isFull(b.records, b.bytes) }

func isFull(records, bytes int64) bool {
	return records >= maxBlockRecords || bytes >= maxBlockBytes && records >= minBlockRecords
}

// memory returns about how many bytes the block takes in memory.
func (b *block) memory() int64 {
	const structBytes = 128
	return int64(structBytes + 8*cap(b.bounds) + cap(b.filters))
}

// pagesMemory returns about how many bytes the pages of a stored block take once they are read.
func (b *block) pagesMemory() int64 {
	const sliceBytes = 24
	return int64(b.pages * (b.pageWords*wordBytes + sliceBytes))
}

// pageOf returns the number of the page with a key's rows. Greater hashes never have an earlier page.
func (b *block) pageOf(hash uint64) int { return int(scale(hash, b.pages)) }

// page returns a page of a block that is not stored.
func (b *block) page(n int) []byte {
	size := b.pageWords * wordBytes
	return b.filters[n*size : (n+1)*size]
}

// add sets the bits of a key in the filter of a run.
func (b *block) add(hash uint64, run int) {
	page := b.page(b.pageOf(hash))
	rows := b.pageWords * 64 / b.runs()
	for probe := range probesPerKey {
		bit := row(hash, probe, rows)*b.runs() + run
		page[bit/8] |= 1 << (bit % 8)
	}
}

// candidates returns a bit for each run that may have a key. page is the key's.
func (b *block) candidates(hash uint64, page []byte) uint64 {
	rows := b.pageWords * 64 / b.runs()
	runs := b.allRuns()
	for probe := 0; probe < probesPerKey && runs != 0; probe++ {
		bit := row(hash, probe, rows) * b.runs()
		runs &= binary.LittleEndian.Uint64(page[bit/64*wordBytes:]) >> (bit % 64)
	}
	return runs
}

// row returns the row of a key's n-th probe. It mixes each probe as SplitMix64 does, because probes at equal distances
// collide too often in small filters.
func row(hash uint64, n, rows int) int {
	x := hash + uint64(n+1)*0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return int(scale(x, rows))
}

// scale maps x to a number below n.
func scale(x uint64, n int) uint64 {
	high, _ := bits.Mul64(x, uint64(n))
	return high
}
