package commitlog

import (
	"context"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
)

// cleanState says how far compaction has come in a log. The log's st guards it.
type cleanState struct {
	to     int64 // a cleaner has seen all records before this offset; at most the log's end, and may be before its start
	at     int64 // when the last cleaning ran, in ms, or 0 for never
	err    error // why a cleaner has given up, or nil
	purges purges
}

// truncate forgets what is known from offset end on, and all pins.
func (c *cleanState) truncate(end int64) {
	c.to, c.purges = min(c.to, end), purges{end: min(c.purges.end, end)}
}

// cleanable says what can be cleaned in a log: sealed segments whose records are replicated, whose transactions have ended, and
// which are older than min.compaction.lag.ms.
type cleanable struct {
	segs  segmentList
	from  int64  // the records before this offset were cleaned before
	to    int64  // offset after the last segment
	clean int64  // bytes of the segments before from
	dirty int64  // bytes of the others
	delay int64  // ms since records have had to be cleaned because of max.compaction.lag.ms, or 0
	cuts  uint32 // see Log
}

// choose adds the sealed segments that end at or before offset stable and are old enough at now, in ms.
func (c *cleanable) choose(segs segmentList, stable int64, o *Options, now int64) {
	for i, s := range segs {
		if i+1 == len(segs) || segs[i+1].base > stable {
			break
		}
		next := segs[i+1].base
		if next <= c.from {
			c.clean += s.size
		} else {
			newest := s.greatest.time
			if newest < 0 {
				newest = s.appended
			}
			if o.MinCompactionLagMs > 0 && newest > now-o.MinCompactionLagMs {
				break
			}
			c.dirty += s.size
			if age := now - s.firstTime; s.firstTime > 0 && age > o.MaxCompactionLagMs {
				c.delay = max(c.delay, age-o.MaxCompactionLagMs)
			}
		}
		c.segs, c.to = segs[:i+1], next
	}
}

// ratio returns which part of the bytes is dirty.
func (c *cleanable) ratio() float64 {
	if c.dirty == 0 {
		return 0
	}
	return float64(c.dirty) / float64(c.clean+c.dirty)
}

// due reports whether the log has to be cleaned now, by Kafka's rules.
func (c *cleanable) due(o *Options) bool {
	return c.dirty > 0 && (c.delay > 0 || c.ratio() > o.MinCleanableRatio)
}

// next returns the offset after segment i.
func (c *cleanable) next(i int) int64 { return c.segs.endOf(i, c.to) }

// Cleaned describes one cleaning of a log.
type Cleaned struct {
	// From and To limit the offsets that were cleaned for the first time.
	From, To int64
	// Read and Written are bytes. Each dirty byte is read twice.
	Read, Written int64
	// RecordsBefore and RecordsAfter are the number of records in the cleaned segments.
	RecordsBefore, RecordsAfter int64
	// Buffer says which part of the memory for keys was used.
	Buffer float64
	// Took is how long it took.
	Took time.Duration
}

// cleanable returns what can be cleaned at now, in ms.
func (l *Log) cleanable(now int64) cleanable {
	o := l.opts.Load()
	l.st.Lock()
	defer l.st.Unlock()
	c := cleanable{from: l.cleaned.to, to: l.start, cuts: l.cuts}
	if c.from < l.start || c.from > l.end {
		c.from = l.start
	}
	stable := l.hw
	if first := l.txns.firstUnstable(); first >= 0 {
		stable = min(stable, first)
	}
	c.choose(l.segs, stable, o, now)
	return c
}

// clean removes records that have a successor with the same key from c.segs. It replaces them segment by segment, or several small
// ones by one. Appends and reads go on.
func (l *Log) clean(ctx context.Context, c cleanable, memory cleanerMemory, pace func(ctx context.Context, bytes int64) error) (Cleaned, error) {
	began := time.Now()
	w, err := l.newCleaning(ctx, c, memory, pace)
	if err == nil {
		err = w.run()
	}
	if err != nil {
		return Cleaned{}, err
	}
	l.st.Lock()
	if l.cuts == c.cuts {
		l.cleaned.to, l.cleaned.at, l.stale = w.indexed, w.now, true
	}
	l.st.Unlock()
	w.stats.From, w.stats.To, w.stats.Buffer, w.stats.Took = c.from, w.indexed, w.keys.used(), time.Since(began)
	w.stats.RecordsBefore, w.stats.RecordsAfter = w.read, w.kept
	return w.stats, nil
}

func (l *Log) newCleaning(ctx context.Context, c cleanable, memory cleanerMemory, pace func(ctx context.Context, bytes int64) error) (*cleaning, error) {
	if err := l.Sync(); err != nil { // what replaces a segment is durable, so what follows must not lag behind
		return nil, err
	}
	o := l.opts.Load()
	w := &cleaning{cleanable: c, log: l, dir: l.dir(), o: o, ctx: ctx, pace: pace, step: memory.step, compaction: compaction{
		codecs: l.codecs(), limit: record.OutputLimit(o.MaxMessageBytes), now: l.Now().UnixMilli(), retention: o.DeleteRetentionMs,
		first: c.from, indexed: c.from, keys: newOffsetMap(memory.keys, memory.load, c.to-c.from),
		producers: l.lastBatches(), open: map[int64]bool{}, end: c.segs[0].base,
	}}
	l.st.Lock()
	defer l.st.Unlock()
	w.aborted = l.txns.abortedByProducer()
	if i := slices.IndexFunc(l.damage, func(d *Damage) bool { return slices.Contains(c.segs, d.seg) }); i >= 0 {
		return nil, l.damage[i]
	}
	return w, nil
}

// lastBatches returns the last batch of each producer that the log knows.
func (l *Log) lastBatches() map[int64]lastBatch {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := make(map[int64]lastBatch, len(l.prod.m))
	for id, p := range l.prod.m {
		b := lastBatch{-1, p.epoch}
		if p.n > 0 {
			b.offset = p.batches[p.n-1].offset
		}
		all[id] = b
	}
	return all
}

// walkFrom returns a walker over s that begins at or before the batch with offset.
func (l *Log) walkFrom(s *segment, h *handle, offset int64, step int) *walker {
	l.st.Lock()
	pos, off := s.locate(offset)
	size := s.size
	l.st.Unlock()
	return l.walk(s, h, pos, off, size, step)
}

// replacement returns an empty segment, without a file, that can replace old, which end at offset until.
func (l *Log) replacement(old segmentList, until int64) *segment {
	id := segmentID{base: old[0].base, until: until}
	appended := int64(0)
	l.st.Lock()
	for _, s := range old {
		id.gen = max(id.gen, s.gen+1)
		appended = max(appended, s.appended)
	}
	l.st.Unlock()
	s := newSegment(id)
	s.indexed, s.appended = true, appended
	return s
}

// replaceCleaned puts with in the place of old. gone are the markers of transactions that with lacks, and purged is the offset
// after the last tombstone or marker that it lacks. If the log has changed there since the cleaning began, the error is errDropped.
func (l *Log) replaceCleaned(old []*segment, with *segment, cuts uint32, gone []int64, purged int64) error {
	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.st.Lock()
	same := l.cuts == cuts && l.segs.hasSealed(old)
	l.st.Unlock()
	if !same {
		return errDropped
	}
	err := l.replace(old, with, 0, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.st.Lock()
		defer l.st.Unlock()
		l.segs, l.hints, l.stale = l.segs.replace(old, with), nil, true
		l.gen = max(l.gen, with.gen)
		l.cleaned.purges.purged(purged)
		l.keepDamage()
		l.txns.forgetMarkers(gone)
	})
	if err == nil {
		l.forgetTail(with.until)
		l.d.checkpoint(l) // until then, a start after a crash reads the whole log
	}
	return err
}
