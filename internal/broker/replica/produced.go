package replica

import (
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// Produced is what one Produce request sends to one partition. It can be reused:
// Append sets every result again.
type Produced struct {
	// Records are the bytes as they arrived, of any magic. Append writes offsets into them.
	Records []byte
	// Entry holds the results: offsets, append time and error. Its FromZero, Guard, Marker and NewEpoch are for the log, and stay.
	Entry commitlog.Entry
	// RecordErrors name the records at fault when Entry.Err is INVALID_RECORD or INVALID_TIMESTAMP (KIP-467).
	RecordErrors []record.RecordError
	// Truncations is what Partition.Truncations returned when the records were appended.
	Truncations uint32
	// Dropped is how many of the records were left out, because the partition had their ids.
	Dropped int32
	// Converted says that the log got a copy of the records, compressed again or in the current format.
	Converted bool
	// Multi is set by the caller. It allows several batches, none at all, and magic 0 and 1. Produce before v3 does.
	Multi bool
}

// Transactional reports whether any of the records belong to a transaction.
func (e *Produced) Transactional() bool {
	for rest := e.Records; record.Magic(rest) == 2 && len(rest) >= record.HeaderSize; {
		if record.Batch(rest).IsTransactional() {
			return true
		}
		_, after, err := record.Next(rest)
		if !e.Multi || err != nil {
			return false // what is no batch is refused later
		}
		rest = after
	}
	return false
}

// Producer returns the id and epoch of the producer of transactional records.
func (e *Produced) Producer() (id int64, epoch int16) {
	b := record.Batch(e.Records)
	return b.ProducerID(), b.ProducerEpoch()
}

// good reports whether the entry has something to append.
func (e *Produced) good() bool { return e.Entry.Err == nil && len(e.Entry.Records) > 0 }
