package commitlog

import (
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Log is one partition's log. It is safe for concurrent use. Reads never wait for appends.
//
// Its parts own the state. Log decides the order of the changes that concern several of them: appends, truncation and
// checkpoints. Each part uses only those above it. DESIGN.md has the parts, the locks and their order.
type Log struct {
	logBase
	store      segmentStore
	writer     segmentWriter
	tail       logTail
	reader     logReader
	producers  LogProducers
	txns       LogTxns
	flusher    logFlusher
	compactor  LogCompactor
	journal    logJournal
	summarizer logSummarizer

	// change allows one change of the segment list at a time. It is taken first and held across fsyncs. Appends and reads do not
	// need it.
	change sync.Mutex
	// mu orders appends, so that offsets, bytes and the producers' state have the same order.
	mu sync.Mutex

	// unreplayed are its entries in the last process's write-ahead log. It is nil once the log is recovered.
	unreplayed []walbinding.Entry
	// unread is what recovery has taken from klamm.recent without reading it. Afterwards it belongs to Dir.readUnread.
	unread []unread
	// openedAt is a round of the write-ahead log after all entries from earlier times that the partition was open.
	openedAt uint64
	// onRoll is the function given to OnRoll, or nil. The store's st guards it.
	onRoll func()
}

// newLog returns an empty log without files.
func (d *Dir) newLog(id ID) *Log {
	l := &Log{logBase: logBase{d: d, id: id}}
	l.opts.Store(d.options.intern(Options{}))

	base, store := &l.logBase, &l.store
	l.store = segmentStore{logBase: base}
	l.writer = segmentWriter{logBase: base, store: store}
	l.tail = logTail{store: store}
	l.reader = logReader{logBase: base, store: store, tail: &l.tail}
	l.producers = LogProducers{logBase: base, store: store, mu: &l.mu}
	l.txns = LogTxns{logBase: base, store: store, txnIndex: txnIndex{firstOpen: -1}}
	l.flusher = logFlusher{logBase: base, store: store, appends: &l.mu, fmu: disk.NewTurn()}
	l.compactor = LogCompactor{logBase: base, store: store, txns: &l.txns.txnIndex}
	l.journal = logJournal{
		logBase:   base,
		store:     store,
		writer:    &l.writer,
		producers: &l.producers,
		txns:      &l.txns,
		compactor: &l.compactor,
		mu:        &l.mu,
	}
	l.summarizer = logSummarizer{
		logBase:   base,
		store:     store,
		writer:    &l.writer,
		producers: &l.producers,
		txns:      &l.txns,
		compactor: &l.compactor,
		journal:   &l.journal,
		change:    &l.change,
		mu:        &l.mu,
	}
	return l
}

// Producers returns the part of the log that knows its producers and their open transactions.
func (l *Log) Producers() *LogProducers { return &l.producers }

// Txns returns the part of the log that tells readers which records are committed.
func (l *Log) Txns() *LogTxns { return &l.txns }

// Compactor returns the part of the log that knows how far compaction has come, and what holds it back.
func (l *Log) Compactor() *LogCompactor { return &l.compactor }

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
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.bounds()
}

// Read returns batches, starting with the one that contains offset, below limit and up to max
// bytes. limit is the end of a batch, such as the high watermark. With minOne, it returns one
// batch even if that is larger than max (KIP-74). It may return less than there is, and the
// caller asks again. s is empty if offset is not below limit.
//
// The bytes come from the tail cache, or from the file after a check of their CRC. Read
// allocates nothing, unless it has to leave out erased records. Errors:
//
//	OFFSET_OUT_OF_RANGE  offset is before Start or after End
//	CORRUPT_MESSAGE      the records are damaged; errors.As gives the *Damage
//	KAFKA_STORAGE_ERROR  the log is offline
func (l *Log) Read(s *Slice, offset, limit int64, max int, minOne bool, mode ReadMode) error {
	return l.reader.read(s, offset, limit, max, minOne, mode)
}

// OffsetForTime returns the first record below limit whose timestamp is at least ts, in ms: its
// offset, timestamp and leader epoch; -1, -1, -1 if there is none. It skips damaged records.
func (l *Log) OffsetForTime(ts, limit int64) (offset, timestamp int64, epoch int32, err error) {
	return l.reader.offsetForTime(ts, limit)
}

// MaxTimestamp returns the first record below limit with the greatest timestamp: its offset,
// timestamp and leader epoch; -1, -1, -1 if no record has a timestamp.
func (l *Log) MaxTimestamp(limit int64) (offset, timestamp int64, epoch int32, err error) {
	return l.reader.maxTimestamp(limit)
}

// Throttle waits a moment if the disk is far behind: the write-ahead log has no room, or this log has too many dirty pages.
// Call it without locks, before an append.
func (l *Log) Throttle() {
	if o := l.opts.Load(); o.FlushBeforeAck && !o.Reserved {
		l.d.wal.AwaitRoom()
	}
	l.writer.throttle()
}

// SetOptions changes the log's options. They apply immediately.
func (l *Log) SetOptions(o Options) {
	l.compactor.setOptions(l.d.options.intern(o))
	if o.FlushBeforeAck {
		l.RequestFlush()
	}
}

// HighWatermark returns the last value given to SetHighWatermark, or the one in the
// journal.
func (l *Log) HighWatermark() int64 {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.store.hw
}

// SetHighWatermark sets the high watermark, which limits retention and truncation. It never
// moves back, and never past the end.
func (l *Log) SetHighWatermark(hw int64) {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	l.raise(hw)
}

// EpochAt returns the leader epoch of the record at offset, or -1.
func (l *Log) EpochAt(offset int64) int32 { return l.store.epochAt(offset) }

// LastEpoch returns the latest leader epoch in the log, or -1.
func (l *Log) LastEpoch() int32 {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.store.eps.Last()
}

// EndOffsetFor returns the greatest epoch in the log that is at most epoch, and the offset
// after its last record; -1, -1 if the log knows nothing about it (KIP-101, KIP-279,
// KIP-595).
func (l *Log) EndOffsetFor(epoch int32) (foundEpoch int32, end int64) {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.store.eps.EndOf(epoch, l.store.end)
}

// StartEpoch records that epoch starts at the log's end. A new leader calls it before its
// first append (KAFKA-7415). A known epoch changes nothing.
func (l *Log) StartEpoch(epoch int32) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.Failed(); err != nil {
		return err
	}
	l.store.st.Lock()
	l.store.eps = l.store.eps.Note(epoch, l.store.end)
	l.store.stale = true
	l.store.st.Unlock()
	return nil
}

// Size returns the size of the log's segments in bytes.
func (l *Log) Size() int64 {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	return l.store.segs.size()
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
	l.store.st.Lock()
	defer l.store.st.Unlock()
	out := make([]SegmentInfo, len(l.store.segs))
	for i, s := range l.store.segs {
		out[i] = SegmentInfo{s.Base, l.store.segs.endOf(i, l.store.end), s.size, s.greatest.time, l.path(s.LogName())}
	}
	return out
}

// OnRoll sets a function that is called after a new segment was started, without locks and
// in the goroutine that appended.
func (l *Log) OnRoll(f func()) {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	l.onRoll = f
}

// bounds implements Bounds. st is held.
func (l *Log) bounds() Bounds {
	return Bounds{
		Start:         l.store.start,
		HighWatermark: l.store.hw,
		Flushed:       l.flusher.flushed,
		End:           l.store.end,
		FirstUnstable: l.txns.firstUnstable(),
	}
}

// raise moves the high watermark forward. st is held.
func (l *Log) raise(hw int64) {
	hw = min(hw, l.store.end)
	if hw <= l.store.hw {
		return
	}

	l.store.hw = hw
	l.store.stale = true
	if l.opts.Load().Standby {
		l.compactor.floor.note(l.txns.ended, hw)
	}
	l.txns.advance(hw)
}

// state collects the state of the parts, before anybody else can use the log.
func (l *Log) state() logState {
	return logState{
		segmentState: l.store.segmentState,
		flushed:      l.flusher.flushed,
		direct:       l.flusher.direct,
		txns:         l.txns.txnIndex,
		cleaned:      l.compactor.cleaned,
	}
}

// install hands a state to the parts.
func (l *Log) install(state logState) {
	l.store.st.Lock()
	defer l.store.st.Unlock()

	before := len(l.store.damage)
	l.store.segmentState = state.segmentState
	l.store.damageChanged(before)

	l.flusher.flushed = state.flushed
	l.flusher.direct = state.direct
	l.txns.txnIndex = state.txns
	l.compactor.cleaned = state.cleaned
	l.compactor.floor = floor{knownFrom: state.hw}
}

// adopt takes the log's state from a unit of the journal, without opening a file.
func (l *Log) adopt(u *journal.Unit) {
	state := l.state()
	state.restore(u, &l.producers.table, l.dir())
	l.install(state)
	l.producers.count()
	l.journal.adopt(u)
}

// recover reads the log above the recovery point of u. If u is nil or out of date, it reads the segments that have no summary.
// If the process was killed, recent is what it has noted last, or nil. Then only what follows is read.
func (l *Log) recover(u, recent *journal.Unit) error {
	return l.recoverWith(l.newRecovery(), u, recent)
}

// reread is recover for a log in which every segment has to be read.
func (l *Log) reread(u *journal.Unit) error {
	r := l.newRecovery()
	r.reread, u.Segments = true, nil
	return l.recoverWith(r, u, nil)
}

func (l *Log) newRecovery() *recovery {
	return &recovery{
		dir: l.dir(), opts: l.opts.Load(), lost: l.lost,
		state: l.state(), prod: l.producers.table, unreplayed: l.unreplayed, unread: l.unread, unsynced: l.journal.sinceUnit,
	}
}

func (l *Log) recoverWith(r *recovery, u, recent *journal.Unit) error {
	err := r.run(u, recent)

	// Also after an error, so that close finds the files that were opened.
	l.producers.table = r.prod
	l.unreplayed = r.unreplayed
	l.unread = r.unread
	l.journal.sinceUnit = r.unsynced
	l.install(r.state)
	l.producers.count()
	return err
}

// seal refuses appends from now on, releases prepared space and writes the indexes. The files of a log that has failed
// stay as they are: if they could not be read to the end, what follows would look like prepared space.
func (l *Log) seal() {
	l.mu.Lock()
	l.writer.sealed = true
	failed, active := l.failure() != nil, l.store.segs.last()
	if !failed {
		l.writer.releaseSpace()
	}
	if !failed && active != nil && l.producers.table.EvictMost(l.dir().idleFiles()) { // so that the next start does not load them
		l.producers.changed()
	}
	l.mu.Unlock()

	if !failed {
		l.store.saveIndexes(unsavedAtCheckpoint)
		if active != nil {
			l.store.saveIndex(active)
		}
	}
}

// close closes the log's files. Every call returns an error from then on.
func (l *Log) close() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.tail.drop(false)
	l.store.close()
	l.producers.count()
}

// RequestFlush requests that everything is made durable that is appended now. onFlush is
// called then.
func (l *Log) RequestFlush() { l.flusher.request() }

// FlushAlone makes everything durable that is appended now, in the caller's goroutine, and
// reports true. This saves a single writer two changes of goroutine. If other logs are being
// flushed, or were a moment ago, it only requests a flush, so that writers share it.
func (l *Log) FlushAlone() bool {
	if l.flusher.shared() {
		return l.d.wal.CommitAlone()
	}
	l.RequestFlush()
	return false
}

// FlushLikely reports whether callers of SyncAll are so busy that they will probably make everything durable that is
// appended now, along with their own appends. It is no promise.
func (l *Log) FlushLikely() bool { return l.flusher.shared() && l.d.wal.Joined() }

// Sync makes everything durable that was appended before the call, and calls onFlush.
// Concurrent callers share an fsync. The error is a KAFKA_STORAGE_ERROR, and the log is
// offline.
func (l *Log) Sync() error { return l.flusher.flush() }

// SyncAll makes everything durable that logs of one directory have now, with as few fsyncs as possible. It is for callers
// that do so in a loop, and may wait a moment for another one. If it fails, Bounds and Failed tell for which of the logs.
func SyncAll(logs []*Log) {
	var last uint64
	for _, l := range logs {
		if l.flusher.shared() {
			last = max(last, l.flusher.lastCommit())
		} else if len(logs) > 1 {
			l.RequestFlush() // the directory flushes several at a time
		}
	}
	if last > 0 {
		logs[0].d.wal.Join(last)
	}
	for _, l := range logs {
		_ = l.Sync()
	}
}
