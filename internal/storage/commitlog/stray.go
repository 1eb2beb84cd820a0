package commitlog

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// strayTime is how long a stray directory is kept.
const strayTime = 24 * time.Hour

// unitFile is a file in a directory that was set aside, with the log's unit of the journal: without it, the whole log has to be read
// when it comes back.
const unitFile = "klamm.unit"

// stray is a partition's directory that was set aside, because its topic was deleted and can be restored, or because the
// metadata does not know the partition. That alone does not prove that it was deleted, so the directory
// is kept for a time, and Open takes it back.
type stray struct {
	name  string // of the directory
	id    ID     // Topic is cut short if the name did not fit
	since time.Time
	kept  bool // its topic can be restored, so it stays until Review says something else
	found bool // at the start, and Review has not been called since
	// bytes is the size of its files once somebody has measured it.
	bytes    int64
	measured bool
}

// maxName is the length of the longest name that file systems take.
const maxName = 255

// asideName returns the name that a partition's directory gets when it is set aside, in
// Kafka's form: TOPIC-PARTITION.HEX-delete or -stray.
func asideName(id ID, tag []byte, why string) string {
	rest := "-" + strconv.Itoa(int(id.Partition)) + "." + hex.EncodeToString(tag) + "-" + why
	return id.Topic[:min(len(id.Topic), maxName-len(rest))] + rest
}

// strayTag is the HEX of a stray's name: the topic's id, and the time in seconds since 1970.
func strayTag(id ID, since time.Time) []byte {
	return binary.BigEndian.AppendUint32(id.TopicID[:], uint32(since.Unix()))
}

// parseStray reads a stray's name. since is zero in one that Klamm 0.2 has set aside.
func parseStray(name string) (s stray, ok bool) {
	rest, ok := strings.CutSuffix(name, "-stray")
	i := strings.LastIndexByte(rest, '.')
	if !ok || i < 0 {
		return s, false
	}
	s.name = name
	s.id, ok = layout.ParseDir(rest[:i])
	tag, err := hex.DecodeString(rest[i+1:])
	if !ok || err != nil {
		return s, false
	}
	if len(tag) == 20 {
		copy(s.id.TopicID[:], tag)
		s.since = time.Unix(int64(binary.BigEndian.Uint32(tag[16:])), 0)
	}
	return s, len(tag) == 20 || len(tag) == 8
}

// findStrays looks for directories that were set aside before the start.
func (d *Dir) findStrays() error {
	list, err := d.fs.List(d.path)
	if err != nil {
		return err
	}
	for _, e := range list {
		s, ok := parseStray(e.Name())
		if !ok {
			continue
		}
		if s.since.IsZero() {
			s.since = d.opt.Now()
			s.name = asideName(s.id, strayTag(s.id, s.since), "stray")
			if err := d.fs.Rename(path.Join(d.path, e.Name()), path.Join(d.path, s.name)); err != nil {
				return err
			}
		}
		s.found = true
		d.strays = append(d.strays, s)
	}
	return nil
}

// keepStray notes a stray directory.
func (d *Dir) keepStray(s stray) {
	d.mu.Lock()
	d.strays = append(d.strays, s)
	d.mu.Unlock()
	if !s.kept {
		d.report(s)
	}
}

// report says how long a directory is kept that belongs to no topic, deleted or not.
func (d *Dir) report(s stray) {
	d.opt.Logger.Warn("partition is not in the metadata; its directory is kept for a day and then removed", "event", "stray_directory",
		"topic", s.id.Topic, "partition", s.id.Partition, "directory", path.Join(d.path, s.name), "removed_at", s.since.Add(strayTime))
}

// Strays returns the partitions whose directories are set aside.
func (d *Dir) Strays() (ids []ID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, s := range d.strays {
		ids = append(ids, s.id)
	}
	return ids
}

// Why a partition's directory gets another name.
const (
	deleted = "delete" // nobody needs it
	unknown = "stray"  // the metadata does not have the partition
	kept    = "kept"   // its topic can be restored; on disk, this looks like unknown
)

// SetAside gives another name to the directories of partitions that are not open and
// that the metadata does not know, as unknown reports. They are removed after a day,
// unless Open is called for them before, or for as long as Review says if kept reports that.
func (d *Dir) SetAside(unknown, kept func(ID) bool) error {
	for _, id := range d.Found() {
		d.mu.Lock()
		open := d.logs[id.Dir()] != nil
		d.mu.Unlock()
		if open || !unknown(id) {
			continue
		}
		away := d.PutAside
		if kept(id) {
			away = d.Keep
		}
		if err := away(id); err != nil {
			return err
		}
	}
	return nil
}

// PutAside is Delete for a partition that may come back: its directory is kept for a day, and Open takes it back.
func (d *Dir) PutAside(id ID) error { return d.leave(id, unknown) }

// Keep is Delete for a partition whose topic can be restored: its directory is kept until Review says something else, and Open takes
// it back.
func (d *Dir) Keep(id ID) error { return d.leave(id, kept) }

// Review says which of the partitions that are set aside belong to topics that can still be restored. Those that no longer do are removed.
func (d *Dir) Review(keep func(ID) bool) {
	var unknown []stray
	d.mu.Lock()
	d.strays = slices.DeleteFunc(d.strays, func(s stray) bool {
		gone := s.kept && !keep(s.id)
		if gone {
			d.trash = append(d.trash, trash{path.Join(d.path, s.name), time.Time{}})
		}
		return gone
	})
	for i := range d.strays {
		s := &d.strays[i]
		if s.kept = keep(s.id); s.found && !s.kept {
			unknown = append(unknown, *s)
		}
		s.found = false
	}
	d.mu.Unlock()
	for _, s := range unknown {
		d.report(s)
	}
}

// Kept returns how many bytes of each deleted topic are set aside here.
func (d *Dir) Kept() map[[16]byte]int64 {
	measured := make(map[string]int64)
	d.mu.Lock()
	for _, s := range d.strays {
		if s.kept && !s.measured {
			measured[s.name] = 0
		}
	}
	d.mu.Unlock()
	for name := range measured {
		measured[name] = d.sizeOf(name)
	}
	sizes := make(map[[16]byte]int64)
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := range d.strays {
		s := &d.strays[i]
		if n, ok := measured[s.name]; ok {
			s.bytes, s.measured = n, true
		}
		if s.kept {
			sizes[s.id.TopicID] += s.bytes
		}
	}
	return sizes
}

// sizeOf returns the size of the files in a directory.
func (d *Dir) sizeOf(name string) (bytes int64) {
	list, err := d.fs.List(path.Join(d.path, name))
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

// HasAside reports whether a partition of that topic is set aside here.
func (d *Dir) HasAside(topic [16]byte, partition int32) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.asideOf(topic, partition) >= 0
}

// asideOf returns the index of a partition in strays, or -1. mu is held.
func (d *Dir) asideOf(topic [16]byte, partition int32) int {
	return slices.IndexFunc(d.strays, func(s stray) bool { return s.id.Partition == partition && s.id.TopicID == topic })
}

// Rename gives what was set aside of a deleted topic to the topic that was restored from it, so that Open finds it there. It does nothing if
// nothing of the partition is set aside.
func (d *Dir) Rename(from [16]byte, to ID) error {
	d.mu.Lock()
	i := d.asideOf(from, to.Partition)
	if i < 0 {
		d.mu.Unlock()
		return nil
	}
	s := d.strays[i]
	d.mu.Unlock()
	old := path.Join(d.path, s.name)
	list, err := d.fs.List(old)
	if err != nil {
		return storageError(err)
	}
	if mark, ok := layout.FindStartMark(list); ok && mark.Topic != to.TopicID {
		was := mark.Name()
		mark.Topic = to.TopicID
		if err = d.fs.Rename(path.Join(old, was), path.Join(old, mark.Name())); err == nil {
			err = d.fs.SyncDir(old)
		}
	}
	s.id = to
	s.name = asideName(to, strayTag(to, s.since), "stray")
	if err == nil {
		err = d.fs.Rename(old, path.Join(d.path, s.name))
	}
	if err != nil {
		return storageError(fmt.Errorf("restore %s: %w", to.Dir(), err))
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if i := d.asideOf(from, to.Partition); i >= 0 {
		d.strays[i] = s
	}
	return nil
}

// finish makes a log durable that is about to be set aside, as far as its topic is, and returns its unit, or nil if it is unknown.
func (d *Dir) finish(l *Log) *journal.Unit {
	l.store.st.Lock()
	loaded := len(l.store.segs) > 0 && l.failure() == nil && !l.deleted()
	l.store.st.Unlock()
	if loaded {
		l.seal()
	}
	if loaded && l.opts.Load().FlushBeforeAck {
		if l.flusher.settle() != nil {
			return nil
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		return l.unit()
	}
	u, err := d.journal.Unit(l.name())
	if err != nil {
		return nil // everything will be read
	}
	return u
}

// takeBack gives a new log the directory that was set aside for its partition, and reads it. It returns false if there is none.
func (d *Dir) takeBack(l *Log) (bool, error) {
	d.mu.Lock()
	i := slices.IndexFunc(d.strays, func(s stray) bool {
		return s.id.Partition == l.id.Partition && s.id.TopicID == l.id.TopicID && (s.id.TopicID != [16]byte{} || s.id.Topic == l.id.Topic)
	})
	if i < 0 {
		d.mu.Unlock()
		return false, nil
	}
	s := d.strays[i]
	d.strays = slices.Delete(d.strays, i, i+1)
	d.mu.Unlock()
	if err := d.fs.Rename(path.Join(d.path, s.name), l.path("")); err != nil {
		d.mu.Lock()
		d.strays = append(d.strays, s) // for the next attempt
		d.mu.Unlock()
		return false, err
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return false, d.fail(fmt.Errorf("fsync directory %s: %w", d.path, err))
	}
	l.logger().Info("partition is in the metadata again, and gets its directory back", "event", "stray_directory_back", "directory", l.path(""))
	var u *journal.Unit
	if b, err := disk.ReadFile(d.fs, l.path(unitFile), disk.AnySize); err == nil {
		u, _ = journal.ParseEntry(b) // without it, the summaries have to do
		if err := d.fs.Remove(l.path(unitFile)); err != nil {
			return false, err
		}
	}
	err := l.recover(u, nil)
	if err == nil && u == nil { // an fsync may have failed when it was set aside
		err = l.flusher.rewrite()
	}
	return true, err
}

// removeStrays removes the strays that have been kept long enough.
func (d *Dir) removeStrays(now time.Time) {
	d.mu.Lock()
	var due []stray
	d.strays = slices.DeleteFunc(d.strays, func(s stray) bool {
		old := !s.kept && !s.found && now.Sub(s.since) >= strayTime
		if old {
			due = append(due, s)
		}
		return old
	})
	d.mu.Unlock()
	for _, s := range due {
		name := path.Join(d.path, s.name)
		if err := disk.RemoveAll(d.fs, name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			d.opt.Logger.Warn("stray directory could not be removed", "event", "file_not_removed", "path", name, "err", err)
			continue
		}
		d.opt.Logger.Info("stray directory removed", "event", "stray_directory_removed", "directory", name)
	}
}
