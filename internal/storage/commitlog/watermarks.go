package commitlog

import (
	"errors"

	"github.com/klamm/klamm/internal/storage/commitlog/journal"
)

// StoreHighWatermark is SetHighWatermark for a log that has other replicas. The directory makes the value durable in the
// background, within about a second.
func (l *Log) StoreHighWatermark(hw int64) {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	before := l.store.hw
	if l.raise(hw); l.store.hw != before {
		l.journal.hwKept, l.journal.hwMoved = true, true
		if moved := &l.d.watermarkMoved; !moved.Load() { // all logs share the cache line
			moved.Store(true)
			l.d.activity.note()
		}
	}
}

// storeWatermarks stores the high watermarks that have moved, with one fsync for all logs. Only maintain calls it.
func (d *Dir) storeWatermarks() {
	if !d.watermarkMoved.Swap(false) {
		return
	}

	var list []journal.Watermark
	all := d.watermarks.NeedsAll()
	for _, l := range d.loaded() {
		if mark, moved, ok := l.journal.takeWatermark(); ok && (moved || all) {
			list = append(list, mark)
		}
	}

	err := d.watermarks.Store(list)
	if _, ok := errors.AsType[*journal.SyncError](err); ok {
		d.Fail(err)
	}
	if err != nil {
		d.watermarkMoved.Store(true)
	}
}

// restoreWatermarks raises the high watermarks of the recovered logs to what the last process has stored.
//
// A log may have been truncated or replaced since. Two logs of a partition that have the same leader epoch at an offset
// agree up to there, so a value counts only if the epoch matches.
func (d *Dir) restoreWatermarks() {
	for _, mark := range journal.ReadWatermarks(d.fs, d.path) {
		l := d.found[mark.ID.Dir()]
		if l == nil || l.failure() != nil || mark.ID.TopicID != l.id.TopicID {
			continue
		}

		l.store.st.Lock()
		if hw := min(mark.Offset, l.store.end); l.store.eps.At(hw-1) == mark.Epoch {
			l.raise(hw)
			l.journal.hwKept = true
		}
		l.store.st.Unlock()
	}
}

// takeWatermark returns the high watermark, and whether it has moved since the last call. ok is false if there is nothing
// to store.
func (lj *logJournal) takeWatermark() (mark journal.Watermark, moved, ok bool) {
	lj.store.st.Lock()
	defer lj.store.st.Unlock()
	if !lj.hwKept {
		return mark, false, false
	}

	moved, lj.hwMoved = lj.hwMoved, false
	mark = journal.Watermark{ID: lj.id, Offset: lj.store.hw, Epoch: lj.store.eps.At(lj.store.hw - 1)}
	return mark, moved, mark.Epoch >= 0 && mark.Offset > lj.store.start
}
