package commitlog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"runtime"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// cleanable says what can be cleaned in a log: sealed segments whose records are replicated, whose transactions have ended, and
// which are older than min.compaction.lag.ms.
type cleanable struct {
	segs  []*segment
	from  int64  // the records before this offset were cleaned before
	to    int64  // offset after the last segment
	clean int64  // bytes of the segments before from
	dirty int64  // bytes of the others
	delay int64  // ms since records have had to be cleaned because of max.compaction.lag.ms, or 0
	cuts  uint32 // see Log
}

// ratio returns which part of the bytes is dirty.
func (c *cleanable) ratio() float64 {
	if c.dirty == 0 {
		return 0
	}
	return float64(c.dirty) / float64(c.clean+c.dirty)
}

// cleanable returns what can be cleaned at now, in ms.
func (l *Log) cleanable(now int64) cleanable {
	o := l.opts.Load()
	l.st.Lock()
	defer l.st.Unlock()
	c := cleanable{from: l.cleaned, to: l.start, cuts: l.cuts}
	if c.from < l.start || c.from > l.end {
		c.from = l.start
	}
	stable := l.hw
	if first := l.firstUnstable(); first >= 0 {
		stable = min(stable, first)
	}
	for i, s := range l.segs {
		if i+1 == len(l.segs) || l.segs[i+1].base > stable {
			break
		}
		next := l.segs[i+1].base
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
		c.segs, c.to = l.segs[:i+1], next
	}
	return c
}

// due reports whether the log has to be cleaned now, by Kafka's rules.
func (c *cleanable) due(o *Options) bool {
	return c.dirty > 0 && (c.delay > 0 || c.ratio() > o.MinCleanableRatio)
}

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

// cleaning is one cleaning of a log.
type cleaning struct {
	cleanable
	compaction
	l     *Log
	o     *Options
	ctx   context.Context
	pace  func(ctx context.Context, bytes int64) error
	step  int // bytes to read and write at a time
	stats Cleaned
}

// clean removes records that have a successor with the same key from c.segs. It replaces them segment by segment, or several small
// ones by one. Appends and reads go on.
func (l *Log) clean(ctx context.Context, c cleanable, memory cleanerMemory, pace func(ctx context.Context, bytes int64) error) (Cleaned, error) {
	began := time.Now()
	w, err := l.newCleaning(ctx, c, memory, pace)
	if err == nil {
		err = w.indexKeys()
	}
	for i := 0; err == nil && i < len(w.segs) && w.segs[i].base < w.indexed; {
		n := w.group(i)
		err = w.rewrite(i, n)
		i = n
	}
	if err != nil {
		return Cleaned{}, err
	}
	l.st.Lock()
	if l.cuts == c.cuts {
		l.cleaned, l.cleanedAt, l.stale = w.indexed, w.now, true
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
	w := &cleaning{cleanable: c, l: l, o: o, ctx: ctx, pace: pace, step: memory.step, compaction: compaction{
		codecs: l.codecs(), limit: record.OutputLimit(o.MaxMessageBytes), now: l.Now().UnixMilli(), retention: o.DeleteRetentionMs,
		first: c.from, indexed: c.from, keys: newOffsetMap(memory.keys, memory.load, c.to-c.from),
		producers: l.lastBatches(), aborted: map[int64][]abortedTxn{}, open: map[int64]bool{}, end: c.segs[0].base,
	}}
	l.st.Lock()
	defer l.st.Unlock()
	for _, t := range l.aborted {
		w.aborted[t.producer] = append(w.aborted[t.producer], t)
	}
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

// next returns the offset after segment i.
func (c *cleanable) next(i int) int64 {
	if i+1 < len(c.segs) {
		return c.segs[i+1].base
	}
	return c.to
}

// indexKeys reads the dirty segments, until there is no room for more keys.
func (c *cleaning) indexKeys() error {
	for i, s := range c.segs {
		if c.next(i) <= c.from {
			continue
		}
		full := false
		err := c.each(s, c.from, c.next(i), func(b record.Batch, _ bool) (bool, error) {
			more, err := c.index(b)
			full = !more
			return more, err
		})
		if err != nil || full {
			return err
		}
		c.indexed = c.next(i) // an earlier cleaning may have removed the last batches
	}
	return nil
}

// each calls f for the batches of s that end after offset from, until it returns false. last is set for the last one in s. end is
// where the segment ends.
func (c *cleaning) each(s *segment, from, end int64, f func(b record.Batch, last bool) (more bool, err error)) error {
	l := c.l
	h, err := l.acquire(s)
	if err != nil {
		return err
	}
	defer h.release()
	l.st.Lock()
	pos, off := s.locate(from)
	size := s.size
	l.st.Unlock()
	w := l.walk(s, h, pos, off, size, c.step)
	defer w.close()
	for paced := pos; ; {
		b, err := w.batch()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = b.Check()
		}
		if err == nil && b.NextOffset() > end {
			err = outOfOrder(b, w.off)
		}
		if err != nil {
			d, err := l.damaged(s, w, err)
			if err == nil {
				err = d
			}
			return err
		}
		more := true
		if b.LastOffset() >= from {
			if more, err = f(b, w.pos+int64(b.Size()) == size); err != nil {
				return err
			}
		}
		w.next(b)
		if n := w.pos - paced; n >= int64(c.step) || !more || w.pos == size {
			paced = w.pos
			c.stats.Read += n
			if err := c.rest(n); err != nil {
				return err
			}
		}
		if !more {
			return nil
		}
	}
}

// rest lets others run after n bytes were read or written.
func (c *cleaning) rest(n int64) error {
	if c.l.deleted() {
		return errDropped
	}
	runtime.Gosched()
	return c.pace(c.ctx, n)
}

// group returns the end of the segments from i on that fit into one.
func (c *cleaning) group(i int) (n int) {
	size := c.segs[i].size
	for n = i + 1; n < len(c.segs) && c.segs[n].base < c.indexed && c.next(n)-c.segs[i].base <= math.MaxInt32; n++ {
		if size += c.segs[n].size; size > c.o.SegmentBytes {
			break
		}
	}
	return n
}

// errNoSpace ends a cleaning that could fill the disk.
var errNoSpace = fmt.Errorf("%w: cleaning needs room for a copy of a segment", disk.ErrFull)

// rewrite replaces the segments from i up to n by one that has the records that stay. A single segment that loses none is not
// touched.
func (c *cleaning) rewrite(i, n int) error {
	l, old, until := c.l, c.segs[i:n], c.next(n-1)
	last := n == len(c.segs) || c.segs[n].base >= c.indexed
	size := int64(0)
	for _, s := range old {
		size += s.size
	}
	if _, free, err := l.d.fs.Free(l.d.path); err == nil && free-size < l.d.opt.MinFree+2*l.d.opt.BallastBytes {
		return errNoSpace
	}
	id := segmentID{base: old[0].base, until: until}
	appended := int64(0)
	l.st.Lock()
	for _, s := range old {
		id.gen = max(id.gen, s.gen+1)
		appended = max(appended, s.appended)
	}
	l.st.Unlock()
	out := copyOf{c: c, with: newSegment(id)}
	defer out.discard()
	out.with.indexed, out.with.appended = true, appended
	if len(old) == 1 {
		out.original = old[0]
	} else if err := out.create(); err != nil {
		return err
	}
	c.gone, c.purged, c.pinned = c.gone[:0], 0, l.pinned()
	for k, s := range old {
		err := c.each(s, s.base, c.next(i+k), func(b record.Batch, end bool) (bool, error) {
			left, err := c.filter(b, last && end && k+1 == len(old))
			if err == nil {
				err = out.add(b, left)
			}
			return true, err
		})
		if err != nil {
			return err
		}
	}
	if out.original != nil { // all of it stays
		return nil
	}
	if err := out.finish(); err != nil {
		return err
	}
	err := l.replaceCleaned(old, out.with, c.cuts, c.gone, c.purged)
	if err != nil {
		_ = l.d.fs.Remove(out.name())
	}
	return err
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
	at := slices.Index(l.segs, old[0])
	same := l.cuts == cuts && at >= 0 && len(l.segs) > at+len(old) && slices.Equal(l.segs[at:at+len(old)], old)
	l.st.Unlock()
	if !same {
		return errDropped
	}
	err := l.replace(old, with, 0, 0, func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		l.st.Lock()
		defer l.st.Unlock()
		l.segs, l.hints, l.stale = l.swap(old, with), nil, true
		l.gen = max(l.gen, with.gen)
		l.purges.purged(purged)
		l.keepDamage()
		if len(gone) > 0 {
			l.aborted = slices.DeleteFunc(slices.Clone(l.aborted), func(t abortedTxn) bool {
				_, found := slices.BinarySearch(gone, t.marker)
				return found
			})
		}
	})
	if err == nil {
		l.forgetTail(with.until)
		l.d.checkpoint(l) // until then, a start after a crash reads the whole log
	}
	return err
}

// copyOf is a segment that is being written in the place of others.
type copyOf struct {
	c    *cleaning
	with *segment
	// original is the segment that is copied, for as long as all of it stays and nothing is written.
	original *segment
	f        disk.File
	buf      []byte
	pos      int64 // of buf in the file
	paced    int64 // bytes that were handed to the disk
}

func (o *copyOf) name() string { return o.c.l.path(o.with.logName() + ".tmp") }

func (o *copyOf) create() (err error) {
	fsys := o.c.l.d.fs
	if err := fsys.Remove(o.name()); err != nil && !errors.Is(err, fs.ErrNotExist) { // left by a cleaning that failed
		return err
	}
	o.f, err = fsys.Create(o.name())
	return err
}

// add adds what is left of b.
func (o *copyOf) add(b, left record.Batch) error {
	if o.original != nil && (len(left) != len(b) || &left[0] != &b[0]) {
		if err := o.begin(); err != nil {
			return err
		}
	}
	if left == nil {
		return nil
	}
	s := o.with
	if s.size+int64(len(left)) > maxSegmentBytes {
		return fmt.Errorf("the cleaned segment would have more than %d bytes; lower segment.bytes", maxSegmentBytes)
	}
	s.note(s.size, left.BaseOffset(), left.MaxTimestamp(), minIndexInterval)
	s.size += int64(len(left))
	if o.original != nil {
		return nil
	}
	if o.buf = append(o.buf, left...); len(o.buf) < o.c.step {
		return nil
	}
	return o.write()
}

// begin writes what precedes the first change.
func (o *copyOf) begin() error {
	from := o.original
	o.original = nil
	if err := o.create(); err != nil {
		return err
	}
	h, err := o.c.l.acquire(from)
	if err != nil {
		return err
	}
	defer h.release()
	for o.pos < o.with.size {
		n := min(int64(o.c.step), o.with.size-o.pos)
		o.buf = slices.Grow(o.buf[:0], int(n))[:n]
		if o.buf, err = pread(h.f, o.pos, o.buf); err != nil {
			return err
		}
		if err := o.write(); err != nil {
			return err
		}
	}
	return nil
}

func (o *copyOf) write() error {
	n, err := o.f.WriteAt(o.buf, o.pos)
	o.pos += int64(n)
	o.buf = o.buf[:0]
	o.c.stats.Written += int64(n)
	if err == nil && o.pos-o.paced >= writebackStep {
		err = o.c.l.d.writeBack(o.f, o.paced, o.pos)
		o.paced = o.pos
	}
	if err != nil {
		return err
	}
	return o.c.rest(int64(n))
}

// finish makes the file durable.
func (o *copyOf) finish() error {
	err := o.write()
	if err == nil && !o.c.l.d.hooks.noCleanSync {
		err = o.f.Sync()
	}
	if cerr := o.f.Close(); err == nil {
		err = cerr
	}
	o.f = nil
	if err != nil {
		_ = o.c.l.d.fs.Remove(o.name())
		return err
	}
	o.with.synced, o.with.alloc, o.with.dirSynced = o.with.size, o.with.size, true
	return nil
}

// discard removes a file that was not finished.
func (o *copyOf) discard() {
	if o.f != nil {
		_ = o.f.Close()
		_ = o.c.l.d.fs.Remove(o.name())
	}
}
