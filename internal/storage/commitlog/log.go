package commitlog

import (
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/wal"
)

// Log is one partition's log. It is safe for concurrent use. Reads never wait for
// appends. DESIGN.md has the locks and their order.
type Log struct {
	d       *Dir
	id      ID
	onFlush func(int64)
	opts    atomic.Pointer[Options]
	held    atomic.Pointer[Damage] // why appends are refused, or nil

	// change allows one change of the segment list at a time. It is taken first and held
	// across fsyncs. Appends and reads do not need it.
	change sync.Mutex

	mu        sync.Mutex
	prod      producers
	appended  int64 // bytes since the log was opened, to tell busy logs from idle ones
	sinceUnit int64 // bytes since the journal's last unit of this log
	// sinceRecent is the same for klamm.recent.
	sinceRecent int64
	unread      []unread // for Dir.readUnread
	// unreplayed are its entries in the last process's write-ahead log, until it is recovered.
	unreplayed []sharedEntry

	dirtyRanges atomic.Int32 // in the queue of the directory's writeback

	inWAL wal.Place // guarded by the directory's write-ahead log

	// fmu allows one fsync of this log at a time: of two, the kernel tells only one that a
	// page was lost.
	fmu disk.Turn

	st        sync.Mutex
	start     int64
	flushed   int64
	direct    int64 // everything below needs an fsync of the segments; see sharing
	end       int64
	hw        int64
	firstOpen int64
	ended     []endedTxn
	aborted   []abortedTxn // whose markers are in the log, in their order
	cleaned   int64        // a cleaner has seen all records before this offset
	cleanedAt int64        // in ms, or 0 for never
	unclean   error        // why a cleaner has given up, or nil
	purges    purges
	eps       epochs
	segs      []*segment // replaced, never changed; the last one is appended to
	tail      *tail
	hints     *hints
	damage    []*Damage // by offset; replaced, never changed
	err       error
	onRoll    func()
	gen       uint32 // of new segments; each truncation increases it
	cuts      uint32 // counts truncations since the log was opened
	records   int64  // appended and not flushed
	since     int64  // when the oldest of these was appended, by the directory's clock
	queued    bool   // waiting for a flusher
	made      bool   // the directory exists
	durable   bool   // the directory's name is durable
	stale     bool   // the journal is behind
	pending   bool   // a checkpoint was requested
	sealed    bool   // the directory is stopping; appends are refused
	gone      bool
}

// Bounds are the offsets that limit a log at one moment.
type Bounds struct {
	// Start is the first offset that can be read.
	Start int64
	// HighWatermark is the last value given to SetHighWatermark.
	HighWatermark int64
	// Flushed is the offset after the last record that is known to be durable.
	Flushed int64
	// End is the offset of the next record.
	End int64
	// FirstUnstable is the first offset of a transaction that has not ended below the high
	// watermark, or -1. The last stable offset is the smaller of this and the high watermark.
	FirstUnstable int64
}

// Bounds returns the log's offsets at one moment.
func (l *Log) Bounds() Bounds {
	l.st.Lock()
	defer l.st.Unlock()
	return Bounds{l.start, l.hw, l.flushed, l.end, l.firstUnstable()}
}

func (l *Log) firstUnstable() int64 {
	least := l.firstOpen
	for _, t := range l.ended {
		if least < 0 || t.start < least {
			least = t.start
		}
	}
	return least
}

// ID returns the id that the log was opened with.
func (l *Log) ID() ID { return l.id }

// Options returns the current options, with defaults filled in.
func (l *Log) Options() Options { return *l.opts.Load() }

// SetOptions changes the log's options. They apply immediately.
func (l *Log) SetOptions(o Options) {
	l.opts.Store(l.d.intern(o))
	if o.FlushBeforeAck {
		l.RequestFlush()
	}
}

// HighWatermark returns the last value given to SetHighWatermark, or the one in the
// journal.
func (l *Log) HighWatermark() int64 {
	l.st.Lock()
	defer l.st.Unlock()
	return l.hw
}

// SetHighWatermark sets the high watermark, which limits retention and truncation. It never
// moves back, and never past the end.
func (l *Log) SetHighWatermark(hw int64) {
	l.st.Lock()
	defer l.st.Unlock()
	l.raise(hw)
}

func (l *Log) raise(hw int64) {
	if hw = min(hw, l.end); hw <= l.hw {
		return
	}
	l.hw = hw
	l.stale = true
	for len(l.ended) > 0 && l.ended[0].marker < hw {
		l.ended = l.ended[1:]
		if len(l.ended) == 0 {
			l.ended = nil
		}
	}
}

// EpochAt returns the leader epoch of the record at offset, or -1.
func (l *Log) EpochAt(offset int64) int32 {
	l.st.Lock()
	defer l.st.Unlock()
	return l.eps.at(offset)
}

// LastEpoch returns the latest leader epoch in the log, or -1.
func (l *Log) LastEpoch() int32 {
	l.st.Lock()
	defer l.st.Unlock()
	return l.eps.last()
}

// EndOffsetFor returns the greatest epoch in the log that is at most epoch, and the offset
// after its last record; -1, -1 if the log knows nothing about it (KIP-101, KIP-279,
// KIP-595).
func (l *Log) EndOffsetFor(epoch int32) (foundEpoch int32, end int64) {
	l.st.Lock()
	defer l.st.Unlock()
	return l.eps.endOf(epoch, l.end)
}

// StartEpoch records that epoch starts at the log's end. A new leader calls it before its
// first append (KAFKA-7415). A known epoch changes nothing.
func (l *Log) StartEpoch(epoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.st.Lock()
	l.eps = l.eps.note(epoch, l.end)
	l.stale = true
	l.st.Unlock()
	return nil
}

// Producers returns the state of all known producers, sorted by id.
func (l *Log) Producers() []ProducerState {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.prod.list()
}

// Now returns the time by the clock of the log directory's machine.
func (l *Log) Now() time.Time { return l.d.opt.Now() }

// ExpireProducers forgets producers that were silent for longer than
// Options.ProducerExpirationMs and have no open transaction.
func (l *Log) ExpireProducers(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.prod.m) > 0 {
		l.prod.expire(now.UnixMilli(), l.opts.Load().ProducerExpirationMs)
	}
}

// Size returns the size of the log's segments in bytes.
func (l *Log) Size() int64 {
	l.st.Lock()
	defer l.st.Unlock()
	return l.size()
}

func (l *Log) size() int64 {
	n := int64(0)
	for _, s := range l.segs {
		n += s.size
	}
	return n
}

// SegmentInfo describes one segment.
type SegmentInfo struct {
	// Base is the offset where the segment begins, and End the one after its last record.
	Base, End int64
	// Size is the size in bytes.
	Size int64
	// MaxTimestamp is the greatest timestamp of its batches in ms, or -1.
	MaxTimestamp int64
	// Path is the path of the file.
	Path string
}

// Segments returns the log's segments, oldest first.
func (l *Log) Segments() []SegmentInfo {
	l.st.Lock()
	defer l.st.Unlock()
	out := make([]SegmentInfo, len(l.segs))
	for i, s := range l.segs {
		out[i] = SegmentInfo{s.base, l.endOf(l.segs, i), s.size, s.greatest.time, l.path(s.logName())}
	}
	return out
}

// endOf returns the offset after segment i.
func (l *Log) endOf(segs []*segment, i int) int64 {
	if i+1 < len(segs) {
		return segs[i+1].base
	}
	return l.end
}

// OnRoll sets a function that is called after a new segment was started, without locks and
// in the goroutine that appended.
func (l *Log) OnRoll(f func()) {
	l.st.Lock()
	defer l.st.Unlock()
	l.onRoll = f
}

// Failed returns the reason why the log is offline, a KAFKA_STORAGE_ERROR, or nil.
func (l *Log) Failed() error {
	if err := l.d.Err(); err != nil {
		return storageError(err)
	}
	l.st.Lock()
	defer l.st.Unlock()
	if l.err != nil {
		return storageError(l.err)
	}
	if l.gone {
		return code.Errorf(code.KafkaStorageError, "log %s is closed", l.name())
	}
	return nil
}

// deleted reports whether the log was closed or deleted.
func (l *Log) deleted() bool {
	l.st.Lock()
	defer l.st.Unlock()
	return l.gone
}

// fail takes the log offline.
func (l *Log) fail(err error) error {
	l.st.Lock()
	first := l.err == nil
	if first {
		l.err = err
	}
	l.st.Unlock()
	if first {
		l.logger().Error("partition is offline", "event", "log_offline", "err", err)
		select {
		case l.d.logFailed <- struct{}{}:
		default:
		}
	}
	return storageError(err)
}

func storageError(err error) error {
	if code.Of(err) == code.KafkaStorageError {
		return err
	}
	return fmt.Errorf("%w: %w", code.KafkaStorageError, err)
}

func (l *Log) logger() *slog.Logger {
	return l.d.opt.Logger.With("topic", l.id.Topic, "partition", l.id.Partition)
}

func (id ID) dir() string { return id.Topic + "-" + strconv.Itoa(int(id.Partition)) }

func (l *Log) name() string { return l.id.dir() }

func (l *Log) path(name string) string { return path.Join(l.d.path, l.id.dir(), name) }

// ensure returns the segment to append to, and creates it and the partition's directory if
// there is none. mu is held.
func (l *Log) ensure() (*segment, error) {
	l.st.Lock()
	segs, end := l.segs, l.end
	l.st.Unlock()
	if len(segs) > 0 {
		s := segs[len(segs)-1]
		return s, l.open(s)
	}
	if err := l.makeDir(); err != nil {
		return nil, err
	}
	return l.begin(end)
}

// makeDir creates the partition's directory, with the file that marks the log's start. mu is
// held.
func (l *Log) makeDir() error {
	if l.made {
		return nil
	}
	if err := l.d.fs.MkdirAll(l.path("")); err != nil {
		return err
	}
	if err := l.putMark(l.start, 0); err != nil {
		return err
	}
	l.st.Lock()
	l.made = true
	l.st.Unlock()
	return nil
}

// begin starts a new last segment at base. mu is held.
func (l *Log) begin(base int64) (*segment, error) {
	s, err := l.create(segmentID{base: base, gen: l.gen}, "")
	if err != nil {
		return nil, err
	}
	l.st.Lock()
	l.segs = append(l.segs[:len(l.segs):len(l.segs)], s)
	l.stale = true // also if nothing can be written to the file; otherwise the next start would create it again
	l.st.Unlock()
	return s, nil
}

// create creates the file of a segment, under its name with ext added.
func (l *Log) create(id segmentID, ext string) (*segment, error) {
	f, err := l.d.fs.Create(l.path(id.logName() + ext))
	if err != nil {
		return nil, err
	}
	s := newSegment(id)
	s.indexed, s.h = true, newHandle(f)
	o := l.opts.Load()
	if o.SegmentJitterMs > 0 {
		s.jitter = rand.Int64N(o.SegmentJitterMs + 1)
	}
	if o.Preallocate || o.Reserved {
		// If there is no space, the write will report it.
		n := o.SegmentBytes
		if !o.Preallocate {
			n = min(n, l.d.opt.ReserveBytes)
		}
		if n > 0 && f.Allocate(0, n, false) == nil {
			s.alloc = n
		}
	}
	return s, nil
}

// open opens the segment's file, unless it is open.
func (l *Log) open(s *segment) error {
	h, err := l.acquire(s)
	if err == nil {
		h.release()
	}
	return err
}

// acquire returns the segment's open file. The caller releases it.
func (l *Log) acquire(s *segment) (*handle, error) {
	l.st.Lock()
	if h := s.h; h != nil {
		h.refs.Add(1)
		l.st.Unlock()
		return h, nil
	}
	l.st.Unlock()
	f, err := l.d.fs.Open(l.path(s.logName()))
	if err != nil {
		return nil, l.unopened(s, 0, err)
	}
	size, err := f.Size()
	if err != nil {
		f.Close()
		return nil, l.unopened(s, 0, err)
	}
	h := newHandle(f)
	l.st.Lock()
	if s.h != nil { // somebody else was faster
		other := s.h
		other.refs.Add(1)
		l.st.Unlock()
		h.release()
		return other, nil
	}
	if size < s.size {
		want := s.size
		l.st.Unlock()
		h.release()
		return nil, l.unopened(s, size, fmt.Errorf("it has %d bytes, and at least %d were written", size, want))
	}
	h.refs.Add(1)
	s.h = h
	s.alloc = max(s.alloc, size)
	sealed := len(l.segs) > 0 && l.segs[len(l.segs)-1] != s
	l.st.Unlock()
	if sealed {
		l.d.opened(l, s)
	}
	return h, nil
}

// unopened handles a segment whose file cannot be opened, or has only size bytes left. In a
// sealed segment this is damage, and the rest of the log can still be used.
func (l *Log) unopened(s *segment, size int64, err error) error {
	l.st.Lock()
	i := slices.Index(l.segs, s)
	dropped, sealed := i < 0 && !l.gone, i >= 0 && i+1 < len(l.segs)
	var d *Damage
	if sealed {
		d = &Damage{From: s.base, To: l.segs[i+1].base, Path: l.path(s.logName()), Position: size, reason: err, seg: s}
	}
	l.st.Unlock()
	switch {
	case dropped:
		return errDropped
	case errors.Is(err, disk.ErrNoDescriptor):
		return storageError(err)
	case !sealed:
		return l.lost(l.path(s.logName()), retryable{err})
	}
	if err := l.d.reachable(); err != nil {
		return err
	}
	l.report(d)
	return d
}

// lost takes the log offline because one of its files or its directory is missing, or the
// whole log directory if that is the reason. Other logs continue.
func (l *Log) lost(name string, err error) error {
	if err := l.d.reachable(); err != nil {
		return err
	}
	return l.fail(fmt.Errorf("%s cannot be used: %w; restore it from a copy and restart the broker, or restart without a copy to read what is left of the partition", name, err))
}

// codecs decompress batches for lookups by time.
func (l *Log) codecs() *record.Codecs { return l.d.codecs }
