package engine

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// maxMemoryShares is how many times the memory of one view all views of a pool may have together.
	maxMemoryShares = 4
	// loadUnit is the part of a view's own limit in which loads are added up.
	loadUnit = 256

	// maxBuilders is how many views of a pool may catch up at a time.
	maxBuilders = 4
	// builderMaxWait keeps a fetch at the end of a partition from delaying the next view's first.
	builderMaxWait = 10 * time.Millisecond
)

// poolMemory divides the memory for caches and uncommitted changes among the views of a pool. It is safe for concurrent use.
type poolMemory struct {
	// budget is what a view has alone.
	budget int
	views  atomic.Int64
	// load is the sum of their uncommitted changes, in loadUnits.
	load atomic.Int64
}

// share returns the memory of each of some views.
func (m *poolMemory) share(views int) int { return m.budget * min(views, maxMemoryShares) / views }

// loadOf takes the load that a view would have alone, and returns the one that it has in the pool. counted is what the sum has
// of it so far.
func (m *poolMemory) loadOf(counted *int64, alone float64) float64 {
	if units := int64(alone * loadUnit); units != *counted {
		m.load.Add(units - *counted)
		*counted = units
	}

	// A view with less than the average would free too little by a commit.
	total := m.load.Load()
	if total >= maxMemoryShares*loadUnit && *counted*m.views.Load() >= total {
		return max(alone, 1)
	}
	return alone
}

// builders lends readers to the views that catch up, and so limits their number. It is safe for concurrent use.
type builders struct {
	host *poolHost
	// turns has a token for each reader in use, and idle has the others.
	turns chan struct{}
	idle  chan *viewReader
}

func newBuilders(h *poolHost) *builders {
	return &builders{host: h, turns: make(chan struct{}, maxBuilders), idle: make(chan *viewReader, maxBuilders)}
}

func (b *builders) acquire(ctx context.Context) (*viewReader, error) {
	select {
	case b.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	select {
	case r := <-b.idle:
		return r, nil
	default:
	}

	r, err := b.host.newReader(b.host.ctx, builderMaxWait)
	if err != nil {
		<-b.turns
	}
	return r, err
}

func (b *builders) release(r *viewReader) {
	b.idle <- r
	<-b.turns
}

// forView returns the reader as one view uses it.
func (r *viewReader) forView(ctx context.Context, setStall func(error)) *viewReader {
	own := *r
	own.ctx, own.setStall = ctx, setStall
	return &own
}
