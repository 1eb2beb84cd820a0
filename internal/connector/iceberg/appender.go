package iceberg

import (
	"context"
	"errors"
	"os"

	ice "github.com/apache/iceberg-go"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// parallelism is how many files of a table are uploaded at once, and how many tables commit at once.
const parallelism = 4

// appender is the buffer of a table that has a row for each record.
type appender struct {
	table *table
	row   rows.Row

	open map[fileKey]*rows.Writer
	// last is the writer of lastKey, which the next row most likely has too. It may be nil.
	last    *rows.Writer
	lastKey fileKey

	finished []*finishedFile
}

// finishedFile is a data file that waits for its commit.
type finishedFile struct {
	fileKey
	local  *rows.File   // nil once it is stored
	stored ice.DataFile // nil until then
}

func newAppender(t *table) *appender { return &appender{table: t, open: map[fileKey]*rows.Writer{}} }

func (a *appender) add(_ context.Context, c *change) error {
	l := a.table.layout
	if err := l.Encode(&c.Input, &a.row); err != nil {
		return encodingError(err)
	}

	if key := (fileKey{layout: l, partition: a.row.Partition}); a.last == nil || key != a.lastKey {
		if a.open[key] == nil {
			a.open[key] = l.NewWriter(os.TempDir())
		}
		a.last, a.lastKey = a.open[key], key
	}

	a.last.Add(a.row.Data)
	return nil
}

// encodingError marks the errors of an encoder that no other schema mends.
func encodingError(err error) error {
	if errors.Is(err, rows.ErrEvolve) {
		return err
	}
	return badRecord{err}
}

func (a *appender) bytes() (n int64) {
	for _, w := range a.open {
		n += int64(w.Buffered())
	}
	return n
}

func (a *appender) tidy(ctx context.Context, freeMemory bool) (bool, error) {
	limits := a.table.limits
	isCrowded := len(a.open) > limits.openFiles

	var largest *rows.Writer
	for key, w := range a.open {
		if isCrowded || w.Size() >= limits.fileBytes {
			if err := a.finish(key); err != nil {
				return false, err
			}
			continue
		}

		if err := spillIfLarge(w); err != nil {
			return false, err
		}
		if largest == nil || w.Buffered() > largest.Buffered() {
			largest = w
		}
	}

	if freeMemory && largest != nil {
		if err := largest.Spill(); err != nil {
			return false, err
		}
	}

	// The entries of stored files take memory too.
	return len(a.finished) < maxPendingFiles, a.upload(ctx)
}

// maxPendingFiles is how many files wait for a commit before it is made early.
const maxPendingFiles = 2000

func (a *appender) finish(key fileKey) error {
	f, err := a.open[key].Finish()
	if err != nil {
		return err
	}

	delete(a.open, key)
	a.last = nil
	a.finished = append(a.finished, &finishedFile{fileKey: key, local: f})
	return nil
}

// upload stores the finished files.
func (a *appender) upload(ctx context.Context) error {
	var uploads errgroup.Group
	uploads.SetLimit(parallelism)

	for _, f := range a.finished {
		if f.local == nil {
			continue
		}

		partition := f.layout.PartitionValues(f.partition)
		uploads.Go(func() (err error) {
			if f.stored, err = upload(ctx, a.table.Table, f.local, f.layout.spec, partition); err != nil {
				return err
			}

			err, f.local = f.local.Close(), nil
			return err
		})
	}
	return uploads.Wait()
}

func (a *appender) update(ctx context.Context) (u snapshot.Update, _ error) {
	for key := range a.open {
		if err := a.finish(key); err != nil {
			return u, err
		}
	}
	if err := a.upload(ctx); err != nil {
		return u, err
	}

	for _, f := range a.finished {
		u.Add = append(u.Add, f.stored)
	}
	return u, nil
}

func (a *appender) committed(context.Context) error {
	a.close()
	return nil
}

func (a *appender) close() {
	for _, w := range a.open {
		w.Discard()
	}
	for _, f := range a.finished {
		if f.local != nil {
			_ = f.local.Close() // nothing needs the file
		}
	}

	clear(a.open)
	a.last, a.finished = nil, nil
}
