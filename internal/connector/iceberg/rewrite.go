package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/catalog"
	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// rewrite replaces files of a table with fewer ones that have the same rows.
type rewrite struct {
	table *table // not for write
	// base is the table as it was when the rewrite was planned.
	base    *catalog.Table
	encoder *rows.Encoder
	began   time.Time

	merges, deleteMerges []*merge
	// remaining has the data files that the rewrite keeps, by location. Only their deletes are kept.
	remaining map[string]*snapshot.File
}

// merge turns files of one partition into one file, or into none if nothing of them is left.
type merge struct {
	inputs []input
	output ice.DataFile
}

// input is a file, with the rows that were deleted when its merge was planned.
type input struct {
	*snapshot.File
	dropped *snapshot.Positions
}

// unreadableFile is a file of another program, whose rows a merge could change.
type unreadableFile struct {
	error
	location string
}

// newMerge keeps the files ordered by age, which is also the order of their rows.
func newMerge(files []candidate) *merge {
	m := new(merge)
	for _, c := range files {
		m.inputs = append(m.inputs, input{File: c.File, dropped: c.Deleted().Clone()})
	}

	slices.SortStableFunc(m.inputs, func(a, b input) int { return cmp.Compare(a.Sequence, b.Sequence) })
	return m
}

// write stores the new files.
func (r *rewrite) write(ctx context.Context) error {
	for _, m := range r.merges {
		if err := r.writeRows(ctx, m); err != nil {
			return err
		}
	}

	for _, m := range r.deleteMerges {
		if err := r.writeDeletes(ctx, m); err != nil {
			return err
		}
	}
	return nil
}

func (r *rewrite) writeRows(ctx context.Context, m *merge) (err error) {
	w := r.encoder.NewWriter(os.TempDir())
	defer w.Discard()

	for _, in := range m.inputs {
		if in.dropped.Count() < in.Rows {
			if err := r.copyRows(ctx, in, w); err != nil {
				return err
			}
		}
	}

	if w.Rows() > 0 {
		m.output, err = finishAndUpload(ctx, r.base, w, m.inputs[0].Partition)
	}
	return err
}

func (r *rewrite) copyRows(ctx context.Context, in input, w *rows.Writer) error {
	var read int64
	err := in.Read(ctx, r.base.Files, func(content io.ReaderAt, size int64) error {
		return r.encoder.Read(content, size, func(position int64, data []byte) error {
			read++
			if in.dropped.Has(position) {
				return nil
			}

			w.Add(data)
			return spillIfLarge(w)
		})
	})

	switch {
	case errors.Is(err, rows.ErrForeign):
		return unreadableFile{error: err, location: in.Location}
	case err == nil && read != in.Rows:
		return fmt.Errorf("the file %s has %d rows, and its manifest says %d", in.Location, read, in.Rows)
	}
	return err
}

func (r *rewrite) writeDeletes(ctx context.Context, m *merge) error {
	partition := m.inputs[0].Partition

	kept := deletions{}
	for _, in := range m.inputs {
		err := in.VisitDeletes(ctx, r.base.Files, r.remaining, func(f *snapshot.File, position int64) {
			kept.add(partition, f.Location, position)
		})
		if err != nil {
			return err
		}
	}

	stored, err := kept.upload(ctx, r.base)
	if len(stored) > 0 {
		m.output = stored[0]
	}
	return err
}

// commit swaps the files, unless another program has removed one of them meanwhile. After any error it gives up, because the next
// plan starts from whatever the table then has.
func (r *rewrite) commit(ctx context.Context) error {
	t := r.table

	for {
		if t.isStale {
			if err := t.load(ctx); err != nil {
				return err
			}
		}

		update, isValid, err := r.update(ctx)
		if err == nil && !isValid {
			return nil
		}
		if err == nil {
			err = t.commitSnapshot(ctx, update, t.progress, r.began)
		}
		if err == nil {
			return nil
		}

		if err := t.recoverFrom(ctx, err); err != nil {
			return err
		}
	}
}

// update returns the change to the table's current snapshot.
func (r *rewrite) update(ctx context.Context) (u snapshot.Update, isValid bool, _ error) {
	t := r.table
	if err := t.view.Sync(ctx, t.Table); err != nil || !t.view.KnowsDeletes() {
		return u, false, err
	}

	u.View, u.KeepsRows = &t.view, true
	for _, m := range slices.Concat(r.merges, r.deleteMerges) {
		for _, in := range m.inputs {
			if !t.view.Has(in.File) {
				return u, false, nil
			}
			u.Remove = append(u.Remove, in.File)
		}

		if m.output != nil {
			u.Add = append(u.Add, m.output)
		}
	}

	late := deletions{}
	for _, m := range r.merges {
		m.moveLateDeletes(late)
	}

	stored, err := late.upload(ctx, t.Table)
	u.Add = append(u.Add, stored...)
	return u, true, err
}

// moveLateDeletes deletes the rows of the output that were deleted from the inputs while it was written. Giving up instead would
// starve the maintenance of a table whose updates touch every file.
func (m *merge) moveLateDeletes(late deletions) {
	var first int64 // the output's position of the input's first row
	for _, in := range m.inputs {
		var droppedBefore int64
		for position := range in.Deleted().All() {
			if in.dropped.Has(position) {
				droppedBefore++
			} else {
				late.add(in.Partition, m.output.FilePath(), first+position-droppedBefore)
			}
		}

		first += in.Rows - in.dropped.Count()
	}
}
