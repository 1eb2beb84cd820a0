package engine

import "sync/atomic"

const (
	// maxMemoryShares is how many times the memory of one view all views of a pool may have together.
	maxMemoryShares = 4
	// loadUnit is the part of a view's own limit in which loads are added up.
	loadUnit = 256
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
