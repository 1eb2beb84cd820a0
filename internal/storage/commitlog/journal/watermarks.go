package journal

import (
	"fmt"
	"path"

	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/commitlog/leaderepoch"
	"github.com/klamm/klamm/internal/storage/disk"
)

// WatermarksFile is the name of Watermarks in its log directory.
const WatermarksFile = "klamm.watermarks"

// Watermark is the high watermark of a log.
type Watermark struct {
	ID     layout.ID
	Offset int64
	// Epoch is the leader epoch of the record before Offset.
	Epoch int32
}

// Watermarks has the high watermarks of replicated logs, so that a replica still knows after a crash which of its records are
// committed. A start can do without it. It belongs to one goroutine.
type Watermarks struct {
	// file is open only if this process has written all of it, without an error.
	file file
}

// NewWatermarks returns the writer for a directory. Its first Store replaces the file.
func NewWatermarks(f disk.FS, dir string) *Watermarks {
	return &Watermarks{file{fs: f, name: path.Join(dir, WatermarksFile)}}
}

// NeedsAll reports whether the next Store writes a new file, because none is open or most of it is old. It then needs the
// watermarks of all logs, and not only those that have moved. That also drops the logs that are gone.
func (w *Watermarks) NeedsAll() bool { return w.file.f == nil || w.file.bloated() }

// Store makes watermarks durable with one fsync. If the error is no *SyncError, the disk may be full, or the process out of file
// descriptors, and the caller may try again.
func (w *Watermarks) Store(list []Watermark) error {
	if len(list) == 0 {
		return nil
	}

	var frames []byte
	refs := map[string]unitRef{}
	for _, mark := range list {
		u := &Unit{ID: mark.ID, HighWatermark: mark.Offset, Epochs: leaderepoch.History{{Epoch: mark.Epoch}}}
		at := len(frames)
		frames = framing.Append(frames, frameUnit, func(b []byte) []byte { return appendUnit(b, u) })
		refs[u.ID.Dir()] = unitRef{int64(at), int64(len(frames) - at)}
	}

	write := w.file.note
	if w.NeedsAll() {
		write = w.file.replace
	}
	if err := write(frames, refs); err != nil {
		w.Close()
		return fmt.Errorf("write %s: %w", w.file.name, err)
	}
	return nil
}

// Close closes the file.
func (w *Watermarks) Close() { w.file.close() }

// ReadWatermarks returns what the last process has stored in a directory, as far as it can be read.
func ReadWatermarks(f disk.FS, dir string) (list []Watermark) {
	for _, u := range ReadUnits(f, path.Join(dir, WatermarksFile)) {
		if len(u.Epochs) == 1 {
			list = append(list, Watermark{ID: u.ID, Offset: u.HighWatermark, Epoch: u.Epochs[0].Epoch})
		}
	}
	return list
}
