// Package feed brings the cluster's metadata to one broker. Whoever follows the metadata log publishes
// every committed change; the feed tells the observers, in order, and anyone can wait until the broker
// has applied an offset. It does not matter whether the broker votes on the log or only reads it.
package feed

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Observer is told about changes of the metadata.
type Observer interface {
	// Observe is called with each change and the image after it, one call after another. The first
	// call has everything there is. It must not wait for an answer of the controller.
	Observe(delta *metadata.Delta, image *metadata.Image)
}

// Feed is one broker's view of the cluster's metadata. Make it with New, and Run it.
type Feed struct {
	observers []Observer
	image     atomic.Pointer[metadata.Image]
	ready     chan struct{}
	ended     chan struct{}
	more      chan struct{} // holds one token while queue may have something

	mu      sync.Mutex // guards what follows
	queue   []change
	applied int64 // the observers have seen everything up to this offset
	waits   []*wait
}

type change struct {
	delta *metadata.Delta
	image *metadata.Image
}

// wait is a caller of Reached.
type wait struct {
	offset int64
	done   chan struct{}
}

// New returns the feed of a cluster. The observers are told about each change in the order given here.
func New(clusterID string, observers ...Observer) *Feed {
	f := &Feed{observers: observers, ready: make(chan struct{}), ended: make(chan struct{}), more: make(chan struct{}, 1), applied: -1}
	f.image.Store(metadata.New(clusterID))
	return f
}

// Publish hands over the next committed change and the image after it. It does not wait for the
// observers. The first image must have everything that was committed before the broker started,
// because the broker is ready once its observers have seen it; the delta is ignored then.
func (f *Feed) Publish(delta *metadata.Delta, image *metadata.Image) {
	f.mu.Lock()
	f.queue = append(f.queue, change{delta, image})
	f.mu.Unlock()
	select {
	case f.more <- struct{}{}:
	default:
	}
}

// Run tells the observers about what is published until ctx ends, and then about the rest. It returns nil.
func (f *Feed) Run(ctx context.Context) error {
	defer close(f.ended)
	for {
		select {
		case <-f.more:
			f.deliver()
		case <-ctx.Done():
			f.deliver()
			return nil
		}
	}
}

func (f *Feed) deliver() {
	f.mu.Lock()
	queue := f.queue
	f.queue = nil
	f.mu.Unlock()
	for _, c := range queue {
		first := f.applied < 0 // only this goroutine changes it
		if first {
			c.delta = c.image.Whole()
		}
		f.image.Store(c.image)
		if first || !c.delta.Empty() {
			for _, o := range f.observers {
				o.Observe(c.delta, c.image)
			}
		}
		offset, _ := c.image.Offset()
		f.reach(offset)
		if first {
			close(f.ready)
		}
	}
}

// reach notes that the observers have seen everything up to offset, and wakes those who wait for that.
func (f *Feed) reach(offset int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.applied = offset
	f.waits = slices.DeleteFunc(f.waits, func(w *wait) bool {
		if w.offset > offset {
			return false
		}
		close(w.done)
		return true
	})
}

// Image returns the latest image. The observers have seen it, or are about to.
func (f *Feed) Image() *metadata.Image { return f.image.Load() }

// Ready is closed when the observers have seen everything that was committed before the start.
func (f *Feed) Ready() <-chan struct{} { return f.ready }

// Reached waits until the observers have seen everything up to offset, which is what an answer of the
// controller asks for: a client then finds on this broker what it has just changed. The error is the
// context's, or NOT_CONTROLLER when the feed ends first.
func (f *Feed) Reached(ctx context.Context, offset int64) error {
	f.mu.Lock()
	if f.applied >= offset {
		f.mu.Unlock()
		return nil
	}
	w := &wait{offset, make(chan struct{})}
	f.waits = append(f.waits, w)
	f.mu.Unlock()
	var err error
	select {
	case <-w.done:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-f.ended:
		err = errEnded
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	i := slices.Index(f.waits, w)
	if i < 0 {
		return nil // reached at the same moment
	}
	f.waits = slices.Delete(f.waits, i, i+1)
	return err
}

var errEnded = code.Errorf(code.NotController, "This broker is stopping. Ask another one.")
