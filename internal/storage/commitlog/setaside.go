package commitlog

import "fmt"

// Strays returns the partitions whose directories are set aside.
func (d *Dir) Strays() []ID { return d.strays.Partitions() }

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
func (d *Dir) PutAside(id ID) error { return d.remove(id, unknown) }

// Keep is Delete for a partition whose topic can be restored: its directory is kept until Review says something else, and
// Open takes it back.
func (d *Dir) Keep(id ID) error { return d.remove(id, restorable) }

// Review says which of the partitions that are set aside belong to topics that can still be restored. Those that no longer do are
// removed.
func (d *Dir) Review(keep func(ID) bool) {
	for _, name := range d.strays.Review(keep) {
		d.removeLater(name, 0)
	}
}

// Kept returns how many bytes of each deleted topic are set aside here.
func (d *Dir) Kept() map[[16]byte]int64 { return d.strays.RestorableBytes() }

// HasAside reports whether a partition of that topic is set aside here.
func (d *Dir) HasAside(topic [16]byte, partition int32) bool { return d.strays.Has(topic, partition) }

// DeleteAside deletes a partition of that topic if it is set aside here. Its files go with the next EraseDeleted at the latest.
func (d *Dir) DeleteAside(topic [16]byte, partition int32) {
	if name, found := d.strays.Remove(topic, partition); found {
		d.removeLater(name, 0)
	}
}

// Rename gives what was set aside of a deleted topic to the topic that was restored from it, so that Open finds it there. It does
// nothing if nothing of the partition is set aside.
func (d *Dir) Rename(from [16]byte, to ID) error {
	if err := d.strays.Rename(from, to); err != nil {
		return storageError(fmt.Errorf("restore %s: %w", to.Dir(), err))
	}
	return nil
}
