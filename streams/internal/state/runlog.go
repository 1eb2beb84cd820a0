package state

import (
	"fmt"
	"io"

	"github.com/cockroachdb/pebble/v2/vfs"
)

const (
	// fullFileBytes is the size from which a run file takes no more commits.
	fullFileBytes = 64 << 20
	// keptBufferBytes is the size up to which a buffer is kept even if it was not needed.
	keptBufferBytes = 4 << 10
)

// runLog writes and reads the run files of a partition of a store. It never appends to a file from before it was
// opened, because that may end with records whose commit has failed.
type runLog struct {
	txn   *Txn
	files *runFiles

	file    uint64   // the one that takes new records, or 0
	writer  vfs.File // nil until the file is first written
	written int64
	tail    []byte // the uncommitted records, which belong after written

	readerFile uint64
	reader     vfs.File // the earlier file that was read last, or nil
	record     []byte   // reused
}

// end returns the place of the next record.
func (l *runLog) end() (file uint64, offset int64) {
	if l.file == 0 {
		l.file = l.files.reserve()
	}
	return l.file, l.written + int64(len(l.tail))
}

// append adds a record to the tail, and returns its size.
func (l *runLog) append(r JoinRecord) int {
	file, offset := l.end()
	before := len(l.tail)
	l.tail = appendRecord(l.tail, r, file, offset)
	return len(l.tail) - before
}

// uncommitted passes the records of the tail to f.
func (l *runLog) uncommitted(f func(encodedRecord)) {
	for rest := l.tail; len(rest) > 0; {
		record := firstRecord(rest)
		f(record)
		rest = rest[len(record):]
	}
}

// write appends the tail to the file. An error fails the database.
func (l *runLog) write() {
	if len(l.tail) > 0 {
		if l.writer == nil {
			l.writer = l.files.create(l.file)
		}
		_, _ = l.writer.Write(l.tail)
		l.written += int64(len(l.tail))
		l.files.noteWritten(l.file)
	}

	if cap(l.tail) > 3*len(l.tail)+keptBufferBytes {
		l.tail = nil
	}
	l.tail = l.tail[:0]
	if cap(l.record) > keptBufferBytes {
		l.record = nil
	}
}

func (l *runLog) isFull() bool { return l.written >= fullFileBytes }

// endFile makes the next record start a new file. The database must describe the runs that are to be kept.
func (l *runLog) endFile() {
	if l.writer != nil {
		_ = l.writer.Close() // an error fails the database
	}
	l.files.release(l.file)

	l.file, l.written = 0, 0
	l.writer = nil
	l.closeReader() // its file may have expired
}

// readRecord returns a record that is valid until the next call of any method.
func (l *runLog) readRecord(file uint64, offset int64, size int) (encodedRecord, error) {
	if file == l.file && offset >= l.written {
		return l.tail[offset-l.written:][:size:size], nil
	}

	l.record = l.record[:0]
	for len(l.record) < size {
		at := offset + int64(len(l.record))
		from := int(at % pageBytes)
		to := min(from+size-len(l.record), pageBytes)

		p := l.txn.page(file, at-int64(from))
		if len(p.data) < to {
			n, err := l.readAt(file, p.data[:pageBytes], p.offset, to)
			if err != nil {
				return nil, err
			}
			p.data = p.data[:n]
		}
		l.record = append(l.record, p.data[from:to]...)
	}

	record := firstRecord(l.record)
	if !record.isIntact(file, offset) {
		return nil, l.damaged(file, offset)
	}
	return record, nil
}

// readRun passes the records of a committed run to f, which may keep them.
func (l *runLog) readRun(r *run, f func(record encodedRecord, offset int64)) error {
	data := make([]byte, r.end-r.start)
	if _, err := l.readAt(r.file, data, r.start, len(data)); err != nil {
		return err
	}

	for offset := r.start; offset < r.end; {
		record := firstRecord(data[offset-r.start:])
		if !record.isIntact(r.file, offset) {
			return l.damaged(r.file, offset)
		}

		f(record, offset)
		offset += int64(len(record))
	}
	return nil
}

// readAt reads at least minBytes from a file.
func (l *runLog) readAt(file uint64, p []byte, offset int64, minBytes int) (int, error) {
	f, err := l.open(file)
	if err != nil {
		return 0, err
	}

	n, err := f.ReadAt(p, offset)
	if err != nil && err != io.EOF {
		return 0, err
	}
	if n < minBytes {
		return 0, fmt.Errorf("%s ends before offset %d", l.files.path(file), offset+int64(minBytes))
	}
	return n, nil
}

func (l *runLog) open(file uint64) (vfs.File, error) {
	if file == l.file {
		return l.writer, nil
	}
	if l.reader != nil && file == l.readerFile {
		return l.reader, nil
	}

	l.closeReader()
	f, err := l.files.fs.Open(l.files.path(file))
	if err != nil {
		return nil, err
	}
	l.reader, l.readerFile = f, file
	return f, nil
}

func (l *runLog) closeReader() {
	if l.reader != nil {
		_ = l.reader.Close() // it was only read
		l.reader = nil
	}
}

func (l *runLog) damaged(file uint64, offset int64) error {
	return fmt.Errorf("%s: the record at offset %d has a wrong checksum", l.files.path(file), offset)
}
