package fetch

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/record"
)

// ErrOldFormat says that a response has a message in a format before v2.
var ErrOldFormat = errors.New("the records have an old format")

// Batches are the complete batches in the response to a Probe, for a caller that decodes them itself.
type Batches struct {
	// Next is the offset after them, or 0 if there are none.
	Next int64

	decoder decoder
}

// BatchesOf returns the batches of a response without an error code.
func BatchesOf(p *kmsg.FetchResponseTopicPartition) (*Batches, error) {
	complete, next, _, err := completeBatches(p.RecordBatches)
	if err != nil {
		return nil, err
	}

	b := &Batches{Next: next}
	b.decoder.start(p)
	b.decoder.data = complete
	return b, nil
}

// Take returns the next batch that has committed records, after checking its CRC. It returns nil at the end.
func (b *Batches) Take() (batch record.Batch, err error) {
	d := &b.decoder
	for len(d.data) > 0 {
		if record.Magic(d.data) != 2 {
			return nil, ErrOldFormat
		}
		if batch, d.data, err = record.Next(d.data); err != nil {
			return nil, err
		}
		if err := batch.Check(); err != nil {
			return nil, err
		}

		if !d.isAborted(batch) && !batch.IsControl() && batch.Count() > 0 {
			return batch, nil
		}
	}
	return nil, nil
}
