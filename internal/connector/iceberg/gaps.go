package iceberg

import (
	"cmp"
	"context"
	"errors"
	"io"
	"maps"
	"os"
	"slices"

	"github.com/klamm/klamm/internal/connector/iceberg/rows"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// checkGaps fills the gaps of the encoded row from a key's pending change. Without one, the table must have the key, and the
// commit fills them. That is checked now, because only now can the record be rejected.
func (u *upserter) checkGaps(ctx context.Context, c *change, key []byte, earlier *pending) error {
	missing := badRecord{unavailable.Error(c.Unavailable[0], "the table has no earlier row with its key")}

	switch {
	case earlier != nil && earlier.data != nil:
		return u.fillFromPending(ctx, earlier)
	case earlier != nil || u.truncates:
		return missing
	}

	if err := u.sync(ctx); err != nil {
		return err
	}

	old, err := u.index.get(key)
	if err == nil && old.file == nil {
		return missing
	}
	return err
}

// fillFromPending fills the gaps of the encoded row from an earlier one, which may have another layout.
func (u *upserter) fillFromPending(ctx context.Context, earlier *pending) error {
	l := u.table.layout
	if earlier.layout == l {
		return l.Fill(&u.row, earlier.data)
	}

	if earlier.hasGaps {
		if err := u.sync(ctx); err != nil {
			return err
		}

		if err := u.fillFromTable(ctx, []*pending{earlier}); err != nil {
			return err
		}
	}

	// Reading a file is what moves a row from one schema to another.
	w := earlier.layout.NewWriter(os.TempDir())
	defer w.Discard()
	w.Add(earlier.data)

	f, err := w.Finish()
	if err != nil {
		return err
	}
	defer f.Close()

	return l.Read(f, f.Size(), func(_ int64, old []byte) error { return l.Fill(&u.row, old) })
}

// fillFromTable fills the gaps of pending rows from the rows that they replace.
func (u *upserter) fillFromTable(ctx context.Context, all []*pending) error {
	type source struct {
		file   *snapshot.File
		layout *layout
	}

	wanted := map[source]map[int64]*pending{}
	for _, r := range all {
		if !r.hasGaps || r.isSuperseded {
			continue
		}

		old, err := u.index.get([]byte(cmp.Or(r.movedFrom, r.key)))
		if err != nil {
			return err
		}
		if old.file == nil {
			return errors.New("another program has deleted a row whose values an update needs; the task starts again")
		}

		from := source{file: old.file, layout: r.layout}
		if wanted[from] == nil {
			wanted[from] = map[int64]*pending{}
		}
		wanted[from][old.position] = r
	}

	for from, byPosition := range wanted {
		fill := func(position int64, old []byte) error {
			p := byPosition[position]
			row := rows.Row{Data: slices.Clone(p.data)}
			if err := from.layout.Fill(&row, old); err != nil {
				return err
			}

			u.changes.setRow(p, row.Data)
			p.partition, p.hasGaps = row.Partition, false
			return nil
		}

		err := from.file.Read(ctx, u.table.Files, func(content io.ReaderAt, size int64) error {
			return from.layout.ReadAt(content, size, slices.Sorted(maps.Keys(byPosition)), fill)
		})
		if err != nil {
			return err
		}
	}
	return nil
}
