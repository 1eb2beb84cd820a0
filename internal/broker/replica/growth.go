package replica

import (
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
)

// readHold keeps consumers from the records of a new partition, while they may lack earlier records of the same keys.
type readHold struct {
	// hidden is math.MaxInt64 minus the first hidden offset, so that the zero value hides nothing.
	hidden atomic.Int64

	mu     sync.Mutex // guards what follows, and changes of hidden
	held   bool       // by the metadata
	delays []int64    // the first offsets of DelayRecords, oldest first
}

// limit returns the first offset that a ReadQuery with InOrder does not get.
func (h *readHold) limit() int64 { return math.MaxInt64 - h.hidden.Load() }

// change calls f under the lock, and reports whether the limit has risen.
func (h *readHold) change(f func()) bool {
	h.mu.Lock()
	defer h.mu.Unlock()

	f()

	limit := int64(math.MaxInt64)
	switch {
	case h.held:
		limit = 0
	case len(h.delays) > 0:
		limit = h.delays[0]
	}
	return h.hidden.Swap(math.MaxInt64-limit) > math.MaxInt64-limit
}

// Hides reports whether a ReadQuery with InOrder gets nothing from an offset on, because the topic is growing.
func (p *Partition) Hides(offset int64) bool { return offset >= p.readHold.limit() }

// DelayRecords hides the records that are appended from now on for a while. Earlier ones stay visible, so calls in quick
// succession cannot starve a reader.
func (p *Partition) DelayRecords(d time.Duration) {
	h := &p.readHold
	h.change(func() { h.delays = append(h.delays, p.Log().Bounds().End) })

	time.AfterFunc(d, func() {
		if h.change(func() { h.delays = h.delays[1:] }) {
			p.Wake()
		}
	})
}

// setGrowth takes over whether the metadata holds the partition.
func (p *Partition) setGrowth(g *metadata.Growth) {
	h := &p.readHold
	if h.change(func() { h.held = g.Holds(p.index) }) {
		p.Wake()
	}
}

// observeGrowths holds and opens partitions. It also passes on their topics' options, because retention waits for them.
func (s *Set) observeGrowths(delta *metadata.Delta, image *metadata.Image) {
	var changed []metadata.ConfigResource
	for _, id := range delta.Growths {
		t := image.TopicByID(id)
		if t == nil {
			continue
		}

		changed = append(changed, metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})
		for index := range int32(len(t.Partitions)) {
			if p, err := s.PartitionByID(id, index); err == nil {
				p.setGrowth(t.Growth)
			}
		}
	}

	if changed != nil {
		s.configure(changed, image)
	}
}
