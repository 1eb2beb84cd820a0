package incremental

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/sql/spill"
	"github.com/klamm/klamm/internal/sql/types"
)

const (
	// blockBytes is the size of the rows of a run. Each holds many changes, so that a change costs no allocation.
	blockBytes = 8 << 10
	// fanIn is how many runs of a similar size are merged into one.
	fanIn = 32
)

// runs holds sorted changes on disk.
type runs struct {
	space *spill.Space
	// levels has the runs by how often they were merged.
	levels [][]*spill.Run
}

// sortedChanges passes changes in the order of their bytes.
type sortedChanges func(each func(change))

func (r *runs) add(level int, sorted sortedChanges) {
	if level == len(r.levels) {
		r.levels = append(r.levels, nil)
	}
	r.levels[level] = append(r.levels[level], r.write(sorted))

	if full := r.levels[level]; len(full) == fanIn {
		r.levels[level] = nil
		r.add(level+1, merge(full))
	}
}

func (r *runs) write(sorted sortedChanges) *spill.Run {
	var block []byte
	run := r.space.NewRun()

	consolidate(sorted, func(c change) {
		if len(block) >= blockBytes {
			must(run.Add(types.Row{block}))
			block = block[:0]
		}

		block = appendField(block, c.data)
		for _, n := range [...]int64{int64(c.keyEnd), int64(c.orderEnd), c.weight, int64(c.origin)} {
			block = binary.AppendVarint(block, n)
		}
	})

	must(run.Add(types.Row{block}))
	must(run.Finish())
	return run
}

// take returns all changes, once.
func (r *runs) take() sortedChanges {
	all := slices.Concat(r.levels...)
	r.levels = nil

	return merge(all)
}

// merge closes the runs when it has read them.
func merge(runs []*spill.Run) sortedChanges {
	return func(each func(change)) {
		var queue []*runReader // with the lowest change last
		advance := func(r *runReader) {
			if r.next() {
				i, _ := slices.BinarySearchFunc(queue, r, func(a, b *runReader) int { return bytes.Compare(b.data, a.data) })
				queue = slices.Insert(queue, i, r)
			}
		}

		for _, run := range runs {
			r := &runReader{blocks: run.Open()}
			defer run.Close()
			defer r.blocks.Close()
			advance(r)
		}

		for len(queue) > 0 {
			lowest := queue[len(queue)-1]
			queue = queue[:len(queue)-1]
			each(lowest.change)
			advance(lowest)
		}
	}
}

type runReader struct {
	change
	blocks spill.Cursor
	unread fields
}

func (r *runReader) next() bool {
	for len(r.unread) == 0 {
		row, ok, err := r.blocks.Next()
		must(err)
		if !ok {
			return false
		}
		r.unread = row[0].([]byte)
	}

	f := &r.unread
	r.change = change{data: f.bytes(), keyEnd: int(f.int()), orderEnd: int(f.int()), weight: f.int(), origin: origin(f.int())}
	return true
}

// consolidate adds up the changes of each row, and passes the sums that are not 0. A sum has the origin of the latest
// record that has added the row.
func consolidate(sorted sortedChanges, each func(change)) {
	var last change
	sorted(func(c change) {
		if bytes.Equal(c.data, last.data) {
			if c.weight > 0 && (last.weight <= 0 || c.origin > last.origin) {
				last.origin = c.origin
			}
			last.weight = sum(last.weight, c.weight)
			return
		}

		if last.weight != 0 {
			each(last)
		}
		last = c
	})

	if last.weight != 0 {
		each(last)
	}
}
