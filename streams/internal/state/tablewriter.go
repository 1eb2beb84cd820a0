package state

import (
	"bufio"
	"cmp"
	"errors"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// tableBytes is how much of the keys and values goes into a table. Its filter has to fit easily into the block
	// cache.
	tableBytes = 16 << 20
	// tableKeys limits the filter if they are small.
	tableKeys = 128 << 10
	// firstTableBytes is enough to tell whether compression pays.
	firstTableBytes = 1 << 20
	// writeBackBytes lets the disk work while a table is written, so that the final sync is short.
	writeBackBytes = 1 << 20
)

// tableWriter writes ascending keys to tables that Pebble can ingest.
type tableWriter struct {
	options sstable.WriterOptions
	create  func() (path string, file vfs.File)
	// prefixBytes is how much all keys share. A table hardly stores that, even without compression.
	prefixBytes int

	paths []string
	err   error // the first one of finish

	table       *sstable.Writer // nil between tables
	bytes, keys int             // in that table
}

// add sets a key, or deletes it if value is empty.
func (w *tableWriter) add(key, value []byte) error {
	if w.table == nil {
		path, file := w.create()
		file = vfs.NewSyncingFile(file, vfs.SyncingFileOptions{BytesPerSync: writeBackBytes})
		w.paths = append(w.paths, path)
		w.table = sstable.NewWriter(tableFile{&bufferedFile{file, bufio.NewWriterSize(file, writeBufferBytes)}}, w.options)
	}

	w.bytes += len(key) - w.prefixBytes + len(value)
	w.keys++
	if len(value) == 0 {
		return w.table.Delete(key)
	}
	return w.table.Set(key, value)
}

func (w *tableWriter) isFull() bool {
	return w.bytes >= tableBytes || w.keys >= tableKeys || w.bytes >= firstTableBytes && len(w.paths) == 1
}

// finish ends the current table, if there is one, and syncs it.
func (w *tableWriter) finish() {
	if w.table == nil {
		return
	}
	w.err = cmp.Or(w.err, w.table.Close())

	// Compression is slowest where it saves least, and then takes a fifth of a restoration.
	if written, err := w.table.Metadata(); err == nil && written.Size > uint64(w.bytes)*2/3 {
		w.options.Compression = sstable.NoCompression
	}

	w.table = nil
	w.bytes, w.keys = 0, 0
}

// tableFile implements Pebble's objstorage.Writable.
type tableFile struct{ file vfs.File }

func (f tableFile) Write(p []byte) error {
	_, err := f.file.Write(p)
	return err
}

func (f tableFile) Finish() error { return errors.Join(f.file.Sync(), f.file.Close()) }

func (f tableFile) Abort() { _ = f.file.Close() }
