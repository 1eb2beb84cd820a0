package txn

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// MissedMarker returns the transactional id whose state is the outcome of a producer's transaction in a partition that lacks
// the marker, because its topic was deleted. topic is the id that it had then.
func MissedMarker(topic wire.UUID, index int32, producer int64) string {
	return fmt.Sprintf("__klamm-missed-marker/%s/%d/%d", topic, index, producer)
}

// noteMissedMarker stores the outcome of a transaction for a partition that cannot get its marker, if the partition may
// still be restored. The note is an ordinary entry, so every release can load it, and it expires like an unused id.
func (r *run) noteMissedMarker(e *entry, p Partition) {
	deleted := r.env.Image.FindDeleted(p.Topic)
	if deleted == nil {
		return
	}

	id := MissedMarker(deleted.ID, p.Index, e.producer)
	if r.m.txns[id] != nil { // a later transaction can have no records there
		return
	}

	note := *e
	note.state = CompleteAbort
	if e.state == PrepareCommit {
		note.state = CompleteCommit
	}
	note.partitions = nil
	note.previous = noID
	note.next = noID
	r.store(&transaction{id: id}, &note)
}
