package delivery

import (
	"context"
	"sync"
	"time"
)

// One fetch can open tens of thousands of share partitions. If all were loaded at once, each would have a goroutine, and their
// requests would hold up the acknowledgements and transactions that use the same connections between the brokers.
const (
	// concurrentLoads is how many share partitions are loaded at a time. That includes the first write of each.
	concurrentLoads = 256
	// slowLoad is the time after which a load no longer counts, so that a coordinator that is down holds up no others.
	slowLoad = time.Second
)

// enqueueLoad has a share partition loaded, once the Set runs and it is its turn. mu is held.
func (s *Set) enqueueLoad(p *Partition) {
	s.unloaded = append(s.unloaded, p)
	s.startLoads()
}

// startLoads starts as many loads as may run. The latest come first, so that a small group does not wait for a large one.
// mu is held.
func (s *Set) startLoads() {
	for ctx := s.ctx; ctx != nil && !s.stopped && s.loading < concurrentLoads && len(s.unloaded) > 0; s.loading++ {
		last := len(s.unloaded) - 1
		p := s.unloaded[last]
		s.unloaded[last] = nil
		s.unloaded = s.unloaded[:last]

		s.workers.Go(func() { s.load(ctx, p) })
	}
}

func (s *Set) load(ctx context.Context, p *Partition) {
	startNext := sync.OnceFunc(func() {
		s.mu.Lock()
		defer s.mu.Unlock()

		s.loading--
		s.startLoads()
	})
	defer startNext()
	defer time.AfterFunc(slowLoad, startNext).Stop()

	if p.life.Err() == nil {
		p.load(ctx)
	}
}
