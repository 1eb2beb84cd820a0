package space

import (
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

// deletedPath is a file or directory that is removed at a certain time.
type deletedPath struct {
	name string
	due  time.Time
}

// RemoveLater has a file, or a directory and the files in it, removed at a time, or earlier if the disk is full.
func (m *Monitor) RemoveLater(name string, due time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.deleted = append(m.deleted, deletedPath{name, due})
}

// HasDeleted reports whether anything waits to be removed.
func (m *Monitor) HasDeleted() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.deleted) > 0
}

// RemoveDue removes what is due at now.
func (m *Monitor) RemoveDue(now time.Time) {
	_ = m.remove(func(p deletedPath) bool { return !p.due.After(now) }) // it is logged
}

// RemoveAll removes everything that waits for it, and tries again what could not be removed earlier. It logs its errors, and also
// returns them for callers that rely on the files being gone.
func (m *Monitor) RemoveAll() error {
	m.mu.Lock()
	m.deleted = append(m.deleted, m.stuck...)
	m.stuck = nil
	m.mu.Unlock()

	return m.remove(func(deletedPath) bool { return true })
}

// remove removes the chosen paths. Each stays in the list until it is gone, so that no call returns while another one is still
// removing a path that both have chosen.
func (m *Monitor) remove(chosen func(deletedPath) bool) (failed error) {
	m.mu.Lock()
	var paths []deletedPath
	for _, p := range m.deleted {
		if chosen(p) {
			paths = append(paths, p)
		}
	}
	m.mu.Unlock()
	if len(paths) == 0 {
		return nil
	}

	done := map[deletedPath]bool{}
	var stuck []deletedPath
	for _, p := range paths {
		done[p] = true
		if err := disk.RemoveAll(m.fs, p.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.opt.Logger.Warn("a deleted file could not be removed", "event", "file_not_removed", "path", p.name, "err", err)
			stuck, failed = append(stuck, p), err
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.deleted = slices.DeleteFunc(m.deleted, func(p deletedPath) bool { return done[p] })
	m.stuck = append(m.stuck, stuck...)
	return failed
}
