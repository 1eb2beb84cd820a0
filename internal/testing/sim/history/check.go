package history

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
)

// Anomaly is something that clients saw and must not see.
type Anomaly struct {
	// Name is Jepsen's where it has one, such as lost-write.
	Name string
	// Fails is false for what Kafka does not promise to prevent.
	Fails bool
	// Text says what happened.
	Text string
}

// String returns the name and what happened.
func (a Anomaly) String() string { return a.Name + ": " + a.Text }

// Options change what is checked.
type Options struct {
	// WriteOrder lets G1c cycles contain edges between writers of neighbouring records. Kafka does not
	// isolate writes, so such cycles are no failure.
	WriteOrder bool
}

// Check returns all anomalies in a history. The order of ops does not matter.
func Check(ops []Op, o Options) []Anomaly {
	c := &checker{ops: slices.Clone(ops), parts: map[string]*partition{}}
	slices.SortStableFunc(c.ops, func(a, b Op) int { return cmp.Compare(a.Start, b.Start) })
	c.index()
	for _, key := range slices.Sorted(maps.Keys(c.parts)) {
		c.versions(key, c.parts[key])
	}
	c.transactions()
	c.within()
	c.between()
	c.cycles(o)
	c.offsets()
	c.contents()
	c.rights()
	return c.found
}

// Failures returns the anomalies that fail a test.
func Failures(all []Anomaly) []Anomaly {
	return slices.DeleteFunc(slices.Clone(all), func(a Anomaly) bool { return !a.Fails })
}

type checker struct {
	ops   []Op // by their start
	parts map[string]*partition
	found []Anomaly
}

// partition is what is known about a partition's records.
type partition struct {
	writer    map[int64]int   // operation that sent a value
	readers   map[int64][]int // ok operations that polled it
	seen      map[int64]bool  // polled by any operation
	log       map[int64][]int64
	at        map[int64][]int // a value's places in the dense order of offsets
	order     []int64         // a value at each place
	offsets   []int64         // the offset of each place
	records   map[int64]Record
	finalized bool // a final poll has read it
}

func (c *checker) report(name string, fails bool, format string, args ...any) {
	c.found = append(c.found, Anomaly{name, fails, fmt.Sprintf(format, args...)})
}

func (c *checker) part(key string) *partition {
	p := c.parts[key]
	if p == nil {
		p = &partition{writer: map[int64]int{}, readers: map[int64][]int{}, seen: map[int64]bool{}, log: map[int64][]int64{}, at: map[int64][]int{}, records: map[int64]Record{}}
		c.parts[key] = p
	}
	return p
}

func (p *partition) put(r Record) {
	if r.Offset < 0 {
		return
	}
	if !slices.Contains(p.log[r.Offset], r.Value) {
		p.log[r.Offset] = append(p.log[r.Offset], r.Value)
	}
	old, known := p.records[r.Offset]
	if !known || old.Time == 0 && r.Time != 0 {
		p.records[r.Offset] = r
	}
}

// index finds out who wrote and read what, and the order of the records: an offset's values are those
// that anybody polled there, and those that were sent by operations that must have committed.
func (c *checker) index() {
	for i := range c.ops {
		o := &c.ops[i]
		for _, r := range o.Send {
			c.part(r.Key).writer[r.Value] = i
		}
		for _, r := range o.Poll {
			p := c.part(r.Key)
			p.seen[r.Value] = true
			p.finalized = p.finalized || o.Final
			if o.Type == OK {
				p.readers[r.Value] = append(p.readers[r.Value], i)
			}
			p.put(r)
		}
	}
	for i := range c.ops {
		if c.committed(i) {
			for _, r := range c.ops[i].Send {
				c.part(r.Key).put(r)
			}
		}
	}
	for _, p := range c.parts {
		p.offsets = slices.Sorted(maps.Keys(p.log))
		for at, offset := range p.offsets {
			p.order = append(p.order, p.log[offset][0])
			for _, v := range p.log[offset] {
				p.at[v] = append(p.at[v], at)
			}
		}
	}
}

// committed reports whether an operation must have taken effect.
func (c *checker) committed(i int) bool {
	o := &c.ops[i]
	return o.Type == OK || o.Type == Info && slices.ContainsFunc(o.Send, func(r Record) bool { return len(c.parts[r.Key].readers[r.Value]) > 0 })
}

// versions checks the records of one partition.
func (c *checker) versions(key string, p *partition) {
	for _, offset := range p.offsets {
		if values := p.log[offset]; len(values) > 1 {
			c.report("inconsistent-offsets", true, "%s has the values %v at offset %d", key, values, offset)
		}
	}
	bound := -1 // everything up to there should have been read
	for v := range p.readers {
		bound = max(bound, p.at[v][0])
	}
	for _, v := range slices.Sorted(maps.Keys(p.at)) {
		at := p.at[v]
		if len(at) > 1 {
			c.report("duplicate", true, "%s has the value %d at the offsets %d and %d", key, v, p.offsets[at[0]], p.offsets[at[len(at)-1]])
		}
		w, known := p.writer[v]
		if known && at[len(at)-1] <= bound && len(p.readers[v]) == 0 && c.committed(w) {
			c.report("lost-write", true, "%s lost the value %d at offset %d, although later ones were read; sent by %s", key, v, p.offsets[at[0]], c.name(w))
		}
	}
	unseen := 0
	var first int64
	for _, v := range slices.Sorted(maps.Keys(p.writer)) {
		w := p.writer[v]
		for _, r := range p.readers[v] {
			if c.ops[w].Type == Fail {
				c.report("G1a", true, "%s read the value %d of %s, which failed", c.name(r), v, c.name(w))
			}
		}
		if c.ops[w].Type == OK && !p.seen[v] {
			if unseen++; unseen == 1 {
				first = v
			}
		}
	}
	if unseen > 0 && p.finalized {
		c.report("unseen", true, "%s: %d acknowledged values were never read, the first is %d, sent by %s", key, unseen, first, c.name(p.writer[first]))
	}
}

// transactions checks that committed transactions are visible as a whole, and not before their end.
func (c *checker) transactions() {
	for i := range c.ops {
		o := &c.ops[i]
		if !o.Atomic || o.Type == Fail {
			continue
		}
		var seen, unseen []int64
		for _, r := range o.Send {
			p := c.parts[r.Key]
			for _, reader := range p.readers[r.Value] {
				if c.ops[reader].End < o.Ending {
					c.report("read-before-commit", true, "%s read the value %d of %s, whose commit had not begun", c.name(reader), r.Value, c.name(i))
					break
				}
			}
			switch {
			case len(p.readers[r.Value]) > 0:
				seen = append(seen, r.Value)
			case p.finalized:
				unseen = append(unseen, r.Value)
			}
		}
		if len(seen) > 0 && len(unseen) > 0 {
			c.report("torn-transaction", true, "of %s, the values %v are committed and %v are not", c.name(i), seen, unseen)
		}
	}
}

func (c *checker) name(i int) string {
	o := &c.ops[i]
	return fmt.Sprintf("%s of process %d at %d", o.F, o.Process, o.Start)
}

// place returns a record's place in the order of its partition, if it is known.
func (c *checker) place(r Record) (int, bool) {
	at := c.parts[r.Key].at[r.Value]
	if len(at) == 0 {
		return 0, false
	}
	if r.Offset >= 0 { // of a duplicate, this one
		if i, ok := slices.BinarySearch(c.parts[r.Key].offsets, r.Offset); ok {
			return i, true
		}
	}
	return at[0], true
}

// within checks what one operation did.
func (c *checker) within() {
	for i := range c.ops {
		o := &c.ops[i]
		last := map[string]int{}
		for _, r := range o.Poll {
			if w, ok := c.parts[r.Key].writer[r.Value]; ok && w == i {
				c.report("precommitted-read", true, "%s polled the value %d that it sent itself to %s", c.name(i), r.Value, r.Key)
			}
			at, ok := c.place(r)
			if !ok {
				continue
			}
			if before, ok := last[r.Key]; ok && !slices.Contains(o.Keys, r.Key) {
				switch d := at - before; {
				case d > 1:
					c.report("int-poll-skip", true, "%s skipped %d records of %s before offset %d", c.name(i), d-1, r.Key, r.Offset)
				case d < 1:
					c.report("int-nonmonotonic-poll", true, "%s went back in %s to offset %d", c.name(i), r.Key, r.Offset)
				}
			}
			last[r.Key] = at
		}
		clear(last)
		for _, r := range o.Send {
			at, ok := c.place(r)
			if !ok {
				continue
			}
			if before, ok := last[r.Key]; ok {
				switch d := at - before; {
				case d > 1:
					c.report("int-send-skip", false, "%s sent to %s, and others in between", c.name(i), r.Key)
				case d < 1:
					c.report("int-nonmonotonic-send", true, "%s sent the value %d to %s, where it is before an earlier one", c.name(i), r.Value, r.Key)
				}
			}
			last[r.Key] = at
		}
	}
}

// client is where a process is in each partition.
type client struct {
	polled, sent map[string]int
	subscribes   bool
}

// between checks successive operations of each process.
func (c *checker) between() {
	clients := map[int]*client{}
	for i := range c.ops {
		o := &c.ops[i]
		p := clients[o.Process]
		if p == nil {
			p = &client{polled: map[string]int{}, sent: map[string]int{}}
			clients[o.Process] = p
		}
		switch o.F {
		case Crash:
			delete(clients, o.Process)
			continue
		case Assign, Subscribe:
			p.subscribes = o.F == Subscribe
			maps.DeleteFunc(p.polled, func(key string, _ int) bool { return p.subscribes || !slices.Contains(o.Keys, key) })
			continue
		}
		if o.Type == Fail {
			continue
		}
		for _, key := range o.Keys { // moved to or from this client
			delete(p.polled, key)
		}
		first := map[string]bool{}
		for _, r := range o.Poll {
			at, ok := c.place(r)
			if !ok || o.Type != OK {
				continue
			}
			if before, ok := p.polled[r.Key]; ok && !first[r.Key] {
				switch d := at - before; {
				case d > 1:
					c.report("poll-skip", !p.subscribes, "%s skipped %d records of %s before offset %d", c.name(i), d-1, r.Key, r.Offset)
				case d < 1:
					c.report("nonmonotonic-poll", !p.subscribes, "%s went back in %s to offset %d", c.name(i), r.Key, r.Offset)
				}
			}
			first[r.Key] = true
			p.polled[r.Key] = at
		}
		clear(first)
		for _, r := range o.Send {
			at, ok := c.place(r)
			if !ok {
				continue
			}
			if before, ok := p.sent[r.Key]; ok && !first[r.Key] && at <= before {
				c.report("nonmonotonic-send", true, "%s sent the value %d to %s, where it is before one that the process sent earlier", c.name(i), r.Value, r.Key)
			}
			first[r.Key] = true
			p.sent[r.Key] = at
		}
	}
}
