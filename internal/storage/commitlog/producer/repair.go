package producer

import (
	"errors"
	"slices"
)

// Damaged reports whether a file could not be read. Producers may have been taken for new ones since, so the table must not
// check batches.
func (s *Table) Damaged() bool { return s.idle.failed }

// NoteDamage marks the file in which Merge has found damage. If the table no longer has it, it has expired meanwhile.
func (s *Table) NoteDamage(damage *IdleDamage) {
	for _, f := range s.idle.files {
		f.failed = f.failed || f.ID == damage.ID
	}
	s.idle.recount()
}

// DropExpiredDamage forgets the damaged files whose producers have all expired, because their last append was before a time.
func (s *Table) DropExpiredDamage(before int64) {
	s.dropFiles(func(f *idleFile) bool { return f.newest < before && f.failed })
}

// DropIdle forgets all files, and leaves them on the disk.
func (s *Table) DropIdle() { s.idle = idleProducers{} }

// HideExpired makes the states in the files not count whose last append was before a time. It is for a table that was restored
// from a snapshot, and so must not remove files.
func (s *Table) HideExpired(before int64) { s.idle.expire(before) }

// CheckIdle reads the files of a table that was restored from a snapshot, and reports whether they are intact. First it forgets
// those whose last append was before a time: such a file is deleted, and earlier snapshots still name it.
//
// good has the size up to which references to a damaged file may be right, by its id. CheckIdle adds what it finds, so that the
// check of an earlier snapshot need not read the file again.
func (s *Table) CheckIdle(dir Files, expiredBefore int64, good map[int64]int64) (bool, error) {
	known := func(f *idleFile) bool {
		size, damaged := good[f.ID]
		return f.failed || damaged && f.Size > size
	}

	s.dropFiles(func(f *idleFile) bool { return f.newest < expiredBefore })
	if slices.ContainsFunc(s.idle.files, known) {
		return false, nil
	}

	for _, f := range s.idle.files {
		err := f.load(dir)
		if damage, ok := errors.AsType[*IdleDamage](err); ok {
			good[f.ID] = damage.good
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return true, nil
}

// PreferIdle replaces the states in replayed that one of this table's files knows better, because compaction or retention has
// removed batches since it was written. That keeps the heap's state of a producer at least as recent as any file's, which
// appends and Merge both rely on. Only Cut may use replayed afterwards.
func (s *Table) PreferIdle(dir Files, replayed *Table) error {
	for id, p := range replayed.m {
		stored, err := s.idle.find(dir, id)
		if err != nil {
			return err
		}

		if stored != nil && stored.lastOffset() >= p.lastOffset() {
			replayed.m[id] = stored
		}
	}
	return nil
}

// RemoveUnused removes the files of earlier references that the table does not have.
func (s *Table) RemoveUnused(dir Files, earlier []IdleRef) {
	for _, ref := range earlier {
		if !slices.ContainsFunc(s.idle.files, func(kept *idleFile) bool { return kept.ID == ref.ID }) {
			_ = dir.FS.Remove(dir.Path(IdleName(ref.ID))) // one that stays is removed after the next start
		}
	}
}

func (s *Table) dropFiles(chosen func(*idleFile) bool) {
	s.idle.files = slices.DeleteFunc(s.idle.files, chosen)
	s.idle.recount()
}
