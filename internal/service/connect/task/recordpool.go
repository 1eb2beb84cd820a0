package task

import (
	"math/bits"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// recordPool reuses the consumer's records, which would be a third of a sink's garbage. Their keys, values and headers are not
// reused, so a plugin may keep those. Each element holds slices whose capacity is 2 to the power of its index.
type recordPool [32]sync.Pool

// GetRecords implements kgo.PoolRecords.
func (p *recordPool) GetRecords(n int) []kgo.Record {
	class := bits.Len(uint(max(n, 1) - 1))
	if records, ok := p[class].Get().(*[]kgo.Record); ok {
		return *records
	}
	return make([]kgo.Record, 1<<class)
}

// PutRecords implements kgo.PoolRecords.
func (p *recordPool) PutRecords(records []kgo.Record) {
	p[bits.Len(uint(cap(records)))-1].Put(&records)
}

// recycle returns records to their pool.
func recycle(records []*kgo.Record) {
	for _, r := range records {
		r.Recycle()
	}
}
