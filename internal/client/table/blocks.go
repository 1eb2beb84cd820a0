package table

import (
	"sync"

	"github.com/klamm/klamm/internal/foundation/text"
)

const (
	// partBytes is about how much of a table one goroutine converts at a time.
	partBytes = 128 << 10
	// blockBytes ends a block. The objects of a part can be any number of times as large as its rows.
	blockBytes = 256 << 10
	// blocksAhead is how many blocks a goroutine may have finished before they are asked for.
	blocksAhead = 4
)

// block has the records of consecutive rows.
type block struct {
	bytes    []byte // keys and values
	rows     []rowEnds
	endsPart bool
}

// rowEnds says where a record's key and value end in the bytes of its block.
type rowEnds struct{ line, key, value int }

// converter turns every nth part of a table into blocks.
type converter struct {
	*reader
	finished chan *block
	spare    *sync.Pool
	stop     <-chan struct{}
}

// records yields the records in their order, while other goroutines convert the rows that follow.
func (r *reader) records(yield func(Record) bool) {
	var running sync.WaitGroup
	defer running.Wait()

	stop := make(chan struct{})
	defer close(stop)

	spare := &sync.Pool{New: func() any { return new(block) }}
	converters := make([]converter, r.workers())
	for i := range converters {
		converters[i] = converter{reader: r, finished: make(chan *block, blocksAhead), spare: spare, stop: stop}
		running.Go(func() {
			for part := i; part < len(r.parts) && converters[i].convert(r.parts[part]); {
				part += len(converters)
			}
		})
	}

	for part := 0; part < len(r.parts); {
		b := <-converters[part%len(converters)].finished
		if !b.each(r.key >= 0, yield) {
			return
		}

		if b.endsPart {
			part++
		}
		spare.Put(b)
	}
}

// convert passes on the blocks of a part, at least one. It returns false if no more are wanted.
func (c *converter) convert(part text.Part) bool {
	b := c.emptyBlock()
	for row := range part.Rows { // scanRows has seen no error
		if !c.isData(row) {
			continue
		}

		ends := rowEnds{line: row.Line}
		if c.key >= 0 {
			b.bytes = append(b.bytes, text.UnescapeFormula(row.Cells[c.key])...)
		}
		ends.key = len(b.bytes)

		b.bytes = c.appendObject(b.bytes, row)
		ends.value = len(b.bytes)
		b.rows = append(b.rows, ends)

		if len(b.bytes) >= blockBytes {
			if !c.pass(b) {
				return false
			}
			b = c.emptyBlock()
		}
	}

	b.endsPart = true
	return c.pass(b)
}

func (c *converter) emptyBlock() *block {
	b := c.spare.Get().(*block)
	*b = block{bytes: b.bytes[:0], rows: b.rows[:0]}
	return b
}

func (c *converter) pass(b *block) bool {
	select {
	case c.finished <- b:
		return true
	case <-c.stop:
		return false
	}
}

// each yields the records of a block, and reports whether more are wanted.
func (b *block) each(keyed bool, yield func(Record) bool) bool {
	start := 0
	for _, ends := range b.rows {
		record := Record{Line: ends.line, Value: b.bytes[ends.key:ends.value:ends.value]}
		if keyed {
			record.Key = b.bytes[start:ends.key:ends.key]
		}
		if !yield(record) {
			return false
		}
		start = ends.value
	}
	return true
}
