package history

import (
	"cmp"
	"maps"
	"slices"
)

// offsets checks what Jepsen does not look at: watermarks, group offsets and lookups by time.
func (c *checker) offsets() {
	ended := slices.Clone(c.ops)
	slices.SortStableFunc(ended, func(a, b Op) int { return cmp.Compare(a.End, b.End) })
	c.watermarks(ended)
	c.groups(ended)
	c.accepted()
	c.owners()
	for i := range ended {
		o := &ended[i]
		if o.Type != OK {
			continue
		}
		for _, b := range o.Bounds {
			for _, r := range o.Poll {
				if b.Committed && r.Key == b.Key && r.Offset >= b.Stable {
					c.report("read-beyond-stable", true, "process %d polled offset %d of %s with read_committed, where the last stable offset is %d", o.Process, r.Offset, r.Key, b.Stable)
				}
			}
		}
		for _, l := range o.Lookups {
			c.lookup(o, l)
		}
	}
}

// watermarks reports a high watermark or last stable offset that went back, also with an election (KIP-207). Two
// responses are compared only if the second request was sent after the first response had arrived, and not if the second comes from an
// earlier leader.
func (c *checker) watermarks(ended []Op) {
	type leadership struct {
		key   string
		epoch int32
	}
	most := map[leadership]Bounds{}
	k := 0
	for i := range c.ops {
		o := &c.ops[i]
		for ; k < len(ended) && ended[k].End < o.Start; k++ {
			if ended[k].Type != OK {
				continue
			}
			for _, b := range ended[k].Bounds {
				l := leadership{b.Key, b.LeaderEpoch}
				m := most[l]
				most[l] = Bounds{High: max(m.High, b.High), Stable: max(m.Stable, b.Stable)}
			}
		}
		if o.Type != OK {
			continue
		}
		for _, b := range o.Bounds {
			m := Bounds{}
			for l, before := range most {
				if l.key == b.Key && l.epoch <= b.LeaderEpoch {
					m = Bounds{High: max(m.High, before.High), Stable: max(m.Stable, before.Stable)}
				}
			}
			if b.High < m.High {
				c.report("high-watermark-went-back", true, "%s in leader epoch %d: from %d to %d", b.Key, b.LeaderEpoch, m.High, b.High)
			}
			if b.Stable < m.Stable {
				c.report("last-stable-offset-went-back", true, "%s in leader epoch %d: from %d to %d", b.Key, b.LeaderEpoch, m.Stable, b.Stable)
			}
		}
	}
}

// groups reports a group offset that is neither the latest one that was committed before it was read, nor one
// that may have been committed since.
func (c *checker) groups(ended []Op) {
	type place struct{ group, key string }
	type commit struct {
		start, end int64
		offset     int64
		certain    bool
	}
	commits := map[place][]commit{}
	for i := range c.ops {
		for _, g := range c.ops[i].Commits {
			if o := &c.ops[i]; o.Type != Fail {
				l := place{g.Group, g.Key}
				commits[l] = append(commits[l], commit{o.Start, o.End, g.Offset, o.Type == OK})
			}
		}
	}
	for i := range ended {
		o := &ended[i]
		if o.Type != OK {
			continue
		}
		for _, g := range o.Committed {
			all := commits[place{g.Group, g.Key}]
			var last *commit // began last among those that had certainly ended
			for k := range all {
				if m := &all[k]; m.certain && m.end < o.Start && (last == nil || m.start > last.start) {
					last = m
				}
			}
			if last == nil || last.offset == g.Offset {
				continue
			}
			possible := slices.ContainsFunc(all, func(m commit) bool {
				return m.offset == g.Offset && m.start < o.End && (!m.certain || m.end >= last.start)
			})
			if !possible {
				c.report("committed-offset-went-back", true, "group %s in %s: %d was committed, and then %d is read", g.Group, g.Key, last.offset, g.Offset)
			}
		}
	}
}

// accepted reports records that two members of a share group have accepted, or one of them twice. A broker confirms it only to the
// member that holds the record, and gives nobody a record that was accepted.
func (c *checker) accepted() {
	type place struct {
		key    string
		offset int64
	}
	by := map[place]int{}
	for i := range c.ops {
		for _, r := range c.ops[i].Accepted {
			l := place{r.Key, r.Offset}
			if first, ok := by[l]; ok {
				c.report("accepted-twice", true, "%s accepted offset %d of %s, as %s had", c.name(i), r.Offset, r.Key, c.name(first))
				continue
			}
			by[l] = i
		}
	}
}

// owners reports a partition that a group gave to a member before another one had given it back.
func (c *checker) owners() {
	last := map[Owned]*Op{} // the one that ended last
	for i := range c.ops {
		o := &c.ops[i]
		if o.Type != OK {
			continue
		}
		for _, p := range o.Owned {
			before := last[p]
			if before != nil && o.Start < before.End {
				c.report("two-owners", true, "group %s gave %s to process %d at %d, and process %d had it until %d", p.Group, p.Key, o.Process, o.Start, before.Process, before.End)
			}
			if before == nil || before.End < o.End {
				last[p] = o
			}
		}
	}
}

// lookup compares an answer of ListOffsets with the records that had been acknowledged before.
func (c *checker) lookup(o *Op, l Lookup) {
	p := c.parts[l.Key]
	if p == nil {
		return
	}
	if r, ok := p.records[l.Offset]; ok && r.Time != 0 && r.Time < l.Time {
		c.report("wrong-offset-for-time", true, "%s: offset %d was found for the time %d, and its record has %d", l.Key, l.Offset, l.Time, r.Time)
	}
	for _, offset := range p.offsets {
		r := p.records[offset]
		if l.Offset >= 0 && offset >= l.Offset {
			return
		}
		if w, ok := p.writer[r.Value]; ok && r.Time >= l.Time && c.ops[w].Type == OK && c.ops[w].End < o.Start {
			c.report("wrong-offset-for-time", true, "%s: offset %d was found for the time %d, although offset %d has the time %d", l.Key, l.Offset, l.Time, offset, r.Time)
			return
		}
	}
}

// contents checks logs as a whole: replicas, compaction, copies, and producers that were fenced.
func (c *checker) contents() {
	replicas := map[string][]Replica{}
	for i := range c.ops {
		o := &c.ops[i]
		if o.Type != OK {
			continue
		}
		for _, r := range o.Replicas {
			replicas[r.Key] = append(replicas[r.Key], r)
		}
		for _, k := range o.Compacted {
			c.compacted(o, k)
		}
		for _, k := range o.Copied {
			c.copied(o, k)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(replicas)) {
		for _, r := range replicas[key][1:] {
			c.same(replicas[key][0], r)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(c.parts)) {
		p := c.parts[key]
		epochs := map[int64]int16{}
		for _, offset := range p.offsets {
			r := p.records[offset]
			if r.Producer == 0 {
				continue
			}
			if r.Epoch < epochs[r.Producer] {
				c.report("fenced-producer-wrote", true, "%s: producer %d wrote offset %d in epoch %d after epoch %d had begun", key, r.Producer, offset, r.Epoch, epochs[r.Producer])
			}
			epochs[r.Producer] = max(r.Epoch, epochs[r.Producer])
		}
	}
}

// same compares what two replicas have below both high watermarks, except for what one has left to tiered storage.
func (c *checker) same(a, b Replica) {
	high := min(a.High, b.High)
	offsets := maps.Clone(a.Sums)
	maps.Copy(offsets, b.Sums)
	for _, offset := range slices.Sorted(maps.Keys(offsets)) {
		if offset >= high {
			return
		}
		if offset < max(a.Stored, b.Stored) {
			continue
		}
		x, ok := a.Sums[offset]
		y, too := b.Sums[offset]
		if x != y || ok != too {
			c.report("replicas-differ", true, "%s at offset %d: brokers %d and %d have different batches below the high watermark %d", a.Key, offset, a.Broker, b.Broker, high)
			return
		}
	}
}

// compacted checks that a compaction has left the last record of each key, and no old tombstone.
func (c *checker) compacted(o *Op, k Compacted) {
	p := c.parts[k.Key]
	if p == nil {
		return
	}
	last := map[string]Record{}
	for _, offset := range p.offsets {
		r := p.records[offset]
		w, known := p.writer[r.Value]
		if !known || c.ops[w].Type == OK && c.ops[w].End < o.Start {
			last[r.Name] = r
		}
	}
	left := map[int64]bool{}
	for _, r := range o.Poll {
		if r.Key != k.Key {
			continue
		}
		left[r.Offset] = true
		if r.Tombstone && r.Offset < k.Horizon {
			c.report("tombstone-left", true, "%s has the tombstone of %q at offset %d, which is before the horizon %d", k.Key, r.Name, r.Offset, k.Horizon)
		}
		if l := last[r.Name]; l.Tombstone && l.Offset < k.Horizon && r.Offset < l.Offset {
			c.report("deleted-key-returned", true, "%s has %q at offset %d, and its tombstone at offset %d is gone", k.Key, r.Name, r.Offset, l.Offset)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(last)) {
		if r := last[name]; !left[r.Offset] && !(r.Tombstone && r.Offset < k.Horizon) {
			c.report("last-value-compacted", true, "%s lost the last record of %q at offset %d", k.Key, name, r.Offset)
		}
	}
}

// copied checks that every record of one partition was copied once.
func (c *checker) copied(o *Op, k Copy) {
	from, to := c.parts[k.From], c.parts[k.To]
	if from == nil {
		return
	}
	copies := map[int64][]int64{}
	if to != nil {
		for _, offset := range to.offsets {
			r := to.records[offset]
			if len(to.readers[r.Value]) > 0 { // not of an aborted transaction
				copies[r.From] = append(copies[r.From], offset)
			}
		}
	}
	for _, offset := range from.offsets {
		r := from.records[offset]
		switch at := copies[r.Value]; {
		case len(at) == 0:
			c.report("not-copied", true, "the record at offset %d of %s has no copy in %s", offset, k.From, k.To)
		case len(at) > 1:
			c.report("copied-twice", true, "the record at offset %d of %s has copies at the offsets %v of %s", offset, k.From, at, k.To)
		}
	}
}
