package commitlog

import (
	"iter"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/space"
	"github.com/klamm/klamm/internal/storage/commitlog/stray"
	"github.com/klamm/klamm/internal/storage/commitlog/walbinding"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
	"github.com/klamm/klamm/internal/storage/wal"
)

// Dir is one log directory. Run runs its goroutines. It is safe for concurrent use.
//
// Dir itself knows which logs there are, and decides the order of a start, a stop, and the opening and removal of a log.
// Its parts own the rest, each with its own lock. DESIGN.md has an overview.
type Dir struct {
	// These do not change after OpenDir.
	fs    disk.FS
	path  string
	opt   DirOptions
	hooks hooks
	meta  Meta // as of the start; binding has the current record of the write-ahead log
	lock  disk.Unlocker
	began time.Time // where clock starts
	// clean reports that the last stop was clean, and the journal was complete.
	clean bool
	// rebooted reports that the page cache may have been lost after the logs were written.
	rebooted bool

	// The files beside the logs.
	journal    *journal.Journal
	recent     *journal.Recent
	watermarks *journal.Watermarks // belongs to maintain
	binding    *walbinding.Binding
	wal        *wal.Log // the binding's
	space      *space.Monitor
	strays     *stray.Set

	// The work in the background.
	device         *iosched.Device
	commits        groupCommitter
	writeback      writeback
	checkpoints    *checkpointer
	scrubber       *Scrubber
	activity       activity
	failedRemovals failedRemovals
	retained       chan struct{} // has a value after a check of retention, until Forget follows it

	// What the logs share.
	cache        *TailCache
	indexes      *IndexCache
	openSegments openSegments
	options      optionsCache
	codecs       *record.Codecs
	scratch      sync.Pool
	buffers      buffers
	load         loadMeter
	metrics      *metrics

	// failure is why the directory has stopped, or nil. It is set once, and then failed is closed.
	failure atomic.Pointer[error]
	failed  chan struct{}
	// logFailed has a value after a log has gone offline; see LogFailures.
	logFailed chan struct{}
	// watermarkMoved is set after some log's high watermark has moved, and cleared before maintain looks at the logs.
	watermarkMoved atomic.Bool
	// obsolete is the last round of the write-ahead log that may have records which their log has deleted.
	obsolete atomic.Uint64
	// noAlloc is set for good if the file system cannot reserve space.
	noAlloc atomic.Bool
	// unread are the logs with parts that recovery has not read. After OpenDir it belongs to readUnread.
	unread []*Log

	mu sync.Mutex // guards the rest, and is never held across I/O
	// logs are the open logs, and found those that were recovered or could not be opened, by the name of their directory. No name
	// is in both. A partition that is in neither is as the journal describes it.
	logs, found map[string]*Log
	// closed is set by the first call of Close, before it closes any log.
	closed bool
}

// clock returns a time in ns that changes of the system's clock do not affect.
func (d *Dir) clock(t time.Time) int64 { return int64(t.Sub(d.began)) }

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
		d.opt.Logger.Error("log directory failed; its partitions are offline",
			"event", "log_dir_failed", "directory", d.path, "err", err)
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

// Flushing reports whether any log of the directory is being flushed or waits for it.
func (d *Dir) Flushing() bool { return d.wal.Busy() || d.commits.queue.active() }
