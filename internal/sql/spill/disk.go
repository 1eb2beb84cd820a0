// Package spill holds the rows of a query in memory, and on disk once they exceed its budget.
package spill

import (
	"cmp"
	"fmt"
	"os"
	"sync/atomic"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/sqlstate"
)

// pageBytes is the unit in which a file is allocated, read and written.
const pageBytes = 16 << 10

// ErrDisk is wrapped by the error of a query that cannot write its rows to disk.
var ErrDisk = sqlstate.DiskFull.Errorf("the query's rows fit neither in memory nor on disk")

// ErrMemory is wrapped by the error of a query that needs more memory than it may have.
var ErrMemory = sqlstate.OutOfMemory.Errorf("the query needs too much memory")

// NeverFits marks a lack of memory or disk space that the query would also meet on an idle server. Clients do not retry its code.
func NeverFits(err error) error { return sqlstate.ProgramLimitExceeded.Wrap(err) }

// Disk is the space that all queries share. It is safe for concurrent use.
type Disk struct {
	dir   string
	limit int64
	used  atomic.Int64
}

// NewDisk returns a Disk of up to some bytes. It creates the directory when a query first needs it. An empty one means
// the system's directory for temporary files.
func NewDisk(dir string, bytes int64) *Disk {
	return &Disk{dir: cmp.Or(dir, os.TempDir()), limit: bytes}
}

// Used returns the bytes that running queries have on disk.
func (d *Disk) Used() int64 { return d.used.Load() }

// file has the pages of one query. The system removes it when it is closed, so a crash leaves nothing behind.
type file struct {
	disk  *Disk
	f     *os.File // nil until the first write
	pages int64
	free  []int64
}

// write stores up to pageBytes in an unused page, and returns its number.
func (f *file) write(data []byte) (int64, error) {
	page, err := f.allocate()
	if err != nil {
		return 0, err
	}

	if _, err := f.f.WriteAt(data, page*pageBytes); err != nil {
		return 0, f.failure(err)
	}
	return page, nil
}

func (f *file) allocate() (page int64, err error) {
	if last := len(f.free) - 1; last >= 0 {
		page = f.free[last]
		f.free = f.free[:last]
		return page, nil
	}

	if f.f == nil {
		if err := os.MkdirAll(f.disk.dir, 0o700); err != nil {
			return 0, f.failure(err)
		}
		if f.f, err = createTemporary(f.disk.dir); err != nil {
			return 0, f.failure(err)
		}
	}

	f.pages++
	used := f.disk.used.Add(pageBytes)
	if used <= f.disk.limit {
		return f.pages - 1, nil
	}

	err = fmt.Errorf("%w: all queries together may have %s there; add WHERE or LIMIT, select fewer columns, "+
		"or raise klamm.spill.bytes", ErrDisk, humanize.Bytes(f.disk.limit))
	if !budget.IsContended(used-f.pages*pageBytes, f.disk.limit) {
		err = NeverFits(err)
	}
	return 0, err
}

func (f *file) failure(err error) error {
	return fmt.Errorf("%w: %w; make room in %s, or set klamm.spill.dir to another directory", ErrDisk, err, f.disk.dir)
}

func (f *file) read(page int64, into []byte) error {
	if _, err := f.f.ReadAt(into, page*pageBytes); err != nil {
		return fmt.Errorf("read the rows that the query has written to %s: %w", f.disk.dir, err)
	}
	return nil
}

func (f *file) close() {
	if f.f != nil {
		_ = f.f.Close() // nothing in it is needed any more
	}

	f.disk.used.Add(-f.pages * pageBytes)
	*f = file{disk: f.disk}
}
