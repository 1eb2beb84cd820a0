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
	m.remove(func(p deletedPath) bool { return !p.due.After(now) })
}

// RemoveAll removes everything that waits for it.
func (m *Monitor) RemoveAll() {
	m.remove(func(deletedPath) bool { return true })
}

func (m *Monitor) remove(chosen func(deletedPath) bool) {
	var names []string
	m.mu.Lock()
	m.deleted = slices.DeleteFunc(m.deleted, func(p deletedPath) bool {
		if !chosen(p) {
			return false
		}
		names = append(names, p.name)
		return true
	})
	m.mu.Unlock()

	for _, name := range names {
		if err := disk.RemoveAll(m.fs, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			m.opt.Logger.Warn("a deleted file could not be removed", "event", "file_not_removed", "path", name, "err", err)
		}
	}
}
