package herder

import (
	"fmt"
	"math"
	"sync"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/service/connect/spec"
)

const (
	// defaultMaxTasks is the limit of a worker with ample memory and descriptors.
	defaultMaxTasks = 1000
	// taskBytes is the part of the memory budget that allows one task by default.
	taskBytes = 2 << 20
	// taskDescriptors is the part of the descriptor limit that allows one task by default. A task beside its broker takes about
	// ten.
	taskDescriptors = 32
	// fetchCopies is the memory for each byte of a fetch: the one in progress, the one before it, and their decoded records.
	fetchCopies = 8
)

// capacity counts the tasks that a worker runs against its limit. It is safe for concurrent use.
type capacity struct {
	limit  int64
	memory *budget.Pool // may be nil

	mu   sync.Mutex // guards used
	used int64
}

func newCapacity(w *spec.Worker, memory *budget.Pool) *capacity {
	c := &capacity{limit: w.Config.Int(spec.KeyMaxTasks), memory: memory}
	if c.limit > 0 {
		return c
	}

	c.limit = min(defaultMaxTasks, descriptorLimit()/taskDescriptors)
	if memory != nil {
		c.limit = min(c.limit, memory.Limit()/taskBytes)
	}

	c.limit = max(c.limit, 1)
	return c
}

// acquire reserves room for n tasks, or returns why it cannot.
func (c *capacity) acquire(n int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.used+n > c.limit {
		return fmt.Errorf("the worker has reached its limit of %d tasks, and this job counts as %d; it starts when others stop. "+
			"Add a worker, lower tasks.max, or raise klamm.connect.%s", c.limit, n, spec.KeyMaxTasks)
	}

	c.used += n
	return nil
}

func (c *capacity) release(n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used -= n
}

// fetchBytes returns how much each task may fetch at a time, so that many sinks with a backlog take no more memory than a few.
func (c *capacity) fetchBytes() int64 {
	if c.memory == nil {
		return math.MaxInt64
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	return c.memory.Limit() / fetchCopies / max(c.used, 1)
}
