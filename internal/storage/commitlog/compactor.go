package commitlog

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/compaction"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// LogCompactor knows how far compaction has come in a log, what can be cleaned next, and which copies it has to wait for.
// purge.go has the latter. A cleaning does the work.
type LogCompactor struct {
	*logBase
	store *segmentStore

	// reach is the greatest offset that storeReach has made durable since the log was opened or reset. The log's change guards it.
	reach int64

	// The store's st guards these.
	txns    *txnIndex
	cleaned cleanState
	floor   floor
	prompt  promptPurge
}

// cleanState says how far compaction has come in a log.
type cleanState struct {
	to     int64 // a cleaner has seen all records before this offset; at most the log's end, and may be before its start
	at     int64 // when the last cleaning ran, in ms, or 0 for never
	err    error // why a cleaner has given up, or nil
	purges purges
	// horizon is when the first tombstone expires that the last cleaning has kept, in ms. It is not stored, and 0 if it is
	// unknown.
	horizon int64
}

// tombstonesDue reports whether a cleaning should purge tombstones at now, even if nothing is dirty. Only a topic with
// max.compaction.lag.ms asks for that. Each cleaning may find new tombstones, so they are at least some time apart.
func (c *cleanState) tombstonesDue(o *Options, now int64) bool {
	switch {
	case o.MaxCompactionLagMs == math.MaxInt64 || c.at == 0:
		return false
	case now-c.at < max(min(o.MaxCompactionLagMs, o.DeleteRetentionMs), minRollInterval):
		return false
	case c.horizon == 0:
		return now-c.at >= o.DeleteRetentionMs
	}
	return now >= c.horizon
}

// truncate forgets what is known from offset end on, and all pins.
func (c *cleanState) truncate(end int64) {
	c.to, c.purges = min(c.to, end), purges{end: min(c.purges.end, end)}
}

// cleanable says what can be cleaned in a log: sealed segments whose records are replicated, whose transactions have ended, and
// which are older than min.compaction.lag.ms.
type cleanable struct {
	segs        segmentList
	from        int64  // the records before this offset were cleaned before
	to          int64  // offset after the last segment
	clean       int64  // bytes of the segments before from
	dirty       int64  // bytes of the others
	delay       int64  // ms since records have had to be cleaned because of max.compaction.lag.ms, or 0
	truncations uint32 // see segmentStore

	// tombstones says that some have expired in the clean segments.
	tombstones bool
	// overdue is delay for all dirty records, also those that cannot be cleaned now.
	overdue int64
	// seal is the active segment if it has to be sealed so that its records can be cleaned, and otherwise nil.
	seal *segment
}

// choose adds the sealed segments that end at or before offset stable and are old enough at now, in ms.
func (c *cleanable) choose(segs segmentList, stable int64, o *Options, now int64) {
	for i, s := range segs {
		if i+1 == len(segs) || segs[i+1].Base > stable {
			break
		}
		next := segs[i+1].Base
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
			c.delay = max(c.delay, s.compactionDelay(o, now))
		}
		c.segs, c.to = segs[:i+1], next
	}
}

// compactionDelay returns by how many ms the first record of a segment has passed max.compaction.lag.ms, or 0. st is held.
func (s *segment) compactionDelay(o *Options, now int64) int64 {
	if age := now - s.oldest(); s.size > 0 && age > o.MaxCompactionLagMs {
		return age - o.MaxCompactionLagMs
	}
	return 0
}

// ratio returns which part of the bytes is dirty.
func (c *cleanable) ratio() float64 {
	if c.dirty == 0 {
		return 0
	}
	return float64(c.dirty) / float64(c.clean+c.dirty)
}

// due reports whether the log has to be cleaned now: by Kafka's rules, or for its tombstones.
func (c *cleanable) due(o *Options) bool {
	return c.tombstones || c.dirty > 0 && (c.delay > 0 || c.ratio() > o.MinCleanableRatio)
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
func (lc *LogCompactor) cleanable(now int64) cleanable {
	o := lc.opts.Load()
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	c := cleanable{from: lc.cleaned.to, to: lc.store.start, truncations: lc.store.truncations}
	if c.from < lc.store.start || c.from > lc.store.end {
		c.from = lc.store.start
	}

	segs := lc.store.segs
	due := lc.prompt.hasten(o)
	c.choose(segs, lc.final(), due, now)
	c.tombstones = len(c.segs) > 0 && c.from <= c.to && lc.cleaned.tombstonesDue(due, now)

	for i, s := range segs {
		if segs.endOf(i, lc.store.end) > c.from {
			c.overdue = max(c.overdue, s.compactionDelay(o, now))
		}
	}
	if s := segs.last(); s != nil && s.dueForCompaction(due, now) {
		c.seal = s
	}
	return c
}

// noteCleaned notes that a cleaning has seen all records before offset to at the time ms, unless the log was truncated meanwhile.
// horizon is cleanState.horizon.
func (lc *LogCompactor) noteCleaned(to, ms, horizon int64, truncations uint32) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	if lc.store.truncations == truncations && to <= lc.floorLimit() {
		lc.cleaned.to = to
		lc.cleaned.at = ms
		lc.cleaned.horizon = horizon
		lc.prompt.noteCleaned(lc.opts.Load(), to, ms, horizon)
		lc.store.stale = true
	}
}

// abandon notes why the cleaner has given up.
func (lc *LogCompactor) abandon(err error) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()
	lc.cleaned.err = err
}

// clean removes records that have a successor with the same key from c.segs. It replaces them segment by segment, or
// several small ones by one. Appends and reads go on.
func (l *Log) clean(ctx context.Context, c cleanable, memory cleanerMemory, pace paceFunc) (Cleaned, error) {
	began := time.Now()
	w, err := l.newCleaning(ctx, c, memory, pace)
	if err == nil {
		err = w.run()
	}
	if err != nil {
		return Cleaned{}, err
	}
	l.compactor.noteCleaned(w.filter.Indexed(), w.now, w.filter.NextHorizon(), c.truncations)

	w.stats.From, w.stats.To = c.from, w.filter.Indexed()
	w.stats.RecordsBefore, w.stats.RecordsAfter = w.filter.Records()
	w.stats.Buffer = w.filter.MemoryUsed()
	w.stats.Took = time.Since(began)
	return w.stats, nil
}

func (l *Log) newCleaning(ctx context.Context, c cleanable, memory cleanerMemory, pace paceFunc) (*cleaning, error) {
	if err := l.Sync(); err != nil { // what replaces a segment is durable, so what follows must not lag behind
		return nil, err
	}
	o := l.opts.Load()

	// An aborted record must not replace a committed one, and a committed one must not be removed as aborted.
	if d := l.txns.Undecided(c.segs[0].Base, c.to); d != nil {
		return nil, d
	}

	known, err := l.producers.all()
	if err != nil {
		return nil, err
	}
	aborted, err := l.txns.abortedOverlapping(c.segs[0].Base, c.to, iosched.Bulk)
	if err != nil {
		return nil, err
	}

	rules := compaction.Options{
		Start:       c.segs[0].Base,
		From:        c.from,
		To:          c.to,
		KeyBytes:    memory.keys,
		LoadFactor:  memory.load,
		Codecs:      l.codecs(),
		BatchBytes:  l.outputLimit(),
		Now:         l.Now().UnixMilli(),
		RetentionMs: o.DeleteRetentionMs,
		DeletedAt:   o.DeletedAt,
		AwayMs:      o.AwayMs,
	}
	w := &cleaning{
		cleanable: c,
		filter:    compaction.NewFilter(rules, known, aborted),
		now:       rules.Now,
		store:     &l.store,
		compactor: &l.compactor,
		commit:    l.replaceCleaned,
		dir:       l.dir(),
		o:         o,
		ctx:       ctx,
		pace:      pace,
		step:      memory.step,
	}

	l.store.st.Lock()
	defer l.store.st.Unlock()
	affects := func(d *Damage) bool { return d.From < c.to || slices.Contains(c.segs, d.seg) }
	if i := slices.IndexFunc(l.store.damage, affects); i >= 0 {
		return nil, l.store.damage[i]
	}
	return w, nil
}

// replaceCleaned puts with in the place of old. gone are the markers of transactions that with lacks, and purged is the offset
// after the last tombstone or marker that it lacks. If the log has changed there since the cleaning began, the error is
// errDropped. So it is if the log has become a standby, and the cleaning has used records up to an offset, reach, that is
// no longer final.
func (l *Log) replaceCleaned(old []*segment, with *segment, truncations uint32, gone []int64, purged, reach int64) error {
	aborted, err := l.txns.abortedBetween(with.Base, with.Until, iosched.Bulk)
	if err != nil {
		return err
	}

	l.change.Lock()
	defer l.change.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.store.st.Lock()
	same := l.store.truncations == truncations && l.store.segs.hasSealed(old) && reach <= l.compactor.floorLimit()
	l.store.st.Unlock()
	if !same {
		return errDropped
	}

	if err := l.compactor.storeReach(reach); err != nil {
		return err
	}

	// The summary comes first, so that no crash finds the segment without it.
	l.summarizer.summarizeCleaned(old, with, withoutMarkers(aborted, gone), purged)
	err = l.store.replace(old, with, 0, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.store.st.Lock()
		defer l.store.st.Unlock()
		l.swapSegments(old, with)
		l.compactor.cleaned.purges.purged(purged)
		l.txns.aborted = withoutMarkers(l.txns.aborted, gone)
	})
	if err == nil {
		l.tail.forgetBefore(with.Until)
		l.d.checkpoints.request(l) // until then, a start after a crash has to look at the summaries
	}
	return err
}

// Dirt returns how dirty the log is.
func (lc *LogCompactor) Dirt() (d Dirt) {
	lc.store.st.Lock()
	defer lc.store.st.Unlock()

	// Damage holds the cleaner up only until it is repaired, or no longer in the log.
	if _, damaged := errors.AsType[*Damage](lc.cleaned.err); damaged && len(lc.store.damage) == 0 {
		lc.cleaned.err = nil
	}

	d.From, d.Problem = max(lc.cleaned.to, lc.store.start), lc.cleaned.err
	for i, s := range lc.store.segs {
		if lc.store.segs.endOf(i, lc.store.end) <= d.From {
			d.Clean += s.size
		} else {
			d.Dirty += s.size
		}
	}
	if lc.cleaned.at > 0 {
		d.Cleaned = time.UnixMilli(lc.cleaned.at)
	}
	return d
}

// Dirt says how dirty a log is.
type Dirt struct {
	// Clean and Dirty are the bytes that a cleaner has seen, and that it has not. The active segment counts as dirty.
	Clean, Dirty int64
	// From is the first dirty offset.
	From int64
	// Cleaned is the time of the last cleaning, or zero.
	Cleaned time.Time
	// Problem is why the log cannot be cleaned, or nil.
	Problem error
}
