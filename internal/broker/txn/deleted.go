package txn

import (
	"fmt"

	"github.com/klamm/klamm/internal/protocol/wire"
)

// MissedCommit returns the transactional id that says that a producer has committed a transaction whose marker a partition lacks,
// because its topic was deleted. topic is the id that it had then.
func MissedCommit(topic wire.UUID, index int32, producer int64) string {
	return fmt.Sprintf("__klamm-missed-commit/%s/%d/%d", topic, index, producer)
}

// noteMissedCommit stores the outcome of a transaction for a partition that cannot get its marker, if the partition may still be
// restored. The note is an ordinary entry, so every release can load it, and it expires like an unused id.
func (r *run) noteMissedCommit(e *entry, p Partition) {
	deleted := r.env.Image.FindDeleted(p.Topic)
	if deleted == nil || e.state != PrepareCommit {
		return
	}

	note := *e
	note.state = CompleteCommit
	note.partitions = nil
	note.previous = noID
	note.next = noID
	r.store(&transaction{id: MissedCommit(deleted.ID, p.Index, e.producer)}, &note)
}
