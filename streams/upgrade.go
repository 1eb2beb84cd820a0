package streams

import "github.com/klamm/klamm/streams/internal/task"

// noteOldExpiry notes up to when the replaced values are gone. Release 0.5 has deleted them up to its clock, without a note.
func (h *history) noteOldExpiry() {
	if *h.replaced.expired == task.NoTime && h.first.Now != task.NoTime && len(h.streams) > 0 {
		*h.replaced.expired = h.streams[0].clock.Now
	}
}
