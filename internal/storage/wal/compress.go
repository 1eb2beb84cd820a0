package wal

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/klamm/klamm/internal/storage/disk"
)

// The log writes everything a second time. Where the disk's bandwidth is the limit, compressed entries leave more of it to the
// owners' files. Elsewhere, compression would only cost CPU time.

const (
	// compressedFlag is set in the length of an entry that is a block of Snappy.
	compressedFlag = 1 << 31
	// Entries from minCompressed to maxCompressed bytes are compressed. Larger appends leave the log when they queue up, and
	// are then written only once. Compressing them would delay that, and gain nothing.
	minCompressed = 512
	maxCompressed = 32 << 10

	// A commit shows that bandwidth is the limit if its entries have strainedRound bytes, and it takes at least strainedTime, and
	// strainedByte for each byte that it writes. Compressing a byte takes about 1 ns.
	strainedRound = 128 << 10
	strainedTime  = 4 * time.Millisecond
	strainedByte  = 3 * time.Nanosecond

	// compressFor is how long entries are compressed after such a commit. Compression shortens the commits, so it must not end
	// as soon as it works.
	compressFor = 2 * time.Second

	// sampleEvery is how often the log looks at the processors meanwhile. Compression pauses when they are idle for less than
	// minIdle of the time, because they are the limit then, and continues at spareIdle. The difference is for its own cost.
	sampleEvery        = 400 * time.Millisecond
	minIdle, spareIdle = 0.2, 0.4
)

// compression decides whether entries are compressed.
type compression struct {
	allowed atomic.Bool
	wanted  atomic.Bool // the disk is the limit
	paused  atomic.Bool // the processors are

	// The log's mu guards the rest.
	until     time.Time // when it is no longer wanted
	sampled   time.Time
	sample    disk.ProcessorTime
	sampleDue bool
}

// AllowCompression says whether the log may compress entries. At first it may not, because release 0.7 cannot read them.
func (w *Log) AllowCompression(allowed bool) { w.compression.allowed.Store(allowed) }

// noteStrain looks at a commit that has written a round. mu is held.
func (w *Log) noteStrain(r *round) {
	c := &w.compression
	isStrained := r.size() >= strainedRound && r.took >= max(strainedTime, time.Duration(len(r.buf))*strainedByte)
	if !isStrained && !c.wanted.Load() {
		return
	}

	now := time.Now()
	if isStrained {
		c.until = now.Add(compressFor)
	}
	c.wanted.Store(now.Before(c.until))

	if isStrained && w.opt.Processors != nil && now.Sub(c.sampled) >= sampleEvery {
		c.sampleDue = true
		w.poke()
	}
}

// sampleProcessors pauses or continues compression, if it is time to look. Commits leave this to keep, so that they
// never wait for it.
func (w *Log) sampleProcessors() {
	c := &w.compression
	w.mu.Lock()
	isDue := c.sampleDue
	w.mu.Unlock()
	if !isDue {
		return
	}

	now, sample := time.Now(), w.opt.Processors()

	w.mu.Lock()
	defer w.mu.Unlock()

	// A longer time includes a pause of the load.
	if total := sample.Total - c.sample.Total; total > 0 && now.Sub(c.sampled) < 2*sampleEvery {
		idle := float64(sample.Idle-c.sample.Idle) / float64(total)
		c.paused.Store(idle < minIdle || c.paused.Load() && idle < spareIdle)
	}
	c.sample, c.sampled = sample, now
	c.sampleDue = false
}

// compresses reports whether the log tries to compress an entry of n bytes.
func (w *Log) compresses(n int) bool {
	if w.opt.CompressAll {
		return true
	}

	c := &w.compression
	return n >= minCompressed && n <= maxCompressed && c.wanted.Load() && c.allowed.Load() && !c.paused.Load()
}

// compressor has the memory for compressing one entry.
type compressor struct{ plain, block []byte }

var compressors = sync.Pool{New: func() any { return new(compressor) }}

// compress returns an entry as a block that is valid until the next call, or nil if that would save little.
func (c *compressor) compress(head []byte, pieces [][]byte) []byte {
	c.plain = append(c.plain[:0], head...)
	for _, piece := range pieces {
		c.plain = append(c.plain, piece...)
	}

	c.block = s2.EncodeSnappy(c.block[:cap(c.block)], c.plain)
	if len(c.block) > len(c.plain)-len(c.plain)/8 {
		return nil
	}
	return c.block
}

// decompress returns the entry in a block, or nil if that is malformed.
func decompress(block []byte) []byte {
	if n, err := s2.DecodedLen(block); err != nil || n == 0 || n > maxRound {
		return nil
	}

	entry, err := s2.Decode(nil, block)
	if err != nil {
		return nil
	}
	return entry
}
