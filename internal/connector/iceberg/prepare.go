package iceberg

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// prepared has the stored files of an upserter's changes. Its deletes name rows of one snapshot, so it can only follow that.
type prepared struct {
	parent *metadata.Snapshot
	update snapshot.Update
	// replacements are sorted by key.
	replacements []replacement
}

// replacement is a pending change, with the row that it replaces and with its own place.
type replacement struct {
	*pending
	old indexEntry

	file     *newFile // nil for a delete
	position int64
}

// newFile is a data file of an upserter.
type newFile struct{ location string }

// update looks the keys up again whenever the table has another snapshot, because its rows may then be in other files.
func (u *upserter) update(ctx context.Context) (snapshot.Update, error) {
	parent := u.table.Metadata.Current()
	if p := u.prepared; p != nil && snapshot.Same(p.parent, parent) {
		return p.update, nil
	}

	p := &prepared{parent: parent}
	if err := u.findReplacements(ctx, p); err != nil {
		return p.update, err
	}
	if err := u.fillFromTable(ctx, p.replacements); err != nil {
		return p.update, err
	}

	if err := u.uploadRows(ctx, p); err != nil {
		return p.update, err
	}
	if err := u.uploadDeletes(ctx, p); err != nil {
		return p.update, err
	}

	u.prepared = p
	return p.update, nil
}

// findReplacements leaves out the changes that are older than the table's row.
func (u *upserter) findReplacements(ctx context.Context, p *prepared) error {
	t := u.table
	byKey := func(a, b *pending) int { return strings.Compare(a.key, b.key) }
	changes := slices.SortedFunc(maps.Values(u.changes), byKey)
	p.replacements = make([]replacement, 0, len(changes))

	if u.truncates {
		for _, c := range changes {
			p.replacements = append(p.replacements, replacement{pending: c})
		}

		err := t.view.Sync(ctx, t.Table)
		p.update.View = &t.view
		p.update.Remove = slices.Concat(t.view.Files(ice.EntryContentData), t.view.Files(ice.EntryContentPosDeletes),
			t.view.Files(ice.EntryContentEqDeletes))
		return err
	}

	if len(changes) == 0 {
		return nil
	}
	if err := u.sync(ctx); err != nil {
		return err
	}
	p.update.View = &t.view

	return u.index.read(func(r *indexReader) error {
		for _, c := range changes {
			old, err := r.get(c.key)
			if err != nil {
				return err
			}

			wins, err := u.supersedes(c.origin, old.origin)
			if err != nil {
				return err
			}
			if wins {
				p.replacements = append(p.replacements, replacement{pending: c, old: old})
			}
		}
		return nil
	})
}

// uploadRows stores one data file for each layout and partition. Its rows are sorted by key, so readers can skip it by its bounds.
func (u *upserter) uploadRows(ctx context.Context, p *prepared) error {
	groups := map[fileKey][]*replacement{}
	for i := range p.replacements {
		if r := &p.replacements[i]; r.data != nil {
			groups[r.fileKey] = append(groups[r.fileKey], r)
		}
	}

	for key, group := range groups {
		stored, err := u.uploadGroup(ctx, key, group)
		if err != nil {
			return err
		}

		file := &newFile{location: stored.FilePath()}
		for i, r := range group {
			r.file, r.position = file, int64(i)
		}
		p.update.Add = append(p.update.Add, stored)
	}
	return nil
}

func (u *upserter) uploadGroup(ctx context.Context, key fileKey, group []*replacement) (ice.DataFile, error) {
	w := key.layout.NewWriter(os.TempDir())
	defer w.Discard()

	for _, r := range group {
		w.Add(r.data)
		if err := spillIfLarge(w); err != nil {
			return nil, err
		}
	}

	partition := &snapshot.Partition{SpecID: key.layout.spec.ID(), Values: key.layout.PartitionValues(key.partition)}
	return finishAndUpload(ctx, u.table.Table, w, partition)
}

func (u *upserter) uploadDeletes(ctx context.Context, p *prepared) error {
	replaced := deletions{}
	for _, r := range p.replacements {
		if f := r.old.file; f != nil {
			replaced.add(f.Partition, f.Location, r.old.position)
		}
	}

	stored, err := replaced.upload(ctx, u.table.Table)
	p.update.Add = append(p.update.Add, stored...)
	return err
}

// committed puts the new rows into the index, which saves reading their keys from the files.
func (u *upserter) committed(ctx context.Context) error {
	t := u.table
	if err := t.view.Sync(ctx, t.Table); err != nil {
		return err
	}

	if u.truncates && u.index != nil {
		u.index.close()
		u.index = nil
	}

	if u.index != nil && u.prepared != nil {
		hasPartitions := false
		for _, topic := range t.topics {
			hasPartitions = len(topic.Ends) > 1
		}

		if err := u.index.add(u.prepared.replacements, hasPartitions); err != nil {
			return err
		}
	}

	u.reset()
	return nil
}
