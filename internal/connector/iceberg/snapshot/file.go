package snapshot

import (
	"context"
	"fmt"
	"io"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/warehouse"
)

// File is a file of rows or of deletes, without its statistics, which would take ten times the memory.
// Its exported fields never change.
type File struct {
	Location string
	Content  ice.ManifestEntryContent
	Format   ice.FileFormat
	// Size counts bytes. Rows includes the deleted ones.
	Size, Rows int64
	Partition  *Partition
	// Sequence is the sequence number of its data.
	Sequence int64

	manifest string
	deleted  Positions        // of a data file
	targets  map[string]int64 // of a delete file: the number of its positions in each data file
}

// Partition is a partition of a table. The files of a [View] that are in the same one share the pointer.
type Partition struct {
	SpecID int
	// Values has the value of each partition field, by its id.
	Values map[int]any
}

// Deleted returns the rows of a data file that are deleted in the snapshot of its [View].
// The next [View.Sync] changes the result.
func (f *File) Deleted() *Positions { return &f.deleted }

// Read calls read with the file's content. If the store fails, that is the error, whatever read has made of it, so that an outage
// never passes for a damaged file.
func (f *File) Read(ctx context.Context, files *warehouse.Files, read func(content io.ReaderAt, size int64) error) error {
	content := &remoteFile{ctx: ctx, files: files, File: f}

	err := read(content, f.Size)
	if content.err != nil {
		err = content.err
	}
	if err != nil {
		return fmt.Errorf("read %s: %w", f.Location, err)
	}
	return nil
}

// VisitDeletes calls visit for each row that a file of position deletes applies to, among some data files by their locations.
func (f *File) VisitDeletes(ctx context.Context, files *warehouse.Files, among map[string]*File, visit func(*File, int64)) error {
	var location string
	var target *File

	return f.Read(ctx, files, func(content io.ReaderAt, size int64) error {
		return rows.ReadDeletes(content, size, func(path string, position int64) error {
			if path != location {
				location, target = path, among[path]
			}

			if target != nil && target.Sequence <= f.Sequence && position >= 0 && position < target.Rows {
				visit(target, position)
			}
			return nil
		})
	})
}

// wholeBytes is the size up to which one request for a whole file is quicker than several for its parts.
const wholeBytes = 1 << 20

// remoteFile reads a file in the store.
type remoteFile struct {
	*File
	ctx   context.Context
	files *warehouse.Files
	whole []byte
	err   error
}

// ReadAt implements io.ReaderAt.
func (r *remoteFile) ReadAt(into []byte, offset int64) (int, error) {
	if offset < 0 || offset >= r.Size {
		return 0, io.EOF
	}
	n := int(min(int64(len(into)), r.Size-offset))

	switch {
	case r.err != nil:
	case r.Size > wholeBytes:
		r.err = r.files.GetRange(r.ctx, r.Location, offset, into[:n])
	case r.whole == nil:
		r.whole = make([]byte, r.Size)
		r.err = r.files.GetRange(r.ctx, r.Location, 0, r.whole)
	}
	if r.err != nil {
		return 0, r.err
	}

	if r.whole != nil {
		copy(into, r.whole[offset:])
	}
	if n < len(into) {
		return n, io.EOF
	}
	return n, nil
}
