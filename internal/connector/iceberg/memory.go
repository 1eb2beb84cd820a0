package iceberg

import (
	"context"

	"github.com/klamm/klamm/internal/process/budget"
)

// freeBytes is what a task may buffer without a lease, so that it never has to commit each batch by itself.
const freeBytes = 2 << 20

// memory is a task's part of the process's budget.
type memory struct {
	lease *budget.Lease
	held  int64
}

// cover reports whether the budget has room for so many bytes, and keeps just those.
func (m *memory) cover(bytes int64) bool {
	bytes = max(bytes, 0)
	if bytes > m.held && !m.lease.TryTake(bytes-m.held) {
		return false
	}

	m.lease.Release(max(m.held-bytes, 0))
	m.held = bytes
	return true
}

// makeRoom writes the largest buffers until the rest fit into the task's limit and the budget.
func (t *task) makeRoom(ctx context.Context) error {
	for {
		var total, most int64
		var largest *table
		for _, target := range t.tables {
			bytes := target.bytes()
			total += bytes
			if bytes > most {
				most, largest = bytes, target
			}
		}

		fits := t.memory.cover(total+t.indexes.bytes()-freeBytes) || total <= freeBytes
		if fits && total <= t.limits.bufferBytes {
			return nil
		}

		if err := largest.tidy(ctx, true); err != nil {
			return largest.wrap(err)
		}
	}
}
