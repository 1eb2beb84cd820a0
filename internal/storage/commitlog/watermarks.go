package commitlog

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"sync/atomic"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/disk"
)

// watermarksFile has the high watermarks of replicated logs, at most about a second old, so that a replica still knows
// after a crash which of its records are committed. It has the journal's format. A start can do without it.
const watermarksFile = "klamm.watermarks"

// watermarks is the writer of watermarksFile. Only Dir.maintain uses file.
type watermarks struct {
	moved atomic.Bool // some log has a high watermark to store
	file  journal     // not open before this process has rewritten it, or after an error
}

// StoreHighWatermark is SetHighWatermark for a log that has other replicas. The directory makes the value durable in the
// background, within about a second.
func (l *Log) StoreHighWatermark(hw int64) {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	before := l.store.hw
	if l.raise(hw); l.store.hw != before {
		l.hwKept, l.hwMoved = true, true
		if moved := &l.d.watermarks.moved; !moved.Load() { // all logs share the cache line
			moved.Store(true)
			l.d.stir()
		}
	}
}

// storeWatermarks appends the high watermarks that have moved, with one fsync for all logs. If the file is not open or
// mostly old, it writes a new one, which also drops the logs that are gone.
func (d *Dir) storeWatermarks() {
	w := &d.watermarks
	if !w.moved.Swap(false) {
		return
	}
	j := &w.file
	rewrite := j.f == nil || j.bloated()
	d.mu.Lock()
	logs := slices.AppendSeq(slices.Collect(maps.Values(d.logs)), maps.Values(d.found))
	d.mu.Unlock()
	var frames []byte
	refs := map[string]unitRef{}
	for _, l := range logs {
		if u := l.watermarkUnit(rewrite); u != nil {
			at := len(frames)
			frames = framing.Append(frames, frameUnit, func(b []byte) []byte { return appendUnit(b, u) })
			refs[u.id.Dir()] = unitRef{int64(at), int64(len(frames) - at)}
		}
	}
	if len(frames) == 0 {
		return
	}
	var err error
	if rewrite {
		j.fs, j.name = d.fs, path.Join(d.path, watermarksFile)
		err = j.replace(frames, refs)
	} else {
		err = j.note(frames, refs)
	}
	if err == nil {
		return
	}
	if _, ok := errors.AsType[*syncError](err); ok {
		d.Fail(fmt.Errorf("write %s: %w", j.name, err))
	}
	// The disk may be full, or the process out of file descriptors. The next attempt writes a new file.
	w.close()
	w.moved.Store(true)
}

func (w *watermarks) close() {
	if w.file.f != nil {
		w.file.f.Close()
		w.file.f = nil
	}
}

// watermarkUnit returns a unit with the high watermark and the leader epoch of the last committed record. It returns nil
// if there is nothing to store, or if the value has not moved since the last call and unmoved is false.
func (l *Log) watermarkUnit(unmoved bool) *unit {
	l.store.st.Lock()
	defer l.store.st.Unlock()
	if !l.hwMoved && !(unmoved && l.hwKept) {
		return nil
	}
	l.hwMoved = false
	epoch := l.store.eps.At(l.store.hw - 1)
	if epoch < 0 || l.store.hw <= l.store.start {
		return nil
	}
	return &unit{id: l.id, hw: l.store.hw, eps: leaderepoch.History{{Epoch: epoch}}}
}

// restoreWatermarks raises the high watermarks of the recovered logs to what the last process has stored.
//
// A log may have been truncated or replaced since. Two logs of a partition that have the same leader epoch at an offset
// agree up to there, so a value counts only if the epoch matches.
func (d *Dir) restoreWatermarks() {
	b, err := disk.ReadFile(d.fs, path.Join(d.path, watermarksFile), disk.AnySize)
	if err != nil {
		return
	}
	stored, err := readJournal(bytes.NewReader(b), int64(len(b)))
	if err != nil {
		return
	}
	for name, ref := range stored.units {
		l := d.found[name]
		if l == nil || l.failure() != nil {
			continue
		}
		payload, _ := framing.Next(b[ref.pos:])
		u, err := parseUnit(payload[1:])
		if err != nil || len(u.eps) != 1 || u.id.TopicID != l.id.TopicID {
			continue
		}
		l.store.st.Lock()
		if hw := min(u.hw, l.store.end); l.store.eps.At(hw-1) == u.eps[0].Epoch {
			l.raise(hw)
			l.hwKept = true
		}
		l.store.st.Unlock()
	}
}
