package commitlog

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math"
	"path"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/commitlog/space"
	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/commitlog/summaryfile"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// DirOptions configure a log directory. The zero value suits a broker.
type DirOptions struct {
	// Logger logs what happens to the directory; nil means slog.Default.
	Logger *slog.Logger
	// Registerer registers the metrics; nil means none.
	Registerer prometheus.Registerer
	// ClusterID and NodeID say who must own the directory. With an empty ClusterID, anybody
	// may.
	ClusterID string
	NodeID    int32
	// WALDir is a directory on another volume for the write-ahead log; empty means the log directory.
	WALDir string
	// WALSharers is how many log directories have the same WALDir; 0 means 1.
	WALSharers int
	// WALFileBytes is the size of the write-ahead log's files, of which it then has three; 0 means that they grow with the load.
	WALFileBytes int64
	// WALReplayOnly creates no new log in WALDir. It is for tools, which do not stop the directory cleanly.
	WALReplayOnly bool
	// WithoutWAL reports whether the directory may open although the separate write-ahead log with that id is lost; nil means
	// no. See Dir.LostWAL.
	WithoutWAL func(id string) bool
	// Flushers is how many fsyncs may run at a time; 0 means 4.
	Flushers int
	// SyncAllMin is the number of dirty logs from which one syncfs replaces an fdatasync for
	// each; 0 means 8. Measured on ext4 with 4 KB dirty in each log, one round took this many
	// us with syncfs, and with four fdatasyncs at a time: 1 log 155 and 124, 4 logs 204 and
	// 390, 8 logs 377 and 527, 16 logs 373 and 1,093, 128 logs 1,719 and 14,804, 500 logs
	// 27,814 and 47,081 (BenchmarkDirtyLogs).
	SyncAllMin int
	// TailCache keeps the newest records of logs for their readers; nil means one of 16 MiB.
	TailCache *TailCache
	// Indexes is the memory budget for indexes and aborted transactions; nil means one of DefaultIndexBytes.
	Indexes *IndexCache
	// Devices has the schedulers, which directories on one device have to share; nil means that there is no other directory.
	Devices *iosched.Devices
	// CheckpointBytes is how much is appended to a log before the journal is updated, and so
	// about how much is read after a crash; 0 means 64 MiB. For logs of the page-cache class
	// it is four times as much.
	CheckpointBytes int64
	// MinFree is how many bytes must be free for appends to be accepted; 0 means 64 MiB, or
	// 1 % of a smaller disk; negative means any.
	MinFree int64
	// BallastBytes is the size of a file that is removed when the disk is full, so that the
	// journal can still be written; 0 means 4 MiB, negative means no file.
	BallastBytes int64
	// ReserveBytes is what a Reserved log allocates for each segment; 0 means 1 MiB, negative
	// means nothing.
	ReserveBytes int64
	// RetentionCheckInterval is the time between two checks of retention; 0 means 5 minutes
	// (log.retention.check.interval.ms).
	RetentionCheckInterval time.Duration
	// MaxOpenSealed is how many sealed segments are kept open for readers; 0 means 512.
	MaxOpenSealed int
	// HeapProducers is how many producers without an open transaction a log keeps in the heap, unless more are active; 0 means
	// 4,096. The others are in files.
	HeapProducers int
	// NoPreallocation keeps files exactly as long as their batches.
	NoPreallocation bool
	// Now is the clock of the machine; nil means time.Now. Only what outlives the process depends on it.
	Now func() time.Time

	hooks hooks
	hot   int64 // bytes appended that make a log busy; 0 means 16 KiB
	small int   // size up to which appends go there; 0 means maxSmall
	// recent is how many bytes are appended to a log between two of its units in klamm.recent; 0
	// means 1 MiB.
	recent int64

	indexInterval int64 // replaces Options.IndexIntervalBytes, and may be smaller than minIndexInterval
	sample        int64 // see summaryfile.Files; 0 means the default

	prefill prefillPolicy // the zero value means defaultPrefill
}

// hooks are bugs that tests switch on, to check that the crash suite finds them.
type hooks struct {
	ackBeforeSync, noDirSync, noCRC, retrySync, keepHalf, noNameSync, noGenerations, noMark, cutAll, reuseEarly, keepGone, replayNewer, oldRecent, noCleanSync bool

	// These concern a separate write-ahead log.
	noWALRecord, noCommitRecord, lostAsEmpty, abandonUnsynced, abandonUnrecorded bool

	cacheHooks
}

// cacheHooks concern the cache files and the journal's amendments.
type cacheHooks struct {
	staleIndex, staleSummary, earlySummary, uncheckedPart, summaryAsEmpty bool
	staleIdle, idleAsEmpty, unmarkedBase, amendAlways                     bool
}

func (h hooks) any() bool { return h != hooks{} }

func (h hooks) binding() walbinding.Bugs {
	return walbinding.Bugs{
		NoRecord:          h.noWALRecord,
		NoCommitRecord:    h.noCommitRecord,
		LostAsEmpty:       h.lostAsEmpty,
		AbandonUnrecorded: h.abandonUnrecorded,
		KeepGone:          h.keepGone,
	}
}

func (h hooks) journal() journal.Bugs {
	return journal.Bugs{UnmarkedBase: h.unmarkedBase, OldRecent: h.oldRecent}
}

// Dir is one log directory. Run runs its goroutines. DESIGN.md has an overview.
type Dir struct {
	fs      disk.FS
	path    string
	opt     DirOptions
	meta    Meta
	lock    disk.Unlocker
	journal *journal.Journal
	binding *walbinding.Binding
	wal     *wal.Log
	recent  *journal.Recent
	metrics *metrics
	space   *space.Monitor
	strays  *stray.Set
	cache   *TailCache
	indexes *IndexCache
	codecs  *record.Codecs
	hooks   hooks

	// rebooted reports that the page cache may have been lost after the logs were written.
	rebooted bool

	scrubber       *Scrubber
	watermarks     *journal.Watermarks
	watermarkMoved atomic.Bool // some log has a high watermark to store
	load           loadMeter

	device        *iosched.Device
	checkpointDue chan struct{}

	commits        groupCommitter
	writeback      writeback
	scratch        sync.Pool
	buffers        buffers
	failure        atomic.Pointer[error]
	noAlloc        atomic.Bool
	began          time.Time     // where clock starts
	use            atomic.Int32  // see activity.go
	wake           chan struct{} // there is work for maintain
	failed         chan struct{}
	logFailed      chan struct{} // see LogFailures
	failedRemovals failedRemovals

	mu      sync.Mutex
	logs    map[string]*Log
	options map[Options]*Options
	found   map[string]*Log // recovered and not opened yet
	unread  []*Log          // with parts that recovery has not read
	due     []*Log          // to be checkpointed
	sealed  []sealed        // sealed segments with open files, oldest first
	clean   bool            // the last stop was clean, and the journal is complete
	closed  bool
	timed   atomic.Bool // some log has flush.ms

	forOlderRelease atomic.Bool // see PrepareForRollback
}

type sealed struct {
	store *segmentStore
	s     *segment
}

// defaultHeapProducers is the default of DirOptions.HeapProducers.
const defaultHeapProducers = 4096

// OpenDir locks a log directory that InitDir has created, and reads its journal. If the last
// stop was not clean, it recovers all logs, several at a time. It refuses a directory that
// is locked, that belongs to another cluster or node, that has a newer format, or that is
// Apache Kafka's, and leaves it unchanged.
//
// The logs can be used before Run, but nothing is flushed in the background.
func OpenDir(f disk.FS, dir string, o DirOptions) (*Dir, error) {
	o = o.normal()
	meta, err := ReadMeta(f, dir)
	if err != nil {
		return nil, err
	}
	if o.ClusterID != "" && o.ClusterID != meta.ClusterID {
		return nil, fmt.Errorf("%w: %s belongs to cluster %s, and this node to cluster %s", ErrForeign, dir, meta.ClusterID, o.ClusterID)
	}
	if o.ClusterID != "" && o.NodeID != meta.NodeID {
		return nil, fmt.Errorf("%w: %s belongs to node %d, and this is node %d", ErrForeign, dir, meta.NodeID, o.NodeID)
	}
	lock, err := f.Lock(dir)
	if err != nil {
		return nil, err
	}
	// Until it released the lock, the last process could change what the file says about its write-ahead log.
	if meta, err = ReadMeta(f, dir); err != nil {
		return nil, errors.Join(err, lock.Unlock())
	}
	if f, err = caseSensitive(f, dir); err != nil {
		return nil, errors.Join(fmt.Errorf("open log directory %s: %w", dir, err), lock.Unlock())
	}
	d := &Dir{began: time.Now(), fs: f, path: dir, opt: o, meta: meta, lock: lock, cache: o.TailCache, hooks: o.hooks,
		logs: map[string]*Log{}, options: map[Options]*Options{}, found: map[string]*Log{},
		wake: make(chan struct{}, 1), failed: make(chan struct{}), logFailed: make(chan struct{}, 1), codecs: record.NewCodecs(1)}
	d.indexes = o.Indexes
	d.indexes.attach(d)
	d.device = o.Devices.Get(disk.DeviceOf(f, dir))
	d.checkpointDue = make(chan struct{}, 1)
	d.scrubber = newScrubber(d)
	d.metrics = newMetrics(dir, append(deviceMetrics(d), d.scrubber.collectors()...)...)
	d.space, err = space.NewMonitor(f, dir, space.Options{
		MinFree:      o.MinFree,
		BallastBytes: o.BallastBytes,
		Logger:       o.Logger,
		FullGauge:    d.metrics.full,
	})
	if err != nil {
		d.indexes.detach(d)
		return nil, errors.Join(fmt.Errorf("open log directory %s: %w", dir, err), lock.Unlock())
	}
	d.watermarks = journal.NewWatermarks(f, dir)
	d.load = loadMeter{device: d.device, metrics: d.metrics, flushers: o.Flushers}
	d.writeback.init(d.device, func() error { return d.journal.FlushDevice() }, d.fail)
	d.scratch.New = func() any { return &scratch{} }
	d.binding = d.bindWAL()
	d.wal = d.binding.Log()
	d.load.binding = d.binding
	d.commits.init(d)
	if err := d.binding.FindPrevious(); err != nil {
		d.Close()
		return nil, err
	}
	d.space.MakeRoomToStart()
	if err = d.metrics.register(o.Registerer); err == nil {
		if d.journal, d.clean, err = journal.Open(f, dir, journal.Options{MakeRoom: d.space.UseBallast, Fail: d.fail, Bugs: d.hooks.journal()}); err == nil {
			d.rebooted = d.journal.Rebooted() || d.binding.Incomplete()
			err = d.begin()
		}
	}
	if err == nil && meta.format < metaFormat {
		err = d.upgrade()
	}
	if err == nil {
		err = d.binding.Start()
	}
	if _, ok := errors.AsType[*journal.SyncError](err); ok {
		journal.NoteFailedSync(d.fs, d.path)
	}
	if err != nil {
		d.Close()
		return nil, fmt.Errorf("open log directory %s: %w", dir, err)
	}
	return d, nil
}

func (o DirOptions) normal() DirOptions {
	def := func(v *int64, to int64) {
		if *v == 0 {
			*v = to
		}
		*v = max(*v, 0)
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Flushers <= 0 {
		o.Flushers = 4
	}
	if o.SyncAllMin <= 0 {
		o.SyncAllMin = 8
	}
	if o.TailCache == nil {
		o.TailCache = NewTailCache(16 << 20)
	}
	if o.Devices == nil {
		o.Devices = new(iosched.Devices)
	}
	if o.Indexes == nil {
		o.Indexes = NewIndexCache(DefaultIndexBytes)
	}
	def(&o.CheckpointBytes, 64<<20)
	def(&o.BallastBytes, 4<<20)
	def(&o.ReserveBytes, 1<<20)
	def(&o.sample, summaryfile.DefaultSampleBytes)
	def(&o.hot, 16<<10)
	if o.small == 0 {
		o.small = maxSmall
	}
	def(&o.recent, 1<<20)
	if o.prefill.block == 0 {
		o.prefill = defaultPrefill
	}
	if o.RetentionCheckInterval <= 0 {
		o.RetentionCheckInterval = 5 * time.Minute
	}
	if o.HeapProducers <= 0 {
		o.HeapProducers = defaultHeapProducers
	}
	if o.MaxOpenSealed <= 0 {
		o.MaxOpenSealed = 512
	}
	return o
}

// leastStored is how many aborted transactions are worth leaving the memory.
func (o *DirOptions) leastStored() int { return max(1, o.HeapProducers/16) }

// leastAmended is how many segments, producers and aborted transactions a base has before an amendment is worth it.
func (o *DirOptions) leastAmended() int { return producer.LeastEvicted(o.HeapProducers) / 4 }

// upgrade gives a directory the format of this version: every log gets the file that marks
// its start. Then meta.properties makes older versions refuse the directory, before anything
// is written that they would not understand.
func (d *Dir) upgrade() error {
	var made []*Log
	for _, id := range d.Found() {
		l := d.found[id.Dir()]
		if l == nil {
			u, err := d.journal.Unit(id.Dir())
			if err != nil {
				return err
			}
			if u == nil { // not a partition of ours
				continue
			}
			l = d.newLog(u.ID)
			l.adopt(u)
		}
		if l.store.made {
			if err := l.dir().putMark(l.store.start, 0); err != nil {
				return err
			}
			made = append(made, l)
		}
	}
	if err := d.fs.SyncAll(d.path); err != nil {
		for _, l := range made { // where there is no syncfs
			if err := d.fs.SyncDir(l.path("")); err != nil {
				return err
			}
		}
	}
	if err := writeMeta(d.fs, d.path, d.meta); err != nil {
		return err
	}
	d.opt.Logger.Info("log directory upgraded; older versions of Klamm can no longer open it", "event", "log_dir_upgraded", "directory", d.path, "from_format", d.meta.format, "to_format", metaFormat)
	d.meta.format = metaFormat
	return nil
}

// begin finds the logs, recovers them after a crash, and creates the ballast.
func (d *Dir) begin() (err error) {
	if d.strays, err = stray.Find(d.fs, d.path, d.opt.Now(), d.opt.Logger); err != nil {
		return err
	}
	d.recent = journal.OpenRecent(d.fs, d.path, d.hooks.journal())
	if !d.clean || d.binding.HasPrevious() {
		list, err := d.fs.List(d.path)
		if err != nil {
			return err
		}
		var ids []ID
		for _, e := range list {
			if !e.IsDir() {
				continue
			}
			if stray.IsDeleted(e.Name()) {
				d.removeLater(path.Join(d.path, e.Name()), 0)
			} else if id, ok := layout.ParseDir(e.Name()); ok {
				ids = append(ids, id)
			}
		}
		seen := map[string]bool{}
		for _, id := range ids {
			seen[id.Dir()] = true
		}
		for _, id := range d.journal.Partitions() {
			if !seen[id.Dir()] {
				ids = append(ids, id)
			}
		}
		if why := d.journal.Lost(); why != nil && len(ids) > 0 {
			d.opt.Logger.Error("the journal of the log directory is lost; every log is restored from its files, and no records are lost",
				"event", "journal_lost", "directory", d.path, "logs", len(ids), "err", why)
		}
		if err := d.recoverAll(ids); err != nil {
			return err
		}
		d.restoreWatermarks()
	}
	if err := journal.ForgetFailedSync(d.fs, d.path); err != nil {
		return err
	}
	for _, l := range d.found {
		if len(l.unread) > 0 {
			d.unread = append(d.unread, l)
		}
	}
	if err := d.renewRecent(); err != nil {
		return err
	}
	d.space.Check()
	return nil
}

// recoverAll recovers logs, several at a time. A log that fails is offline, and the others
// continue. Only a lack of file descriptors ends the start, because it says nothing about
// the log.
func (d *Dir) recoverAll(ids []ID) error {
	previous, err := d.binding.ReadPrevious()
	if err != nil {
		return err
	}
	defer previous.Close()
	unsynced := journal.HasFailedSync(d.fs, d.path)
	var wg sync.WaitGroup
	var mu sync.Mutex
	var lacking error
	next := 0
	began := time.Now()
	for range min(len(ids), 2*runtime.GOMAXPROCS(0)) {
		wg.Go(func() {
			for {
				mu.Lock()
				if next == len(ids) {
					mu.Unlock()
					return
				}
				id := ids[next]
				next++
				mu.Unlock()
				l := d.newLog(id)
				u, err := d.journal.Unit(id.Dir())
				if err == nil {
					if u != nil {
						l.id = u.ID
					}
					l.unreplayed = previous.Entries[id.Dir()]
					err = l.recover(u, d.recent.Unit(id.Dir()))
				}
				if err == nil && unsynced {
					err = l.flusher.rewrite()
				}
				none := errors.Is(err, disk.ErrNoDescriptor) || errors.Is(err, disk.ErrFull)
				if err != nil && !none {
					l.fail(fmt.Errorf("recover %s: %w", id.Dir(), err))
					l.unreplayed, err = walbinding.CopyToMemory(previous.Entries[id.Dir()]) // for recoverAgain
					none = err != nil
				}
				mu.Lock()
				if none {
					lacking, next = err, len(ids)
				}
				d.found[id.Dir()] = l
				mu.Unlock()
			}
		})
	}
	wg.Wait()
	if lacking != nil {
		return lacking
	}
	if len(ids) > 0 {
		d.opt.Logger.Info("recovered logs after an unclean stop", "event", "logs_recovered", "directory", d.path, "logs", len(ids), "took_ms", time.Since(began).Milliseconds())
	}
	if err := d.Err(); err != nil {
		return err
	}
	if err := d.journal.Recovered(); err != nil {
		return err
	}
	return d.binding.Retire(previous, func(name string) bool { return d.found[name] != nil && d.found[name].failure() != nil })
}

// clock returns a time in ns that changes of the system's clock do not affect.
func (d *Dir) clock(t time.Time) int64 { return int64(t.Sub(d.began)) }

// intern returns one shared copy of equal options.
func (d *Dir) intern(o Options) *Options {
	o = o.normal()
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.options[o]; p != nil {
		return p
	}
	if len(d.options) > 1000 { // most are no longer used
		clear(d.options)
	}
	if o.FlushMs != math.MaxInt64 {
		d.timed.Store(true)
	}
	p := new(o) // with &o, every call would allocate
	d.options[o] = p
	return p
}

// PrepareForRollback says whether release 0.6 may open the directory next. It can always do so, but has to read each log whose
// state is partly in cache files. To spare it that, a clean stop then writes the whole state into the journal.
func (d *Dir) PrepareForRollback(possible bool) { d.forOlderRelease.Store(possible) }

// Meta returns the content of meta.properties.
func (d *Dir) Meta() Meta { return d.meta }

// Path returns the path of the directory.
func (d *Dir) Path() string { return d.path }

// Err returns the reason why the directory has stopped, or nil. All its logs return
// KAFKA_STORAGE_ERROR then.
func (d *Dir) Err() error {
	if e := d.failure.Load(); e != nil {
		return *e
	}
	return nil
}

// Fail stops the directory because somebody else has found that its disk does not work.
func (d *Dir) Fail(err error) { _ = d.fail(err) }

// fail stops the directory and returns its first error.
func (d *Dir) fail(err error) error {
	if d.failure.CompareAndSwap(nil, &err) {
		journal.NoteFailedSync(d.fs, d.path)
		d.opt.Logger.Error("log directory failed; its partitions are offline", "event", "log_dir_failed", "directory", d.path, "err", err)
		close(d.failed)
	}
	return storageError(d.Err())
}

// Full reports whether the disk is so full that appends are refused, except to Reserved logs.
func (d *Dir) Full() bool { return d.space.Full() }

// Usage returns the size of the directory's disk and its free space in bytes, or -1, -1 if they are unknown.
func (d *Dir) Usage() (total, free int64) {
	total, free, err := d.fs.Free(d.path)
	if err != nil || total == 0 {
		return -1, -1
	}
	return total, free
}

// Found returns the partitions that have files or an entry in the journal, whether they are
// open or not. A topic id is zero if nothing tells it.
func (d *Dir) Found() []ID {
	seen := map[string]ID{}
	for _, id := range d.journal.Partitions() {
		seen[id.Dir()] = id
	}
	if list, err := d.fs.List(d.path); err == nil {
		for _, e := range list {
			if id, ok := layout.ParseDir(e.Name()); ok && e.IsDir() {
				seen[e.Name()] = id
			}
		}
	}
	var out []ID
	for name, id := range seen {
		d.mu.Lock()
		l := d.logs[name]
		if l == nil {
			l = d.found[name]
		}
		d.mu.Unlock()
		if l != nil {
			id = l.id
		} else if u, err := d.journal.Unit(name); err == nil && u != nil {
			id = u.ID
		}
		out = append(out, id)
	}
	return out
}

// Has reports whether the partition is open, or has files or an entry in the journal.
func (d *Dir) Has(id ID) bool {
	name := id.Dir()
	d.mu.Lock()
	known := d.logs[name] != nil || d.found[name] != nil
	d.mu.Unlock()
	return known || d.journal.Has(name)
}

// Len returns the number of open logs.
func (d *Dir) Len() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.logs)
}

// ErrOpen is returned by Open if the partition is open already.
var ErrOpen = errors.New("the log is already open")

// Open returns the log of a partition. Nothing is created on disk before the first append.
// onFlush may be nil. It is called with the flushed end whenever that has moved, without
// locks, and calls for one log may overlap. Files that were written under another topic id
// are set aside first. A log that cannot be recovered is a KAFKA_STORAGE_ERROR. Open tries
// again when it is called again, and Delete removes the log.
func (d *Dir) Open(id ID, o Options, onFlush func(flushedEnd int64)) (*Log, error) {
	if err := d.Err(); err != nil {
		return nil, storageError(err)
	}
	name := id.Dir()
	if p, ok := layout.ParseDir(name); !ok || p.Topic != id.Topic {
		return nil, fmt.Errorf("open log: %q is not the name of a topic with a partition %d", id.Topic, id.Partition)
	}
	opts := d.intern(o)
	d.failedRemovals.cancel(name)
	d.mu.Lock()
	if d.logs[name] != nil {
		d.mu.Unlock()
		return nil, fmt.Errorf("%w: %s", ErrOpen, name)
	}
	l := d.found[name]
	delete(d.found, name)
	d.mu.Unlock()
	back := false
	if l == nil {
		l = d.newLog(id)
		u, err := d.journal.Unit(name)
		if err != nil {
			return nil, storageError(err)
		}
		if u != nil {
			l.id = u.ID
			l.adopt(u)
		} else if back, err = d.takeBack(l); err != nil {
			l.setFailure(err)
		}
	} else if l.failure() != nil {
		l = d.recoverAgain(l)
	}
	if err := l.failure(); err != nil {
		return nil, d.unusable(l, err)
	}
	if l.id.TopicID != id.TopicID && l.id.TopicID != ([16]byte{}) && id.TopicID != ([16]byte{}) {
		if err := d.moveAside(l, unknown); err != nil {
			return nil, d.unusable(l, err)
		}
		l = d.newLog(id)
		var err error
		if back, err = d.takeBack(l); err != nil {
			return nil, d.unusable(l, err)
		}
	}
	if len(l.store.damage) > 0 {
		checked, err := d.lookAtDamage(l)
		if err != nil {
			return nil, d.unusable(l, err)
		}
		l = checked
	}
	l.store.st.Lock() // storeWatermarks may be reading the id of a recovered log
	l.id.Topic, l.id.Partition = id.Topic, id.Partition
	if id.TopicID != ([16]byte{}) {
		l.id.TopicID = id.TopicID
	}
	l.store.st.Unlock()
	l.compactor.setFirstOptions(opts)
	l.flusher.onFlush = onFlush
	d.mu.Lock()
	l.store.gen = max(l.store.gen, d.binding.FirstGeneration(name))
	d.logs[name] = l
	d.mu.Unlock()
	if opts.FlushBeforeAck || d.rebooted {
		// What was recovered may not be durable. Otherwise that can wait: after a kill, it could be
		// gigabytes, and the metadata log would wait for the same disk.
		l.RequestFlush()
	}
	if back {
		d.checkpoint(l) // so that nobody reads all of it if the process is killed
	}
	return l, nil
}

// unusable keeps a log that has failed with err, and returns the error. Delete finds it, and the next Open recovers it.
// Otherwise, that would begin a new log where the old one is.
func (d *Dir) unusable(l *Log, err error) error {
	l.setFailure(err)

	d.mu.Lock()
	defer d.mu.Unlock()
	d.found[l.name()] = l
	return storageError(err)
}

// lookAtDamage logs what is damaged in l and returns l. If damaged files were restored, it
// returns a new log that was read from them.
func (d *Dir) lookAtDamage(l *Log) (*Log, error) {
	ok, err := l.store.restored()
	if err != nil {
		return nil, err
	}
	if ok {
		l.mu.Lock()
		u := l.unit()
		l.mu.Unlock()
		l.close()
		l = d.newLog(u.ID)
		if err := l.reread(u); err != nil {
			return nil, err
		}
	}
	for _, bad := range l.store.damage {
		l.logger().Error("records are damaged on disk", "event", "damaged_batch", "from_offset", bad.From, "to_offset", bad.To, "err", bad)
	}
	return l, nil
}

// all returns the open logs.
func (d *Dir) all() iter.Seq[*Log] {
	d.mu.Lock()
	logs := make([]*Log, 0, len(d.logs))
	for _, l := range d.logs {
		logs = append(logs, l)
	}
	d.mu.Unlock()
	return func(yield func(*Log) bool) {
		for _, l := range logs {
			if !yield(l) {
				return
			}
		}
	}
}

// loaded returns the open logs, and those that were recovered and are not open.
func (d *Dir) loaded() []*Log {
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.AppendSeq(slices.Collect(maps.Values(d.logs)), maps.Values(d.found))
}

// Delete removes a partition's log, whether it is open or not. Its directory is renamed
// immediately, and removed after Options.FileDeleteDelayMs. Deleting a partition that does not
// exist is not an error.
func (d *Dir) Delete(id ID) error { return d.remove(id, deleted) }

// Close closes the directory without marking it clean. Run does it by itself.
func (d *Dir) Close() error {
	d.mu.Lock()
	if d.closed {
		d.mu.Unlock()
		return nil
	}
	d.closed = true
	d.mu.Unlock()
	for _, l := range d.loaded() {
		l.close()
	}
	d.indexes.detach(d)
	d.binding.Close()
	if d.journal != nil {
		d.journal.Close()
	}
	if d.recent != nil {
		d.recent.Close()
	}
	d.watermarks.Close()
	d.metrics.unregister()
	return d.lock.Unlock()
}

// Run flushes, checkpoints and deletes in the background until ctx ends. Then it flushes
// everything, marks the directory clean and closes it. If the directory fails, Run returns the
// error immediately.
func (d *Dir) Run(ctx context.Context) error {
	var flushers, others sync.WaitGroup
	for range d.opt.Flushers {
		flushers.Go(d.commits.work)
	}
	inner, cancel := context.WithCancel(ctx)
	others.Go(func() { d.maintain(inner) })
	others.Go(func() { d.checkpoints(inner) })
	others.Go(func() { d.readUnread(inner) })
	others.Go(func() { d.scrubber.run(inner) })
	others.Go(func() { d.wal.Run(inner) })
	for range writebackWorkers {
		others.Go(func() { d.writeback.work(inner) })
	}
	select {
	case <-ctx.Done():
	case <-d.failed:
	}
	cancel()
	others.Wait()
	d.commits.queue.shut()
	flushers.Wait()
	err := d.Err()
	if err == nil {
		err = d.stop()
	}
	if cerr := d.Close(); err == nil {
		err = cerr
	}
	return err
}

// stop makes everything durable and marks the directory clean.
func (d *Dir) stop() error {
	if err := d.reachable(); err != nil {
		return err
	}
	d.space.RemoveAll()
	logs := d.loaded()
	for _, l := range logs {
		l.seal()
	}
	whole := !slices.ContainsFunc(logs, func(l *Log) bool { return l.failure() != nil }) // otherwise one has to be recovered
	stale := d.behind(logs)
	if len(stale) >= d.opt.SyncAllMin {
		var g group
		for _, l := range stale {
			g.logs = append(g.logs, &l.flusher)
		}
		d.commits.flushAll(&g) // the checkpoint flushes the rest one by one
	}
	if err := d.checkpointNow(stale); err != nil {
		return err
	}
	// With their summaries published, aborted transactions may have left the memory. They should not burden the next start.
	if err := d.checkpointNow(d.behind(stale)); err != nil {
		return err
	}
	if !whole {
		return nil
	}
	if err := d.binding.Remove(); err != nil {
		return fmt.Errorf("remove the write-ahead log of %s: %w", d.path, err)
	}
	if err := d.journal.MarkClean(); err != nil {
		return fmt.Errorf("mark %s clean: %w", d.path, err)
	}
	return nil
}

// behind returns those of the sealed logs that need a checkpoint before the directory stops.
func (d *Dir) behind(logs []*Log) (stale []*Log) {
	for _, l := range logs {
		l.mu.Lock()
		forOlder := l.amended && d.forOlderRelease.Load()
		l.mu.Unlock()

		l.store.st.Lock()
		if l.failure() == nil && (l.store.stale || forOlder) && (l.store.made || l.store.end > 0) {
			stale = append(stale, l)
		}
		l.store.st.Unlock()
	}
	return stale
}

// Flushing reports whether any log of the directory is being flushed or waits for it.
func (d *Dir) Flushing() bool { return d.wal.Busy() || d.commits.queue.active() }
