package spill

import (
	"sync"

	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// A batch of rows that are unpacked ahead has about aheadBytes of entries. No single entry is larger.
	aheadBytes   = 16 << 10
	aheadBatches = 4
	// aheadMemory is the most that the batches take: each byte can be a value.
	aheadMemory = aheadBatches * 2 * aheadBytes * 24
)

// unpackedAhead unpacks the entries of a memoryCursor in another goroutine, while the query's own runs the later operators.
// It only reads the entries and the items, which do not change until it is stopped.
type unpackedAhead struct {
	full, empty chan *unpackedBatch
	running     sync.WaitGroup

	current *unpackedBatch
	taken   int // rows of current
}

// unpackedBatch has some rows and their keys, one after another.
type unpackedBatch struct {
	keys   []byte
	values []any
	// ends begins with zeros, and then has an entry for each row.
	ends []batchPosition
	err  error // follows the rows
}

type batchPosition struct{ key, value int }

// unpackAhead starts at the first item. The caller must stop it.
func unpackAhead(entries arena, items []item) *unpackedAhead {
	a := &unpackedAhead{full: make(chan *unpackedBatch, aheadBatches), empty: make(chan *unpackedBatch, aheadBatches)}
	for range aheadBatches {
		a.empty <- new(unpackedBatch)
	}

	a.running.Go(func() {
		var unpacker types.Unpacker
		source := memoryCursor{entries: entries, items: items}

		for b := range a.empty {
			b.fill(&source, &unpacker)
			a.full <- b
		}
	})
	return a
}

func (b *unpackedBatch) fill(source *memoryCursor, unpacker *types.Unpacker) {
	b.keys, b.values, b.ends = b.keys[:0], b.values[:0], append(b.ends[:0], batchPosition{})

	for bytes := 0; bytes < aheadBytes && source.read < len(source.items); {
		entry := source.take()
		bytes += len(entry)

		key, packed := cutSized(entry)
		values, err := unpacker.AppendRow(b.values, packed)
		if err != nil {
			b.err = err
			return
		}

		b.keys, b.values = append(b.keys, key...), values
		b.ends = append(b.ends, batchPosition{len(b.keys), len(b.values)})
	}
}

// next returns a row that has an item, and its key. They are valid until the next call.
func (a *unpackedAhead) next() (key []byte, _ types.Row, _ error) {
	for a.current == nil || a.taken == len(a.current.ends)-1 {
		if a.current != nil {
			if a.current.err != nil {
				return nil, nil, a.current.err
			}
			a.empty <- a.current
		}
		a.current, a.taken = <-a.full, 0
	}

	b := a.current
	start, end := b.ends[a.taken], b.ends[a.taken+1]
	a.taken++
	return b.keys[start.key:end.key], b.values[start.value:end.value:end.value], nil
}

func (a *unpackedAhead) stop() {
	close(a.empty)
	a.running.Wait()
}
