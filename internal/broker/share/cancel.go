package share

import (
	"slices"
	"time"
)

// Cancel finishes the records at some sorted offsets, because they were erased. They get no further delivery and no dead letter.
// It reports whether that has changed anything.
//
// A record that a member holds stays with it, so that its answer is valid and the next record of its key does not run beside it.
// So call Cancel again after each change.
func (p *Partition) Cancel(offsets []int64) (changed bool) {
	from, _ := slices.BinarySearch(offsets, p.start)
	for _, at := range offsets[from:] {
		if at > p.end {
			break
		}
		if at == p.end {
			p.extend(at, run{state: Archived})
			changed = true
			continue
		}

		i, _ := slices.BinarySearchFunc(p.runs, at, run.compare)
		if state := p.runs[i].state; state != Available && state != Archiving {
			continue
		}

		r := &p.between(at, at)[0]
		r.state, r.phase = Archived, queued
		r.until, r.reason = time.Time{}, ""
		changed = true
	}

	if changed {
		p.settle()
	}
	return changed
}
