package iceberg

import (
	"context"
	"os"
	"slices"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/iceberg/metadata"
	"github.com/klamm/klamm/internal/connector/iceberg/snapshot"
)

// prepared has the stored files of an upserter's changes. Its deletes name rows of one snapshot, so it can only follow that.
type prepared struct {
	parent *metadata.Snapshot
	update snapshot.Update
	// sorted has the changes in the order of their keys. It is nil after a truncation.
	sorted []*pending
}

// newFile is a data file of an upserter.
type newFile struct{ location string }

// update looks the keys up again whenever the table has another snapshot, because its rows may then be in other files.
func (u *upserter) update(ctx context.Context) (snapshot.Update, error) {
	parent := u.table.Metadata.Current()
	if p := u.prepared; p != nil && snapshot.Same(p.parent, parent) {
		return p.update, nil
	}

	u.prepared = nil // the changes are about to get other places
	p := &prepared{parent: parent}
	if err := u.lookUp(ctx, p); err != nil {
		return p.update, err
	}
	if err := u.fillFromTable(ctx, u.changes.all); err != nil {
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

// lookUp finds the row that each change replaces.
func (u *upserter) lookUp(ctx context.Context, p *prepared) error {
	t := u.table
	for _, c := range u.changes.all {
		c.old = indexEntry{}
		c.file = nil
		c.isSuperseded = false
	}

	if u.truncates {
		err := t.view.Sync(ctx, t.Table)
		p.update.View = &t.view
		p.update.Remove = slices.Concat(t.view.Files(ice.EntryContentData), t.view.Files(ice.EntryContentPosDeletes),
			t.view.Files(ice.EntryContentEqDeletes))
		return err
	}

	if len(u.changes.all) == 0 {
		return nil
	}
	if err := u.sync(ctx); err != nil {
		return err
	}
	p.update.View, p.sorted = &t.view, u.changes.sorted()

	return u.index.read(func(r *indexReader) error {
		for _, c := range p.sorted {
			old, err := r.get(c.key)
			if err != nil {
				return err
			}

			wins, err := u.supersedes(c.origin, old.origin)
			if err != nil {
				return err
			}

			c.isSuperseded = !wins
			if wins {
				c.old = old
			}
		}
		return nil
	})
}

// uploadRows stores one data file for each layout and partition.
func (u *upserter) uploadRows(ctx context.Context, p *prepared) error {
	groups := map[fileKey][]*pending{}
	var lastKey fileKey
	var last []*pending // the group of lastKey, which the next row most likely has too

	for _, c := range u.changes.all {
		if c.data == nil || c.isSuperseded {
			continue
		}

		if c.fileKey != lastKey {
			groups[lastKey] = last
			lastKey, last = c.fileKey, groups[c.fileKey]
		}
		last = append(last, c)
	}
	groups[lastKey] = last
	delete(groups, fileKey{})

	for key, group := range groups {
		stored, err := u.uploadGroup(ctx, key, group)
		if err != nil {
			return err
		}
		p.update.Add = append(p.update.Add, stored)
	}
	return nil
}

func (u *upserter) uploadGroup(ctx context.Context, key fileKey, group []*pending) (ice.DataFile, error) {
	w := key.layout.NewWriter(os.TempDir())
	defer w.Discard()

	file := new(newFile)
	for _, c := range group {
		c.file, c.position = file, w.Rows()
		w.Add(c.data)

		if err := spillIfLarge(w); err != nil {
			return nil, err
		}
	}

	partition := &snapshot.Partition{SpecID: key.layout.spec.ID(), Values: key.layout.PartitionValues(key.partition)}
	stored, err := finishAndUpload(ctx, u.table.Table, w, partition)
	if err == nil {
		file.location = stored.FilePath()
	}
	return stored, err
}

func (u *upserter) uploadDeletes(ctx context.Context, p *prepared) error {
	replaced := deletions{}
	for _, r := range u.changes.all {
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

		if err := u.index.add(u.prepared.sorted, hasPartitions); err != nil {
			return err
		}
	}

	u.reset()
	return nil
}
