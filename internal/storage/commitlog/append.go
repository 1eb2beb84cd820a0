package commitlog

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
)

// Entry is what one request appends to a log, and the result.
type Entry struct {
	// Records holds one or more batches of magic 2 whose bytes have been checked. Append
	// writes the base offset and the leader epoch into them.
	Records []byte
	// Guard is what LogProducers.Transaction returned before the coordinator confirmed that the producer's transaction has the
	// partition. Only the first records of a transaction need it. With 0, they need no coordinator.
	// A marker can have the one from LogProducers.OpenTransactions: then it only counts if the producer has written nothing since.
	Guard Guard
	// Client marks records of a producer, whose sequence numbers and size are checked.
	Client bool
	// FromZero says that a producer which the log does not know has to begin with sequence number 0. Otherwise it may begin
	// with any, as its records may have been deleted.
	FromZero bool
	// Marker marks the control batch that ends a transaction, whose epochs are checked. NewEpoch says that it brings the
	// producer another epoch (KIP-890), so that it counts only once.
	Marker, NewEpoch bool

	// Duplicate reports that the log already had the records, and nothing was written.
	Duplicate bool
	// BaseOffset and LastOffset are the offsets of the first and the last record. A
	// duplicate gets those of the original.
	BaseOffset, LastOffset int64
	// AppendTime is the timestamp in ms that the broker gave the records, or -1.
	AppendTime int64
	// Err is why this entry was refused. It does not affect the others.
	Err error
}

// Sizes for appending.
const (
	// allocStep is how much fallocate reserves ahead of the end of a busy log.
	allocStep = 8 << 20
	// copyPieces is the size up to which many pieces are copied into one buffer. Larger ones
	// are written as a vector.
	copyPieces = 64 << 10
)

// maxEndOffset is the highest end offset of a log. It leaves room to add the offsets of a segment to any offset.
const maxEndOffset = math.MaxInt64 - 1<<32

// scratch is memory for one append. A Dir reuses it.
type scratch struct {
	pieces [][]byte
	buf    []byte
	head   []byte
	undo   []producer.Undo
	run    []*Entry
}

// Append assigns the next offsets and the leader's epoch to the entries' records, and writes
// them with one call. An entry that is refused has its own Err. The returned error is a
// storage error or a full disk (KAFKA_STORAGE_ERROR), and every entry that was not written
// has it too. When Append returns, the records are in the page cache. They are durable when
// Bounds.Flushed has passed them, which Append has requested for a durable log.
//
// Append allocates nothing, and keeps neither the entries nor their bytes.
func (l *Log) Append(entries []*Entry, epoch int32, now time.Time) error {
	l.d.beginAppend()
	o := l.opts.Load()
	if err := l.refuses(o); err != nil {
		for _, e := range entries {
			e.Err = err
		}
		return err
	}
	sc := l.d.scratch.Get().(*scratch)
	l.mu.Lock()
	a := appending{l: l, o: o, sc: sc, epoch: epoch, now: now.UnixMilli(), clock: l.d.clock(now)}
	err := a.all(entries)
	a.evict()
	l.mu.Unlock()
	sc.reset()
	l.d.scratch.Put(sc)
	if err != nil {
		for _, e := range entries {
			if e.LastOffset < 0 && e.Err == nil {
				e.Err = err
			}
		}
	}
	if ferr := a.finish(); err == nil {
		err = ferr
	}
	return err
}

func (sc *scratch) reset() {
	clear(sc.pieces)
	clear(sc.undo)
	clear(sc.run)
	sc.pieces, sc.undo, sc.run = sc.pieces[:0], sc.undo[:0], sc.run[:0]
}

// refuses returns the reason why the log accepts no appends now: it failed, it is damaged,
// or the disk is full.
func (l *Log) refuses(o *Options) error {
	if err := l.Failed(); err != nil {
		return err
	}
	if l.d.space.Full() && !o.Reserved {
		return errFull
	}
	return l.store.refusal(o)
}

// errFull is shared, so that refusing appends costs nothing.
var errFull = code.Errorf(code.KafkaStorageError, "the disk of the log directory is full; delete data, "+
	"shorten retention or add space, and appends are accepted again")

// appending is one running call of Append. The log's mu is held.
type appending struct {
	l      *Log
	o      *Options
	sc     *scratch
	epoch  int32
	now    int64 // ms
	clock  int64 // now, by the directory's clock
	next   int64 // offset of the next record
	bytes  int   // to be written with the next write
	from   int64 // first offset of these
	wrote  int64 // bytes written so far
	rolled bool
	flush  bool // Options.FlushMessages is reached
	due    bool // the journal is too far behind
	recent bool // klamm.recent is

	unsaved *segment // whose index file is too far behind
}

func (a *appending) all(entries []*Entry) error {
	for _, e := range entries {
		e.Err, e.Duplicate, e.BaseOffset, e.LastOffset, e.AppendTime = nil, false, -1, -1, -1
	}
	if err := a.l.writer.checkOpen(); err != nil {
		return err
	}
	if err := a.l.producers.loadAll(len(entries), func(i int) []byte { return entries[i].Records }, a.now); err != nil {
		return err
	}

	a.next = a.l.store.end // changes only under mu
	a.from = a.next
	for _, e := range entries {
		mark, next := len(a.sc.undo), a.next
		first, ok := a.prepare(e)
		if !ok {
			a.l.producers.table.Revert(a.sc.undo[mark:])
			a.sc.undo, a.next = a.sc.undo[:mark], next
			continue
		}
		if a.must(e, first) {
			// The entry starts a new segment. What comes before it is written first, so the entry
			// is taken out of the producers' state and prepared again.
			a.l.producers.table.Revert(a.sc.undo[mark:])
			a.sc.undo, a.next = a.sc.undo[:mark], next
			err := a.write()
			if err == nil {
				err = a.roll(next)
			}
			if err != nil {
				a.l.producers.table.Revert(a.sc.undo)
				return err
			}
			a.prepare(e)
		}
		a.sc.pieces = append(a.sc.pieces, e.Records)
		a.sc.run = append(a.sc.run, e)
		a.bytes += len(e.Records)
	}
	if err := a.write(); err != nil {
		a.l.producers.table.Revert(a.sc.undo)
		return err
	}
	return nil
}

// prepare writes offsets into the entry's batches and adds them to the producers' state. It
// returns the first batch, and false if the entry must not be written.
func (a *appending) prepare(e *Entry) (first record.Batch, ok bool) {
	base := a.next
	for rest := e.Records; ; {
		var b record.Batch
		var err error
		b, rest, err = record.Next(rest)
		if err != nil {
			e.Err = err
			if errors.Is(err, record.ErrShort) {
				e.Err = code.Errorf(code.CorruptMessage, "the %d bytes for %s do not end with a complete batch", len(e.Records), a.l.name())
			}
			return nil, false
		}
		if b.LastOffsetDelta() < 0 {
			e.Err = code.Errorf(code.CorruptMessage, "a batch for %s has the last offset delta %d", a.l.name(), b.LastOffsetDelta())
			return nil, false
		}
		if a.next >= maxEndOffset-int64(b.LastOffsetDelta()) {
			e.Err = code.Errorf(code.InvalidRecord, "%s has used up its offsets at %d; write to a new topic", a.l.name(), a.next)
			return nil, false
		}
		if e.Client {
			if a.o.MaxMessageBytes > 0 && len(b) > a.o.MaxMessageBytes {
				e.Err = code.Errorf(code.MessageTooLarge, "a batch of %d bytes for %s is larger than max.message.bytes=%d",
					len(b), a.l.name(), a.o.MaxMessageBytes)
				return nil, false
			}
			if b.ProducerID() >= 0 {
				dup, err := a.l.producers.table.Check(b, e.Guard, e.FromZero)
				if err != nil {
					e.Err = err
					return nil, false
				}
				if dup != nil {
					e.Duplicate, e.BaseOffset, e.LastOffset = true, dup.Offset-int64(dup.Delta), dup.Offset
					return nil, false
				}
			}
		}
		if e.Marker {
			at, err := a.l.producers.table.CheckMarker(b, e.Guard, e.NewEpoch)
			if err != nil {
				e.Err = err
				return nil, false
			}
			if at >= 0 {
				e.Duplicate, e.BaseOffset, e.LastOffset = true, at, at
				return nil, false
			}
		}
		b.SetBaseOffset(a.next)
		b.SetLeaderEpoch(a.epoch)
		if b.ProducerID() >= 0 {
			a.l.producers.table.Apply(b, a.now, &a.sc.undo)
		}
		if first == nil {
			first = b
		}
		a.next += int64(b.LastOffsetDelta()) + 1
		if len(rest) == 0 {
			break
		}
	}
	if int64(len(e.Records)) > a.o.SegmentBytes {
		e.Err = code.Errorf(code.RecordListTooLarge, "%d bytes for %s are more than segment.bytes=%d",
			len(e.Records), a.l.name(), a.o.SegmentBytes)
		return nil, false
	}
	e.BaseOffset = base
	if first.TimestampType() == record.LogAppendTime {
		e.AppendTime = first.MaxTimestamp()
	}
	return first, true
}

// must reports whether the entry, whose first batch is first, has to start a new segment.
func (a *appending) must(e *Entry, first record.Batch) bool {
	if len(a.l.store.segs) == 0 && a.bytes == 0 {
		return false
	}
	return a.l.writer.mustRoll(a.o, int64(a.bytes), int64(len(e.Records)), a.next-1, first.MaxTimestamp(), a.now)
}

// write appends the prepared entries to the last segment and publishes them.
func (a *appending) write() error {
	if len(a.sc.pieces) == 0 {
		return nil
	}
	l := a.l
	s, err := l.writer.ensure()
	if err == nil {
		err = l.writer.put(s, a.sc.pieces, a.bytes, a.o, &a.sc.buf)
	}
	if err != nil {
		for _, e := range a.sc.run {
			e.BaseOffset, e.LastOffset = -1, -1
		}
		return l.wrote(err)
	}
	l.tail.append(a.sc.pieces, a.bytes, a.from, a.next)
	pos := s.size
	l.store.st.Lock()
	shared := l.flusher.sharing(s, a.bytes, a.o)
	if shared {
		s.walRound = stillShared
	}
	point := l.flusher.flushed
	a.flush = l.flusher.noteAppend(a.from, a.next, a.bytes, a.clock, shared) >= a.o.FlushMessages
	l.store.eps = l.store.eps.Note(a.epoch, a.from)
	l.store.publish(s, a.sc.pieces, a.now, a.next)
	l.txns.update(&l.producers.table)
	if s.indexFile.Known && s.size-int64(s.indexFile.Last) >= unsavedAtAppend*minIndexInterval {
		a.unsaved = s
	}
	// The next append must not touch pages that are being written.
	l.writer.queueDirty(s, s.size-s.size%writebackStep, dirtyLimit(a.o))
	l.store.st.Unlock()
	if shared {
		a.sc.head = walbinding.AppendHead(a.sc.head[:0], l.id, s.SegmentID, pos, point, a.next)
		l.flusher.share(a.sc.head, a.sc.pieces, a.bytes, a.next)
	}
	for i, e := range a.sc.run {
		end := a.next
		if i+1 < len(a.sc.run) {
			end = a.sc.run[i+1].BaseOffset
		}
		e.LastOffset = end - 1
	}
	a.wrote += int64(a.bytes)
	l.writer.appended += int64(a.bytes)
	due, recent := l.journal.noteAppend(int64(a.bytes), a.o)
	a.due, a.recent = a.due || due, a.recent || recent
	a.sc.undo = a.sc.undo[:0]
	a.sc.pieces, a.sc.run = a.sc.pieces[:0], a.sc.run[:0]
	a.from, a.bytes = a.next, 0
	return nil
}

// roll starts a new segment at base.
func (a *appending) roll(base int64) error {
	a.rolled = true
	return a.l.summarizer.roll(base)
}

// evict keeps the producers in the heap within their limit. It comes last, because an undo points into the heap.
func (a *appending) evict() {
	l := a.l
	if a.wrote > 0 && l.producers.table.EvictExcess(l.dir().idleFiles()) {
		l.producers.changed()
	}
	l.producers.count()
}

// finish does what follows an append and needs no locks.
func (a *appending) finish() error {
	l := a.l
	if a.wrote == 0 {
		return nil
	}
	l.d.metrics.appends.Inc()
	l.d.metrics.bytes.Add(float64(a.wrote))
	l.d.load.appended.Add(a.wrote)
	var err error
	if a.o.FlushBeforeAck {
		if !a.o.FlushByCaller {
			l.RequestFlush()
		}
	} else if a.flush {
		err = l.Sync()
	}
	// A sealed segment is synced in the background, as in Kafka. So a crash never leaves much more than one to read.
	if a.due || a.rolled {
		l.d.checkpoints.request(l)
	}
	if a.recent {
		l.journal.noteRecent(1)
	}
	if a.unsaved != nil {
		l.store.saveIndex(a.unsaved)
	}
	if a.rolled {
		l.store.st.Lock()
		f := l.onRoll
		l.store.st.Unlock()
		if f != nil {
			f()
		}
	}
	return err
}

// AppendAsFollower appends batches with the offsets and epochs that the leader gave them.
// Offsets must increase, and epochs must not decrease. A log cleaner on the leader may have
// left gaps between batches. The caller has checked the bytes.
func (l *Log) AppendAsFollower(batches []byte) error { return l.AppendCopied(batches, AnyGap) }

// AppendCopied is AppendAsFollower for batches in which only the gaps before offset compacted count as purges; see CompactedTo.
func (l *Log) AppendCopied(batches []byte, compacted int64) error {
	if len(batches) == 0 {
		return nil
	}
	l.d.beginAppend()
	o := l.opts.Load()
	if err := l.refuses(o); err != nil {
		return err
	}
	now := l.Now()
	sc := l.d.scratch.Get().(*scratch)
	l.mu.Lock()
	a := appending{l: l, o: o, sc: sc, now: now.UnixMilli(), clock: l.d.clock(now)}
	err := a.follow(batches, compacted)
	a.evict()
	l.mu.Unlock()
	sc.reset()
	l.d.scratch.Put(sc)
	if ferr := a.finish(); err == nil {
		err = ferr
	}
	return err
}

func (a *appending) follow(batches []byte, compacted int64) error {
	l := a.l
	if err := l.writer.checkOpen(); err != nil {
		return err
	}
	if err := l.producers.loadAll(1, func(int) []byte { return batches }, a.now); err != nil {
		return err
	}

	next, epoch := l.store.end, l.store.eps.Last()
	var gaps purges
	for rest := batches; len(rest) > 0; {
		b, r, err := record.Next(rest)
		if err != nil {
			return fmt.Errorf("replicate to %s: %w", l.name(), err)
		}
		switch {
		case b.BaseOffset() < next:
			return code.Errorf(code.CorruptMessage, "the batch at offset %d overlaps %s, which ends at %d", b.BaseOffset(), l.name(), next)
		case tooFar(b, next):
			return code.Errorf(code.CorruptMessage, "the batch at offset %d is too far from the end of %s at %d",
				b.BaseOffset(), l.name(), next)
		case b.LastOffsetDelta() < 0:
			return code.Errorf(code.CorruptMessage, "the batch at offset %d has the last offset delta %d",
				b.BaseOffset(), b.LastOffsetDelta())
		case b.LeaderEpoch() < epoch:
			return code.Errorf(code.CorruptMessage, "the batch at offset %d of %s has leader epoch %d, after epoch %d",
				b.BaseOffset(), l.name(), b.LeaderEpoch(), epoch)
		}
		if next < compacted {
			gaps.observe(b, next, a.o.Compact)
		}
		next, epoch, rest = b.NextOffset(), b.LeaderEpoch(), r
	}

	// The leader may not know of an erasure yet. This comes after the search for gaps, because an erasure purges nothing.
	if set := l.store.erased.Load(); set != nil && set.Overlaps(l.store.end, next-1) {
		var err error
		if batches, err = l.allWithoutErased(set, batches); err != nil {
			return err
		}
	}

	if gaps.end > 0 {
		l.store.st.Lock()
		l.compactor.cleaned.purges.end = max(l.compactor.cleaned.purges.end, min(gaps.end, compacted))
		l.store.st.Unlock()
	}
	for rest := batches; len(rest) > 0; {
		b, r, _ := record.Next(rest)
		if l.writer.mustRoll(a.o, 0, int64(len(b)), b.LastOffset(), b.MaxTimestamp(), a.now) {
			// The new segment begins where the last one ends, even if a gap follows.
			if err := a.roll(l.store.end); err != nil {
				return err
			}
		}
		// One write takes as many batches as fit into the segment.
		n := len(b)
		epoch := b.LeaderEpoch()
		end := b.NextOffset()
		for len(r) > 0 {
			c, r2, _ := record.Next(r)
			if c.LeaderEpoch() != epoch || l.writer.mustRoll(a.o, int64(n), int64(len(c)), c.LastOffset(), c.MaxTimestamp(), a.now) {
				break
			}
			n, r, end = n+len(c), r2, c.NextOffset()
		}
		for p := rest[:n]; len(p) > 0; {
			c, p2, _ := record.Next(p)
			if c.ProducerID() >= 0 {
				l.producers.table.Apply(c, a.now, &a.sc.undo)
			}
			p = p2
		}
		a.sc.pieces = append(a.sc.pieces, rest[:n])
		a.bytes, a.from, a.next, a.epoch = n, b.BaseOffset(), end, epoch
		if err := a.write(); err != nil {
			l.producers.table.Revert(a.sc.undo)
			return err
		}
		rest = r
	}
	return nil
}
