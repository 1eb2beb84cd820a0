package state

import (
	"context"
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// loadFileSuffix ends the names of a Loader's temporary files.
	loadFileSuffix = ".load"
	// maxParts is how many sorted parts are merged at a time. Each gets its share of the memory for reading.
	maxParts = 128
	// sortedEntryBytes is what sorting takes for an entry.
	sortedEntryBytes = 36
)

// Loader restores a large part of a changelog with an external sort, and hands Pebble finished tables. With Restore,
// Pebble would write each record several times. One goroutine may use a Loader, and nothing else may change its store
// meanwhile.
type Loader struct {
	db          *DB
	spec        *Spec
	partition   int32
	memoryBytes int

	buffer  []byte   // the entries that are not in a part yet
	offsets []uint32 // where each begins
	sorter  sorter
	parts   *sortedParts // nil before the first one
	newest  int64        // the highest timestamp so far
	files   []string     // to remove
}

// NewLoader returns a Loader for a partition of a store that takes about memoryBytes. The caller must close it.
func (db *DB) NewLoader(spec *Spec, partition int32, memoryBytes int) *Loader {
	memoryBytes = min(memoryBytes, 1<<30) // an offset has 32 bits
	return &Loader{db: db, spec: spec, partition: partition, memoryBytes: memoryBytes}
}

// Add copies the changelog's next records, which are from before an offset. It overwrites records.
func (l *Loader) Add(records []Entry, before int64) error {
	newest, err := toLocal(l.spec, records, before)
	if err != nil {
		return err
	}
	l.newest = max(l.newest, newest)

	for _, e := range records {
		l.add(e)
		if indexKey := l.spec.Layout.IndexKey; indexKey != nil {
			l.add(Entry{Key: indexKey(e.Key), Value: e.Value[:0], Timestamp: e.Timestamp}) // nil stays nil
		}
	}
	return l.db.Err()
}

// Full reports whether the records should be committed now.
func (l *Loader) Full() bool { return l.parts != nil && len(l.parts.parts) >= maxParts }

// Commit applies the records that were added, and stores the position after them. Both take effect together, even in a
// crash. clock is as in RestoreAt. If ctx ends, nothing is applied. After an error, only Close may be called.
func (l *Loader) Commit(ctx context.Context, after Position, clock int64) error {
	defer l.Close()

	l.writePart()
	tables, err := l.writeTables(ctx, after)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if err := l.db.health.check(err); err != nil {
		return err
	}

	l.db.awaitCompaction()
	l.db.health.unlessFailed(func() error { return l.db.pebble.Ingest(context.WithoutCancel(ctx), tables) })
	if err := l.db.Err(); err != nil {
		return err
	}

	batch := l.db.pebble.NewBatch()
	defer batch.Close()
	l.db.expireRestored(batch, l.spec, l.partition, min(l.newest, clock))
	return l.db.write(batch)
}

// Close drops the records that were not committed.
func (l *Loader) Close() {
	if l.parts != nil {
		_ = l.parts.file.Close() // an error fails the database
		l.parts = nil
	}

	for _, path := range l.files {
		_ = l.db.fs.Remove(path) // Pebble has taken the tables, and Open removes what is left
	}
	l.files = nil
}

func (l *Loader) add(e Entry) {
	size := loadedHeaderBytes + len(e.Key) + 8 + len(e.Value)
	if len(l.buffer) > 0 && len(l.buffer)+size+sortedEntryBytes*len(l.offsets) > l.memoryBytes {
		l.writePart()
	}
	if l.buffer == nil {
		l.buffer = make([]byte, 0, l.memoryBytes)
	}

	l.offsets = append(l.offsets, uint32(len(l.buffer)))
	l.buffer = appendLoaded(l.buffer, e)
}

// writePart sorts the buffer, and moves it to the file. An error fails the database.
func (l *Loader) writePart() {
	if l.parts == nil {
		_, file := l.create()
		l.parts = newSortedParts(file)
	}

	entry := func(i int) loadedEntry { return l.buffer[l.offsets[i]:] }
	for _, at := range l.sorter.sort(len(l.offsets), func(i int) []byte { return entry(i).key() }) {
		l.parts.write(entry(at.index))
	}
	l.parts.endPart()

	l.buffer, l.offsets = l.buffer[:0], l.offsets[:0]
}

// writeTables merges the parts into tables that end with the position, and returns their paths.
func (l *Loader) writeTables(ctx context.Context, after Position) ([]string, error) {
	v := view{prefix: l.spec.dataPrefix(l.partition)}
	tables := tableWriter{options: l.db.tableOptions, create: l.create, prefixBytes: len(v.prefix)}
	defer tables.finish()

	err := l.parts.merge(l.buffer[:cap(l.buffer)], func(e loadedEntry) error {
		if tables.isFull() {
			tables.finish()
			if err := ctx.Err(); err != nil {
				return err
			}
		}
		return tables.add(v.fullKey(e.key()), e.stored())
	})
	if err != nil {
		return nil, err
	}

	if err := tables.add(l.spec.positionKey(l.partition), encodePosition(l.spec, after)); err != nil {
		return nil, err
	}
	tables.finish()
	return tables.paths, tables.err
}

// create creates a temporary file. Errors of this call and of writes fail the database, and are not returned.
func (l *Loader) create() (string, vfs.File) {
	path := l.db.fs.PathJoin(l.db.dir, fmt.Sprintf("%06d%s", l.db.loadFiles.Add(1), loadFileSuffix))
	l.files = append(l.files, path)
	file, _ := l.db.fs.Create(path, vfs.WriteCategoryUnspecified)
	return path, file
}

// removeLoadFiles removes the temporary files that a crash has left in a directory with some names.
func removeLoadFiles(fs vfs.FS, dir string, names []string) error {
	for _, name := range names {
		if !strings.HasSuffix(name, loadFileSuffix) {
			continue
		}
		if err := fs.Remove(fs.PathJoin(dir, name)); err != nil {
			return err
		}
	}
	return nil
}

// loadedHeaderBytes is for the length of the key, and the length of the stored value, which is 0 for a deletion.
const loadedHeaderBytes = 8

// loadedEntry begins with an entry in a Loader's format.
type loadedEntry []byte

func appendLoaded(dst []byte, e Entry) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(e.Key)))
	if e.Value == nil {
		return append(binary.BigEndian.AppendUint32(dst, 0), e.Key...)
	}

	dst = binary.BigEndian.AppendUint32(dst, uint32(8+len(e.Value)))
	return appendStored(append(dst, e.Key...), e.Value, e.Timestamp)
}

// size needs only the header.
func (e loadedEntry) size() int { return e.keyEnd() + int(binary.BigEndian.Uint32(e[4:])) }

func (e loadedEntry) keyEnd() int { return loadedHeaderBytes + int(binary.BigEndian.Uint32(e)) }

func (e loadedEntry) key() []byte { return e[loadedHeaderBytes:e.keyEnd()] }

// stored returns the timestamp and the value. It is empty for a deletion.
func (e loadedEntry) stored() []byte { return e[e.keyEnd():e.size()] }
