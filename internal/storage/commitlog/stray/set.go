// Package stray keeps the directories of partitions that were set aside, because their topic was deleted and can be restored, or
// because the metadata does not know them. That alone does not prove that a partition was deleted, so its directory is kept for a
// time, and can be taken back. Each step is one rename, and can be repeated after a crash.
package stray

import (
	"errors"
	"io/fs"
	"log/slog"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// Retention is how long a directory is kept that belongs to no topic, deleted or not.
const Retention = 24 * time.Hour

// State says what the metadata knows about a stray, and so how long it stays.
type State int8

const (
	// Unknown means that the metadata does not have the partition. The directory is removed after Retention.
	Unknown State = iota
	// Restorable means that its topic can be restored. It stays until Review says something else.
	Restorable
	// unreviewed means that it was found at the start. On disk the other states look the same, so it stays until Review decides.
	unreviewed
)

// directory is one stray.
type directory struct {
	name  string    // in the log directory
	id    layout.ID // Topic is cut short if the name did not fit
	since time.Time // when it was set aside
	state State
	// bytes is the size of its files, if measured. They do not change.
	bytes    int64
	measured bool
}

// Set has the strays of one log directory. It is safe for concurrent use.
type Set struct {
	fs     disk.FS
	root   string
	logger *slog.Logger

	mu sync.Mutex // guards dirs, and is never held across I/O
	// dirs are the strays on the disk, except for those that are being removed or taken back.
	dirs []directory
}

// Find returns the strays that earlier processes have left in a log directory. Those without a time in their name get now.
func Find(f disk.FS, root string, now time.Time, logger *slog.Logger) (*Set, error) {
	list, err := f.List(root)
	if err != nil {
		return nil, err
	}

	s := &Set{fs: f, root: root, logger: logger}
	for _, e := range list {
		d, ok := parseName(e.Name())
		if !ok {
			continue
		}

		if d.since.IsZero() {
			d.since, d.name = now, Name(d.id, now)
			if err := f.Rename(s.path(e.Name()), s.path(d.name)); err != nil {
				return nil, err
			}
		}
		d.state = unreviewed
		s.dirs = append(s.dirs, d)
	}
	return s, nil
}

// Add adds a directory that the caller has renamed to Name(id, since).
func (s *Set) Add(id layout.ID, since time.Time, state State) {
	d := directory{name: Name(id, since), id: id, since: since, state: state}
	s.add(d)
	if state == Unknown {
		s.report(d)
	}
}

// Partitions returns the partitions whose directories are set aside.
func (s *Set) Partitions() (ids []layout.ID) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, d := range s.dirs {
		ids = append(ids, d.id)
	}
	return ids
}

// Has reports whether a partition of that topic is set aside.
func (s *Set) Has(topic [16]byte, partition int32) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.index(topic, partition) >= 0
}

// Review says which of the strays belong to topics that can still be restored. It forgets those that no longer do, and returns
// their paths for the caller to remove.
func (s *Set) Review(restorable func(layout.ID) bool) (obsolete []string) {
	var unknown []directory

	s.mu.Lock()
	staying := s.dirs[:0]
	for _, d := range s.dirs {
		switch {
		case restorable(d.id):
			d.state = Restorable
		case d.state == Restorable:
			obsolete = append(obsolete, s.path(d.name))
			continue
		case d.state == unreviewed:
			d.state = Unknown
			unknown = append(unknown, d)
		}
		staying = append(staying, d)
	}
	s.dirs = staying
	s.mu.Unlock()

	for _, d := range unknown {
		s.report(d)
	}
	return obsolete
}

// Remove forgets the stray of a partition, and returns its path for the caller to remove. It reports false if there is none.
func (s *Set) Remove(topic [16]byte, partition int32) (name string, found bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	i := s.index(topic, partition)
	if i < 0 {
		return "", false
	}

	name = s.path(s.dirs[i].name)
	s.dirs = slices.Delete(s.dirs, i, i+1)
	return name, true
}

// RestorableBytes returns how many bytes of each deleted topic are set aside.
func (s *Set) RestorableBytes() map[[16]byte]int64 {
	measured := map[string]int64{}
	s.mu.Lock()
	for _, d := range s.dirs {
		if d.state == Restorable && !d.measured {
			measured[d.name] = 0
		}
	}
	s.mu.Unlock()

	for name := range measured {
		measured[name] = s.sizeOf(name)
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	sizes := map[[16]byte]int64{}
	for i := range s.dirs {
		d := &s.dirs[i]
		if n, ok := measured[d.name]; ok {
			d.bytes, d.measured = n, true
		}
		if d.state == Restorable {
			sizes[d.id.TopicID] += d.bytes
		}
	}
	return sizes
}

// Rename gives the stray of a deleted topic to the topic that was restored from it. It does nothing if the partition has none.
func (s *Set) Rename(from [16]byte, to layout.ID) error {
	s.mu.Lock()
	i := s.index(from, to.Partition)
	if i < 0 {
		s.mu.Unlock()
		return nil
	}
	d := s.dirs[i]
	s.mu.Unlock()

	old := s.path(d.name)
	if err := s.markTopic(old, to.TopicID); err != nil {
		return err
	}

	d.id, d.name = to, Name(to, d.since)
	if err := s.fs.Rename(old, s.path(d.name)); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if i := s.index(from, to.Partition); i >= 0 {
		s.dirs[i] = d
	}
	return nil
}

// TakeBack gives the stray of a partition the name of that partition's directory, and reports false if there is none. The caller
// syncs the log directory.
func (s *Set) TakeBack(id layout.ID) (bool, error) {
	s.mu.Lock()
	i := slices.IndexFunc(s.dirs, func(d directory) bool {
		sameTopic := d.id.TopicID == id.TopicID && (id.TopicID != [16]byte{} || d.id.Topic == id.Topic)
		return sameTopic && d.id.Partition == id.Partition
	})
	if i < 0 {
		s.mu.Unlock()
		return false, nil
	}
	d := s.dirs[i]
	s.dirs = slices.Delete(s.dirs, i, i+1)
	s.mu.Unlock()

	if err := s.fs.Rename(s.path(d.name), s.path(id.Dir())); err != nil {
		s.add(d) // for the next attempt
		return false, err
	}
	return true, nil
}

// RemoveExpired removes the unknown strays that have been kept long enough.
func (s *Set) RemoveExpired(now time.Time) {
	var names []string
	s.mu.Lock()
	s.dirs = slices.DeleteFunc(s.dirs, func(d directory) bool {
		expired := d.state == Unknown && now.Sub(d.since) >= Retention
		if expired {
			names = append(names, s.path(d.name))
		}
		return expired
	})
	s.mu.Unlock()

	for _, name := range names {
		if err := disk.RemoveAll(s.fs, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			s.logger.Warn("stray directory could not be removed", "event", "file_not_removed", "path", name, "err", err)
			continue
		}
		s.logger.Info("stray directory removed", "event", "stray_directory_removed", "directory", name)
	}
}

func (s *Set) add(d directory) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dirs = append(s.dirs, d)
}

// index returns the place of a partition in dirs, or -1. mu is held.
func (s *Set) index(topic [16]byte, partition int32) int {
	return slices.IndexFunc(s.dirs, func(d directory) bool { return d.id.Partition == partition && d.id.TopicID == topic })
}

// markTopic durably changes the topic in the start mark of a directory, if it has one.
func (s *Set) markTopic(dir string, topic [16]byte) error {
	list, err := s.fs.List(dir)
	if err != nil {
		return err
	}

	mark, ok := layout.FindStartMark(list)
	if !ok || mark.Topic == topic {
		return nil
	}

	old := mark.Name()
	mark.Topic = topic
	if err := s.fs.Rename(path.Join(dir, old), path.Join(dir, mark.Name())); err != nil {
		return err
	}
	return s.fs.SyncDir(dir)
}

// report says how long an unknown stray is kept.
func (s *Set) report(d directory) {
	s.logger.Warn("partition is not in the metadata; its directory is kept for a day and then removed", "event", "stray_directory",
		"topic", d.id.Topic, "partition", d.id.Partition, "directory", s.path(d.name), "removed_at", d.since.Add(Retention))
}

// sizeOf returns the size of the files in a directory.
func (s *Set) sizeOf(name string) (bytes int64) {
	list, err := s.fs.List(s.path(name))
	if err != nil {
		return 0 // it was just removed, or taken back
	}

	for _, e := range list {
		if info, err := e.Info(); err == nil {
			bytes += info.Size()
		}
	}
	return bytes
}

func (s *Set) path(name string) string { return path.Join(s.root, name) }
