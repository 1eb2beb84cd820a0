// Package state keeps the local copies of a process's state stores in one Pebble database.
//
// The changelog topics are the source of truth, so the database has no write-ahead log. Each commit writes the data together with
// the changelog offset that it reflects. After a crash the database therefore holds an earlier commit, never a mix of two, and
// only the rest of the changelog has to be restored.
//
// For the same reason, damaged files are not repaired. The first error fails the whole database, and its owner starts
// over with an empty one.
//
// docs/reference/format/streams-state.md describes the keys and the files.
package state

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// Options configure a DB.
type Options struct {
	// Dir is the directory of the database. If it is empty, the database is in memory.
	Dir string
	// MemoryBytes is for Pebble's block cache and memtables together.
	MemoryBytes int64
	// SpareCacheBytes is how much UseSpareCache can add to the block cache.
	SpareCacheBytes int64
	// Logger receives Pebble's errors.
	Logger *slog.Logger
	// NoStores only locks the directory, which saves Pebble's memory and files. No store may then be used.
	NoStores bool
}

const (
	// formatVersion is fixed, so that an update of the library does not keep an older build from opening the directory.
	formatVersion = pebble.FormatColumnarBlocks
	// maxSublevels is the depth of level 0 at which writers wait for a compaction.
	maxSublevels = 40
)

// DB holds all stores of a process. It is safe for concurrent use.
type DB struct {
	pebble *pebble.DB // nil with NoStores
	lock   io.Closer  // of the directory, if there is no Pebble to hold it
	health *health
	turn   chan struct{} // held by the writer that checks level 0, while the others wait

	fs           guardedFS
	dir          string
	tableOptions sstable.WriterOptions // for a Loader
	loadFiles    atomic.Int64          // counts the files of all Loaders

	spare     spareCache
	snapshots snapshots
	runFiles  *runFiles
	// garbage has the run files that the last checkpoint has found. They can be removed once checkpointed is closed.
	garbage      []uint64
	checkpointed <-chan struct{}
	written      atomic.Bool // since the last checkpoint
}

// Open opens or creates a database. The error wraps ErrDamaged if that is the reason.
func Open(o Options) (*DB, error) {
	var fs vfs.FS = bufferedFS{vfs.Default}
	if o.Dir == "" {
		fs = vfs.NewMem()
	}

	if o.NoStores {
		return openWithoutStores(o, fs)
	}
	return open(o, fs)
}

// openWithoutStores takes Pebble's lock, so that it also keeps out an instance that has stores.
func openWithoutStores(o Options, fs vfs.FS) (*DB, error) {
	db := &DB{health: newHealth(o.Logger)}

	err := fs.MkdirAll(o.Dir, 0o755)
	if err == nil {
		db.lock, err = pebble.LockDirectory(o.Dir, fs)
	}
	if db.health.check(err) != nil {
		return nil, fmt.Errorf("open the state in %s: %w", o.Dir, db.health.failure.Err)
	}

	return db, nil
}

func open(o Options, fs vfs.FS) (*DB, error) {
	h := newHealth(o.Logger)
	names, _ := fs.List(o.Dir) // Pebble reports the errors that matter
	guarded := guardedFS{fs, h}
	files := newRunFiles(guarded, o.Dir)
	cache := pebble.NewCache(o.MemoryBytes + o.SpareCacheBytes)
	defer cache.Unref()

	options := &pebble.Options{
		DisableWAL: true,
		// Pebble charges its memtables to the cache.
		Cache:                       cache,
		MemTableSize:                uint64(min(max(o.MemoryBytes/3, 512<<10), 64<<20)),
		MemTableStopWritesThreshold: 2,
		L0CompactionThreshold:       16,            // fewer rewrites; the Bloom filters keep reads cheap
		L0StopWritesThreshold:       math.MaxInt32, // see awaitCompaction
		FormatMajorVersion:          formatVersion,
		// Otherwise Pebble would silently delete tables without a manifest.
		ErrorIfNotExists: slices.ContainsFunc(names, isTable),
		FS:               runSyncingFS{guarded, files},
		EventListener:    h.listener(),
		Logger:           h,
	}
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // the other levels inherit it
	options.Levels[0].BlockSize = 8 << 10                   // also inherited; cheaper to write than 4 KiB, and hardly slower to read
	// The first level is small and short-lived, so compressing it would gain little.
	options.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	options.Levels[1].Compression = func() *sstable.CompressionProfile { return sstable.SnappyCompression }
	options.Experimental.DisableIngestAsFlushable = func() bool { return true } // that needs a write-ahead log
	options.EnsureDefaults()

	// The default scheduler wakes every 100 ms to see whether more compactions are allowed, and that number never changes here.
	options.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()

	db, err := pebble.Open(o.Dir, options)
	if err == nil {
		_ = h.check(cmp.Or(files.recover(db, names), removeLoadFiles(guarded, o.Dir, names)))
	}
	if h.check(err) != nil {
		if err == nil {
			_ = db.Close()
		}
		return nil, fmt.Errorf("open the state in %s: %w", o.Dir, h.failure.Err)
	}

	// These are not the options of the lowest level, whose tables hide their deletions.
	tableOptions := options.MakeWriterOptions(1, db.TableFormat())
	return &DB{
		spare:        spareCache{cache: cache, bytes: o.SpareCacheBytes, release: cache.Reserve(int(o.SpareCacheBytes))},
		pebble:       db,
		health:       h,
		turn:         make(chan struct{}, 1),
		fs:           guarded,
		dir:          o.Dir,
		tableOptions: tableOptions,
		runFiles:     files,
	}, nil
}

// spareCache is the part of the block cache that is only used on request.
type spareCache struct {
	cache *pebble.Cache
	bytes int64
	// release ends the reservation of what is unused.
	release func()
}

// UseSpareCache makes the block cache larger than Options.MemoryBytes by some bytes. Only one goroutine may call it.
func (db *DB) UseSpareCache(bytes int64) {
	s := &db.spare
	s.release()
	s.release = s.cache.Reserve(int(max(s.bytes-bytes, 0)))
}

// Failed returns a channel that is closed when the database fails, in a call or in the background.
func (db *DB) Failed() <-chan struct{} { return db.health.failed }

// Err returns the first *Failure of the database, or nil. It wraps ErrDamaged if that is the reason. After a failure, writes are
// refused, and nothing that was read may be relied on.
func (db *DB) Err() error { return db.health.check(nil) }

// Checkpoint starts writing all commits to disk, which shortens the restoration after a crash. It also removes the run
// files that were no longer needed at the last checkpoint. Only one goroutine may call it.
func (db *DB) Checkpoint() (err error) {
	select {
	case <-db.checkpointed:
		if err := db.runFiles.remove(db.garbage); err != nil {
			return db.health.check(err)
		}
	default:
	}

	// A flush takes a second memtable, even if the first is empty.
	written := db.written.Swap(false)
	db.garbage, err = db.runFiles.garbage(db.pebble)
	if err == nil && (written || len(db.garbage) > 0) {
		db.checkpointed, err = db.pebble.AsyncFlush()
	}
	return db.health.check(err)
}

// Close writes all commits to disk unless the database has failed, and closes it. It returns the first failure.
func (db *DB) Close() error {
	if db.pebble == nil {
		return db.lock.Close()
	}

	db.snapshots.close()
	db.health.unlessFailed(db.pebble.Flush)
	db.health.unlessFailed(func() error {
		garbage, err := db.runFiles.garbage(db.pebble)
		return cmp.Or(err, db.runFiles.remove(garbage))
	})

	err := db.pebble.Close()
	return cmp.Or(db.Err(), err)
}

// write commits a batch.
func (db *DB) write(batch *pebble.Batch) error {
	db.awaitCompaction()
	db.health.unlessFailed(func() error { return batch.Commit(pebble.NoSync) })
	db.written.Store(true)
	return db.Err()
}

// awaitCompaction waits while level 0 is too deep. Pebble's own wait would never end if a damaged table made compactions fail.
func (db *DB) awaitCompaction() {
	db.turn <- struct{}{}
	defer func() { <-db.turn }()

	select {
	case <-db.health.flushed:
	default:
		return
	}
	for db.Err() == nil && db.pebble.Metrics().Levels[0].Sublevels >= maxSublevels {
		select {
		case <-db.health.compacted:
		case <-db.health.failed:
		}
	}
}

// Entry is a key of a store with its value.
type Entry struct {
	Key, Value []byte
	Timestamp  int64 // in ms since 1970
}

// Reader reads a partition of a store. Its results are valid until the next call, or the next step of an iteration. If the
// database fails, its methods panic with a *Failure.
type Reader interface {
	// Get returns the entry with a key, and whether it exists.
	Get(key []byte) (Entry, bool)
	// Scan iterates over the entries from a key up to, and not including, another. nil means no bound. It does not see what is
	// written meanwhile.
	Scan(from, to []byte) iter.Seq[Entry]
	// ScanBackward is Scan in descending order.
	ScanBackward(from, to []byte) iter.Seq[Entry]
}

// Failure is the value of a panic for an error of the database.
type Failure struct{ Err error }

// Error describes the failure.
func (f *Failure) Error() string { return "the local state failed: " + f.Err.Error() }

// Unwrap returns Pebble's error.
func (f *Failure) Unwrap() error { return f.Err }

// Committed returns a Reader for what was committed to a partition of a store. One goroutine may use it.
func (db *DB) Committed(spec *Spec, partition int32) Reader {
	return &view{source: db.pebble, health: db.health, prefix: spec.dataPrefix(partition)}
}

// view reads one partition of a store from the database or a batch.
type view struct {
	source     pebble.Reader
	finder     *finder // replaces the source for Get, unless it is nil
	health     *health
	prefix     []byte
	key, value []byte // reused
	// If keepIterator is set, idle is the iterator of the last scan. It saves opening the same files again.
	keepIterator bool
	idle         *pebble.Iterator
	bounds       pebble.IterOptions
}

// fullKey returns the key in the database. It is valid until the next call.
func (v *view) fullKey(key []byte) []byte {
	v.key = append(append(v.key[:0], v.prefix...), key...)
	return v.key
}

// Get implements Reader.
func (v *view) Get(key []byte) (Entry, bool) {
	stored, closer, err := v.lookUp(v.fullKey(key))
	if errors.Is(err, pebble.ErrNotFound) {
		return Entry{}, false
	}
	v.health.must(err)
	v.value = append(v.value[:0], stored...)
	v.health.must(closer.Close())
	return decodeEntry(key, v.value), true
}

func (v *view) lookUp(key []byte) ([]byte, io.Closer, error) {
	if v.finder != nil {
		return v.finder.Get(key)
	}
	return v.source.Get(key)
}

// Scan implements Reader.
func (v *view) Scan(from, to []byte) iter.Seq[Entry] {
	return v.scan(from, to, (*pebble.Iterator).First, (*pebble.Iterator).Next)
}

// ScanBackward implements Reader.
func (v *view) ScanBackward(from, to []byte) iter.Seq[Entry] {
	return v.scan(from, to, (*pebble.Iterator).Last, (*pebble.Iterator).Prev)
}

func (v *view) scan(from, to []byte, first, next func(*pebble.Iterator) bool) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if to != nil && string(from) >= string(to) {
			return
		}
		it := v.iterator(from, to)
		defer v.release(it)
		for ok := first(it); ok; ok = next(it) {
			stored, err := it.ValueAndErr()
			v.health.must(err)
			if !yield(decodeEntry(it.Key()[len(v.prefix):], stored)) {
				return
			}
		}
	}
}

func (v *view) iterator(from, to []byte) *pebble.Iterator {
	v.bounds = pebble.IterOptions{LowerBound: slices.Concat(v.prefix, from), UpperBound: upperBound(v.prefix, to)}
	if it := v.idle; it != nil {
		v.idle = nil
		it.SetOptions(&v.bounds) // which also lets it see the batch as it is now
		return it
	}
	it, err := v.source.NewIter(&v.bounds)
	v.health.must(err)
	return it
}

func (v *view) release(it *pebble.Iterator) {
	if v.keepIterator && v.idle == nil && it.Error() == nil {
		v.idle = it
	} else {
		v.health.must(it.Close())
	}
}

// closeIdle must be called before the batch or the store's part of the database changes in any other way than by staging.
func (v *view) closeIdle() {
	if v.idle != nil {
		_ = v.idle.Close() // it had no error
		v.idle = nil
	}
}

// upperBound returns the key in the database for the end of a range. A prefix ends with a letter, so it can be incremented.
func upperBound(prefix, to []byte) []byte {
	bound := slices.Concat(prefix, to)
	if to == nil {
		bound[len(bound)-1]++
	}
	return bound
}

func appendStored(dst, value []byte, timestamp int64) []byte {
	return append(binary.BigEndian.AppendUint64(dst, uint64(timestamp)), value...)
}

func decodeEntry(key, stored []byte) Entry {
	return Entry{Key: key, Value: stored[8:], Timestamp: int64(binary.BigEndian.Uint64(stored))}
}
