package materialize

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/fetch"
)

// feed reads a partition once for all views of a pool. It begins at the position of the one that is furthest behind.
type feed struct {
	reader
	views  []*View
	inputs map[*View]*input
	// writer is the view of the pool whose result this is, or nil. Its readers get its changes directly, so they only need the
	// topic to catch up.
	writer *View
}

// feedTopic has the feeds of a topic.
type feedTopic struct {
	name  string
	feeds []*feed
}

// connect gives each input a feed, if views have come or gone. The cursors that are still needed stay open.
func (p *Pool) connect() {
	if p.topics != nil {
		return
	}

	for _, f := range p.feeds {
		f.views, f.writer = nil, nil
		f.inputs = map[*View]*input{}
	}

	for _, v := range p.views {
		v.state.peers = len(p.views)
		for _, in := range v.inputs {
			p.feedOf(in.Partition).attach(v, in)
		}
		for _, below := range v.below {
			p.feedOf(below.result.topic.Partition).writer = below
		}
	}

	byName := map[string]*feedTopic{}
	p.topics = []*feedTopic{}
	for _, partition := range slices.SortedFunc(maps.Keys(p.feeds), Partition.compare) {
		f := p.feeds[partition]
		if len(f.views) == 0 {
			f.close()
			delete(p.feeds, partition)
			continue
		}

		if byName[f.Topic] == nil {
			byName[f.Topic] = &feedTopic{name: f.Topic}
			p.topics = append(p.topics, byName[f.Topic])
		}
		byName[f.Topic].feeds = append(byName[f.Topic].feeds, f)
		f.rewind()
	}
}

func (p *Pool) feedOf(partition Partition) *feed {
	if p.feeds[partition] == nil {
		p.feeds[partition] = &feed{reader: reader{Partition: partition, position: &position{}}, inputs: map[*View]*input{}}
	}

	return p.feeds[partition]
}

// read passes the records before some ends to the views. It reports whether compaction has left a gap in a table.
func (p *Pool) read(ends map[Partition]int64) (hadGap bool) {
	// Rows of a large topic usually refer to the keys of a smaller one, and finding those is cheaper than the reverse.
	slices.SortStableFunc(p.topics, func(a, b *feedTopic) int { return cmp.Compare(a.backlog(ends), b.backlog(ends)) })

	for _, v := range p.views {
		for _, t := range v.topics {
			t.hadGap = false
		}
	}

	for _, t := range p.topics {
		p.readTopic(t, ends)
	}

	for _, v := range p.views {
		p.try(v, p.checkTombstones)
		hadGap = hadGap || slices.ContainsFunc(v.topics, func(t *inputTopic) bool { return t.hadGap })
	}

	p.dropFailed()
	return hadGap
}

func (p *Pool) readTopic(t *feedTopic, ends map[Partition]int64) {
	for backlog := t.backlog(ends); backlog > 0; {
		var stall error
		for _, f := range t.feeds {
			p.readBatch(f, ends[f.Partition])
			stall = cmp.Or(stall, f.batch.Stall)
		}
		p.dropFailed()

		wait := stallCheck
		if left := t.backlog(ends); left < backlog {
			backlog, wait = left, 0
		}
		must(p.host.Wait(wait, stall))
	}

	// The writer may need a cursor too, and a fetcher has one for a partition.
	if t.feeds[0].writer != nil {
		t.feeds[0].close()
	}
}

// readBatch passes on what was fetched from a partition.
func (p *Pool) readBatch(f *feed, end int64) {
	if len(f.views) == 0 || f.Next >= end || !p.fetch(f) {
		return
	}

	records, hasGap := f.take(end)
	if len(records) == 0 {
		for _, v := range f.views {
			f.inputs[v].accept(v, nil, f.Next, hasGap)
		}
		return
	}

	whole := newBatch(len(f.views))
	p.each(f.views, func(v *View) error {
		unread := f.inputs[v].accept(v, records, f.Next, hasGap)
		if len(unread) == 0 {
			return nil
		}

		shared := whole
		if len(unread) < len(records) {
			shared = nil
		}
		if err := v.add(unread, shared); err != nil {
			return err
		}
		return v.checkpointIfDue()
	})
}

// fetch is reader.fill for a feed. It fails the views that cannot get their records, and reports whether none has failed.
func (p *Pool) fetch(f *feed) bool {
	for {
		err := f.fill(f.views[0])
		if err == nil {
			return true
		}

		trimmed, isTrimmed := errors.AsType[*fetch.TrimmedError](err)
		_, isTruncated := errors.AsType[*fetch.TruncatedError](err)
		if !isTrimmed && !isTruncated && !errors.Is(err, fetch.ErrRecreated) {
			must(&TopicError{Topic: f.Topic, Err: err})
		}
		f.close()

		hasFailed := false
		for _, v := range f.views {
			switch at := &f.inputs[v].current; {
			case isTrimmed && at.Next >= trimmed.Start:
			case isTrimmed && v.Time == 0 && at.After == 0:
				at.Next = trimmed.Start // before its first cut, a view begins at whatever the first record is by then
			default:
				v.failure, hasFailed = cmp.Or(v.failure, lost("%v", err)), true
			}
		}

		if hasFailed {
			return false
		}
		f.rewind()
	}
}

// fetchAhead reports whether an input has records that the views have not read.
func (p *Pool) fetchAhead() (hasNews bool, stall error) {
	p.connect()
	defer p.dropFailed()

	for _, t := range p.topics {
		for _, f := range t.feeds {
			if f.writer == nil && p.fetch(f) {
				hasNews = hasNews || f.batch.Next > f.Next
				stall = cmp.Or(stall, f.batch.Stall)
			}
		}
	}

	return hasNews, stall
}

func (p *Pool) checkTombstones(v *View) error {
	for _, in := range v.inputs {
		if !in.current.InDoubt {
			continue
		}

		p.feeds[in.Partition].close() // a fetcher has one cursor for a partition
		if err := in.checkTombstones(v); err != nil {
			return err
		}
	}

	return nil
}

func (f *feed) attach(v *View, in *input) {
	f.views = append(f.views, v)
	f.inputs[v] = in
}

// rewind moves to the lowest position of the views.
func (f *feed) rewind() {
	lowest := f.inputs[f.views[0]].current.Next
	for _, in := range f.inputs {
		lowest = min(lowest, in.current.Next)
	}

	if lowest != f.Next {
		f.close()
		*f.position = position{Next: lowest}
	}
}

// endFor returns how far to read for a cut at some end. No view moves back, so the others follow one that is ahead.
func (f *feed) endFor(end int64) int64 {
	// The writer has just accounted for its topic, and knows it better than brokers that have yet to get a marker.
	if f.writer != nil {
		f.rewind()
		f.settle()
		return f.writer.Result.After
	}

	for _, in := range f.inputs {
		end = max(end, in.current.Next)
	}
	return end
}

// settle tells the views how far only markers follow the writer's last record.
func (f *feed) settle() {
	for _, in := range f.inputs {
		in.settled = f.writer.Result.Next + f.writer.Result.Markers
	}
}

// backlog returns how many offsets are unread before some ends.
func (t *feedTopic) backlog(ends map[Partition]int64) (offsets int64) {
	for _, f := range t.feeds {
		if len(f.views) > 0 {
			offsets += max(ends[f.Partition]-f.Next, 0)
		}
	}

	return offsets
}

// accept moves the input past a batch that ends before next, and returns the records of it that the view has not read.
func (in *input) accept(v *View, records []*kgo.Record, next int64, hasGap bool) []*kgo.Record {
	at := &in.current
	if next <= at.Next && (next < at.Next || !hasGap) {
		return nil
	}
	if hasGap && in.topic.isTable {
		in.noteGap(v)
	}

	records = records[countBefore(records, at.Next):]
	at.Next = next
	if len(records) > 0 {
		last := records[len(records)-1]
		at.After, at.Sum = last.Offset+1, timedSumOf(last)
		at.Records += int64(len(records))
	}

	return records
}
