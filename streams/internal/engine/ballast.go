package engine

import (
	runtimemetrics "runtime/metrics"
	"sync"
)

const ballastChunkBytes = 1 << 20

// ballast is memory that is allocated and never touched. With a small heap the collector would run all the time, and a library must
// not change the process's GOGC. It is safe for concurrent use.
type ballast struct {
	mu     sync.Mutex // guards what follows
	users  int
	size   int // the most that a user has asked for
	chunks [][]byte
	floor  int    // the live heap that it fills up to, or 0 if it does not shrink
	cycle  uint64 // the collection after which it was last shrunk
}

// processBallast serves all instances, because they share the heap.
var processBallast ballast

// acquire lets the ballast grow to a size, unless it has been as large before. Call release afterwards.
func (b *ballast) acquire(bytes, floor int) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.users++
	b.floor = max(b.floor, floor)
	for ; b.size+ballastChunkBytes <= bytes; b.size += ballastChunkBytes {
		b.chunks = append(b.chunks, make([]byte, ballastChunkBytes))
	}
}

func (b *ballast) release() {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.users--
	if b.users == 0 {
		b.chunks = nil
		b.size, b.floor = 0, 0
	}
}

// shrink gives way to stores that have grown. It never grows again, because memory that was used before is resident.
func (b *ballast) shrink() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if len(b.chunks) == 0 || b.floor == 0 {
		return
	}
	samples := []runtimemetrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	runtimemetrics.Read(samples)
	live, cycle := int(samples[0].Value.Uint64()), samples[1].Value.Uint64()
	if excess := (live - b.floor) / ballastChunkBytes; excess > 0 && cycle > b.cycle {
		keep := max(len(b.chunks)-excess, 0)
		clear(b.chunks[keep:])
		b.chunks, b.cycle = b.chunks[:keep], cycle+1 // a collection that has begun still counts the chunks
	}
}
