package commitlog

import (
	"errors"
	"fmt"
	"log/slog"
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

	mu        sync.Mutex // orders appends, and guards what follows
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

	st sync.Mutex // guards what follows
	logState
	tail    *tail
	hints   *hints
	err     error
	onRoll  func()
	cuts    uint32 // counts truncations since the log was opened
	records int64  // appended and not flushed
	since   int64  // when the oldest of these was appended, by the directory's clock
	queued  bool   // waiting for a flusher
	pending bool   // a checkpoint was requested
	sealed  bool   // the directory is stopping; appends are refused
	gone    bool
	hwKept  bool // the high watermark belongs in watermarksFile
	hwMoved bool // and has moved since it was written there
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
	return l.bounds()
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
	return l.segs.size()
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
		out[i] = SegmentInfo{s.base, l.segs.endOf(i, l.end), s.size, s.greatest.time, l.path(s.logName())}
	}
	return out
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

func (l *Log) logger() *slog.Logger { return l.dir().logger() }

func (id ID) dir() string { return id.Topic + "-" + strconv.Itoa(int(id.Partition)) }

func (l *Log) name() string { return l.id.dir() }

func (l *Log) dir() partitionDir { return partitionDir{l.d, &l.id} }

func (l *Log) path(name string) string { return l.dir().path(name) }

// ensure returns the segment to append to, and creates it and the partition's directory if
// there is none. mu is held.
func (l *Log) ensure() (*segment, error) {
	l.st.Lock()
	segs, end := l.segs, l.end
	l.st.Unlock()
	if s := segs.last(); s != nil {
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
	if err := l.dir().putMark(l.start, 0); err != nil {
		return err
	}
	l.st.Lock()
	l.made = true
	l.st.Unlock()
	return nil
}

// begin starts a new last segment at base. mu is held.
func (l *Log) begin(base int64) (*segment, error) {
	s, err := l.dir().create(segmentID{base: base, gen: l.gen}, "", l.opts.Load())
	if err != nil {
		return nil, err
	}
	l.st.Lock()
	l.segs = l.segs.add(s)
	l.stale = true // also if nothing can be written to the file; otherwise the next start would create it again
	l.st.Unlock()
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
	sealed := len(l.segs) > 0 && l.segs.last() != s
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

// adopt takes the log's state from a unit of the journal, without opening a file.
func (l *Log) adopt(u *unit) {
	before := len(l.damage)
	l.restore(u, &l.prod, l.dir())
	l.damageChanged(before)
}

// recover reads the log above the recovery point of u, or all of it if u is nil. It also reads
// all of it if the journal is out of date, or if files are missing. If the process was killed, recent
// is what it has noted last, or nil. Then only what follows is read.
func (l *Log) recover(u, recent *unit) error {
	r := recovery{
		dir: l.dir(), opts: l.opts.Load(), lost: l.lost,
		state: l.logState, prod: l.prod, unreplayed: l.unreplayed, unread: l.unread, unsynced: l.sinceUnit,
	}
	err := r.run(u, recent)
	// Also after an error, so that close finds the files that were opened.
	l.prod, l.unreplayed, l.unread, l.sinceUnit = r.prod, r.unreplayed, r.unread, r.unsynced
	l.st.Lock()
	defer l.st.Unlock()
	before := len(l.damage)
	l.logState = r.state
	l.damageChanged(before)
	return err
}
