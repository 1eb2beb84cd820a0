package materialize

import (
	"cmp"
	"slices"
	"time"
)

// read passes the records before some ends to the program. It reports whether compaction has left a gap in a table.
func (r *run) read(ends map[Partition]int64) (hadGap bool, err error) {
	// Rows of a large topic usually refer to the keys of a smaller one, and finding those is cheaper than the reverse.
	slices.SortStableFunc(r.topics, func(a, b *inputTopic) int { return cmp.Compare(a.backlog(ends), b.backlog(ends)) })

	for _, t := range r.topics {
		if err := r.readTopic(t, ends); err != nil {
			return false, err
		}
		hadGap = hadGap || t.hadGap
	}

	for _, in := range r.inputs {
		if err := in.checkTombstones(r); err != nil {
			return false, err
		}
	}

	return hadGap, nil
}

func (r *run) readTopic(t *inputTopic, ends map[Partition]int64) error {
	t.hadGap = false

	for backlog := t.backlog(ends); backlog > 0; {
		var stall error
		for _, in := range t.partitions {
			if err := r.readBatch(t, in, ends[in.Partition]); err != nil {
				return err
			}
			stall = cmp.Or(stall, in.batch.Stall)
		}

		wait := stallCheck
		if left := t.backlog(ends); left < backlog {
			backlog, wait = left, 0
		}
		must(r.Wait(wait, stall))
	}

	return nil
}

// readBatch passes on what was fetched from a partition.
func (r *run) readBatch(t *inputTopic, in *input, end int64) error {
	if in.Next >= end {
		return nil
	}
	if err := in.fetch(r); err != nil {
		return err
	}

	records, hasGap := in.take(end)
	if hasGap && t.isTable {
		r.noteGap(t, in)
	}
	if len(records) == 0 {
		return nil
	}

	in.current.Records += int64(len(records))
	if err := r.program.Add(records); err != nil {
		return err
	}
	return r.checkpointIfDue()
}

func (r *run) noteGap(t *inputTopic, in *input) {
	if !t.hadGap {
		t.hadGap = true
		t.tombstoneLife = r.TombstoneLife(t.name)
	}

	if in.current.Records > 0 && r.Now().Sub(time.UnixMilli(r.CaughtUp)) > t.tombstoneLife {
		in.current.InDoubt = true
	}
}
