package iceberg

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/bloom"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

const (
	// indexBytes is the memory of a task's indexes. Pebble charges its memtables to its cache.
	indexBytes    = 16 << 20
	memtableBytes = indexBytes / 4
	// indexPattern names the directories of indexes among the temporary files.
	indexPattern = "klamm-index-*"
)

// indexes is a local database with the indexes of all tables of a task. It is only a cache, and is deleted with the task.
// It is safe for concurrent use.
type indexes struct {
	// health ends with the first failure of Pebble's own goroutines.
	health context.Context
	fail   context.CancelCauseFunc

	mu     sync.Mutex // guards what follows
	db     *pebble.DB // nil until a table needs it
	dir    string
	opened uint32 // counts the indexes
}

func newIndexes() *indexes {
	x := new(indexes)
	x.health, x.fail = context.WithCancelCause(context.Background())
	return x
}

// open returns an empty index of the files in a view.
func (x *indexes) open(view *snapshot.View) (*index, error) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.db == nil {
		if err := x.create(); err != nil {
			return nil, indexError(err)
		}
	}

	x.opened++
	return newIndex(x, x.opened, view), nil
}

func (x *indexes) create() (err error) {
	removeAbandonedIndexes()
	if x.dir, err = os.MkdirTemp("", indexPattern); err != nil {
		return err
	}

	cache := pebble.NewCache(indexBytes)
	defer cache.Unref()

	options := &pebble.Options{
		Cache:                 cache,
		DisableWAL:            true,
		MemTableSize:          memtableBytes,
		L0CompactionThreshold: 8,
		FormatMajorVersion:    pebble.FormatNewest,

		// Pebble's own waits would never end on a full disk, and its own handlers would end the process.
		L0StopWritesThreshold:       math.MaxInt32,
		MemTableStopWritesThreshold: math.MaxInt32,
		Logger:                      pebbleLogger{fail: x.fail},
		EventListener: &pebble.EventListener{
			DataCorruption: func(info pebble.DataCorruptionInfo) { x.fail(info.Details) },
			BackgroundError: func(err error) {
				if !errors.Is(err, pebble.ErrCancelledCompaction) {
					x.fail(err)
				}
			},
		},
	}
	options.Levels[0].FilterPolicy = bloom.FilterPolicy(10) // the other levels inherit these
	options.Levels[0].BlockSize = 16 << 10
	options.Levels[0].Compression = func() *sstable.CompressionProfile { return sstable.NoCompression }
	options.EnsureDefaults()

	// The default scheduler wakes every 100 ms.
	options.Experimental.CompactionScheduler = pebble.NewConcurrencyLimitSchedulerWithNoPeriodicGrantingForTest()

	if x.db, err = pebble.Open(x.dir, options); err != nil {
		return errors.Join(err, os.RemoveAll(x.dir))
	}
	return nil
}

// write applies a batch. After a large one it waits until that is on disk, so that batches cannot pile up in memory.
func (x *indexes) write(batch *pebble.Batch) error {
	isLarge := batch.Len() > memtableBytes/8
	if err := batch.Commit(pebble.NoSync); err != nil || !isLarge {
		return indexError(err)
	}

	flushed, err := x.db.AsyncFlush()
	if err != nil {
		return indexError(err)
	}

	select {
	case <-flushed:
	case <-x.health.Done():
	}
	return x.err()
}

// err returns the failure after which the indexes cannot be trusted, or nil.
func (x *indexes) err() error { return indexError(context.Cause(x.health)) }

// bytes returns the memory that the indexes take.
func (x *indexes) bytes() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()

	if x.db == nil {
		return 0
	}
	return indexBytes
}

func (x *indexes) close() error {
	if x.db == nil {
		return nil
	}
	return errors.Join(x.db.Close(), os.RemoveAll(x.dir))
}

// removeAbandonedIndexes deletes the indexes of processes that were killed. One that is in use is locked, or is about to be.
func removeAbandonedIndexes() {
	dirs, _ := filepath.Glob(filepath.Join(os.TempDir(), indexPattern))
	for _, dir := range dirs {
		if info, err := os.Lstat(dir); err != nil || !info.IsDir() || time.Since(info.ModTime()) < time.Minute {
			continue
		}

		if lock, err := pebble.LockDirectory(dir, vfs.Default); err == nil {
			_ = lock.Close()
			_ = os.RemoveAll(dir) // the next task tries again
		}
	}
}

func indexError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("the index of its keys in %s: %w; make room there, or set the worker's TMPDIR", os.TempDir(), err)
}

// pebbleLogger drops Pebble's reports, except those after which it would end the process.
type pebbleLogger struct{ fail context.CancelCauseFunc }

// Infof implements pebble.Logger.
func (pebbleLogger) Infof(string, ...any) {}

// Errorf implements pebble.Logger.
func (pebbleLogger) Errorf(string, ...any) {}

// Fatalf implements pebble.Logger.
func (l pebbleLogger) Fatalf(format string, args ...any) { l.fail(fmt.Errorf(format, args...)) }
