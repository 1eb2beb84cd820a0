package share

import "time"

// turns calls f for the records that can be acquired together in an ordered group, until f returns false. A record has its
// turn if nobody holds any record of its key, and all earlier ones of the key are done or among those that f gets. A
// member that holds records gets no further ones of their keys either: they would come before those that it releases. If the record's
// key is not known, it has to be read first.
func (p *Partition) turns(now time.Time, o *Options, f func(offset int64, known bool) bool) {
	held := make(map[uint64]bool)
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired {
			for at := r.first; at <= r.last; at++ {
				key, known := p.keys[at]
				if !known { // an earlier leader has delivered it, and any record may have its key
					f(at, false)
					return
				}
				if key != 0 {
					held[key] = true
				}
			}
		}
	}
	waiting := make(map[uint64]bool) // keys with an earlier record that the member does not get
	for _, r := range p.runs {
		if r.state != Available {
			continue
		}
		for at := r.first; at <= r.last; at++ {
			key, known := p.keys[at]
			free := r.free(now)
			if key != 0 {
				free = free && !waiting[key] && !held[key]
				waiting[key] = waiting[key] || !free || o.OnePerKey
			}
			if (free || !known) && !f(at, known) {
				return
			}
		}
	}
}

// ordered acquires the records whose turn it is. Those that have to wait are remembered with their keys, so that other
// members can be given later records without reading these again.
func (a *acquisition) ordered(read *Read) {
	last := min(read.Last, max(a.horizon, a.end)-1)
	if a.keys == nil {
		a.keys = make(map[int64]uint64)
	}
	for _, b := range read.Batches {
		if b.Last < a.at {
			continue
		}
		if b.First > last {
			break
		}
		a.skip(b.First - 1)
		a.extend(min(b.Last, last), run{})
		if b.Expired {
			a.expire(a.at, min(b.Last, last))
		}
		for ; a.at <= min(b.Last, last); a.at++ {
			if _, known := a.keys[a.at]; !known {
				a.keys[a.at] = 0
			}
		}
	}
	a.skip(last)
	a.noteHeld(read.First, last)
	for _, k := range read.Keys {
		if k.Offset >= a.start && k.Offset <= last {
			a.keys[k.Offset] = k.Hash
		}
	}
	var turns []int64
	a.turns(a.now, a.o, func(offset int64, known bool) bool {
		if !known || offset < read.First || offset > last || len(turns) >= a.limit() {
			return false
		}
		turns = append(turns, offset)
		return true
	})
	for len(turns) > 0 {
		n := 1
		i := a.cut(turns[0])
		if a.goesAlone(&a.runs[i]) {
			if a.count == 0 {
				a.cut(turns[0] + 1)
				a.take(&a.runs[i])
			}
			return
		}

		for n < len(turns) && turns[n] == turns[0]+int64(n) && turns[n] <= a.runs[i].last {
			n++
		}
		a.cut(turns[0] + int64(n))
		a.take(&a.runs[i])
		turns = turns[n:]
	}
}

// noteHeld counts the held offsets from first to last as read, even if no batch had them. They would be read for ever otherwise.
func (a *acquisition) noteHeld(first, last int64) {
	for i := range a.runs {
		r := &a.runs[i]
		for at := max(r.first, first); r.state == Acquired && at <= min(r.last, last); at++ {
			if _, known := a.keys[at]; !known {
				a.keys[at] = 0
			}
		}
	}
}
