package engine

import (
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	blockRecords = 64
	// blockBytes limits the keys and values of a block, unless one record is larger.
	blockBytes = 64 << 10
)

// recordPool copies records into blocks, and uses a block again when the client has finished all its records. One goroutine may
// call its methods.
type recordPool struct {
	finished func(*kgo.Record, error) // is told the outcome of each record
	free     sync.Pool
	current  *block
}

type block struct {
	records []kgo.Record
	bytes   []byte
	kept    bool // it is not used again
	promise func(*kgo.Record, error)
	// unfinished is negative or zero until the block is full and its number of records is added.
	unfinished atomic.Int32
}

// copy returns a copy of a record with its key and value, and the promise that must be called once for it.
func (p *recordPool) copy(r *kgo.Record) (*kgo.Record, func(*kgo.Record, error)) {
	size := len(r.Key) + len(r.Value)
	if b := p.current; b == nil || len(b.records) == blockRecords || size > cap(b.bytes)-len(b.bytes) {
		p.nextBlock(size)
	}
	b := p.current
	b.records = append(b.records, *r)
	c := &b.records[len(b.records)-1]
	c.Key, c.Value = b.clone(r.Key), b.clone(r.Value)
	return c, b.promise
}

// keepLast returns the latest copy, which stays valid after its promise.
func (p *recordPool) keepLast() *kgo.Record {
	p.current.kept = true
	return &p.current.records[len(p.current.records)-1]
}

func (p *recordPool) nextBlock(size int) {
	if b := p.current; b != nil && !b.kept && b.unfinished.Add(int32(len(b.records))) == 0 {
		p.free.Put(b)
	}
	b, ok := p.free.Get().(*block)
	if !ok {
		b = &block{records: make([]kgo.Record, 0, blockRecords)}
		b.promise = func(r *kgo.Record, err error) {
			if p.finished(r, err); b.unfinished.Add(-1) == 0 {
				p.free.Put(b)
			}
		}
	}
	if want := max(size, min(blockRecords*size, blockBytes), 1<<10); cap(b.bytes) < max(size, want/2) || cap(b.bytes) > blockBytes {
		b.bytes = make([]byte, want)
	}
	b.records, b.bytes = b.records[:0], b.bytes[:0]
	p.current = b
}

func (b *block) clone(data []byte) []byte {
	if data == nil {
		return nil
	}
	start := len(b.bytes)
	b.bytes = append(b.bytes, data...)
	return b.bytes[start:len(b.bytes):len(b.bytes)]
}
