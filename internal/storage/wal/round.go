package wal

import (
	"time"

	"github.com/klamm/klamm/internal/storage/offheap"
)

const (
	// smallRound is the most that a round keeps on the heap.
	smallRound = 32 << 10
	// keptLargeBuffers is how many are kept for reuse. A busy log has two or three in use.
	keptLargeBuffers = 16
)

// largeBuffers has memory for rounds of up to maxRound bytes. The disk takes it without a copy, and in one piece instead
// of one for each page, which halves the time of a write to a virtual disk. A sync.Pool would keep some for each processor.
var largeBuffers = make(chan *offheap.Buffer, keptLargeBuffers)

// round is what one commit makes durable.
type round struct {
	number uint64
	buf    []byte // begins with space for the head
	parts  []part
	next   *file // begins with this round; nil if that continues the current file
	n      int   // entries
	saved  int64 // bytes, by compressing them
	file   *file
	pos    int64
	first  uint64
	took   time.Duration // to make it durable

	large *offheap.Buffer // has buf, once the round has outgrown smallRound
	small []byte          // the round's own memory meanwhile
}

// part is what a round has of one owner.
type part struct {
	owner Owner
	place *Place
	mark  Mark
}

func newRound() *round { return &round{buf: make([]byte, roundHead)} }

// size returns the round's bytes before compression.
func (r *round) size() int64 { return int64(len(r.buf)) + r.saved }

// reserve prepares the round to grow to size bytes, which is at most maxRound.
func (r *round) reserve(size int) {
	if size <= smallRound || r.large != nil {
		return
	}

	select {
	case r.large = <-largeBuffers:
	default:
		r.large = offheap.NewHuge(maxRound)
	}

	r.small = r.buf
	r.buf = append(r.large.Bytes()[:0], r.small...)
}

// reset empties the round for another commit. Nobody may use its bytes any more.
func (r *round) reset() {
	if r.large != nil {
		select {
		case largeBuffers <- r.large:
		default:
			r.large.Free()
		}
		r.buf = r.small
	}

	clear(r.parts)
	*r = round{buf: r.buf[:roundHead], parts: r.parts[:0]}
}
