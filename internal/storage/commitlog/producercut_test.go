package commitlog

import (
	"testing"

	"github.com/klamm/klamm/internal/protocol/record"
)

func TestATruncationKeepsTheSequenceOfBatchesThatTheLogHasDeleted(t *testing.T) {
	const id, to = 7, 2

	write := func(offset int64, sequence int32, into ...*producers) record.Batch {
		o := idempotent(id, 0, sequence)
		o.Transactional = true
		o.Control = sequence == record.NoSequence

		w := record.NewBuilder(nil, o)
		if o.Control {
			w.AppendEndTxn(1, record.ControlCommit, 1)
		} else {
			w.Append(1, nil, []byte("v"))
		}
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}

		b.SetBaseOffset(offset)
		for _, s := range into {
			s.apply(b, 1, nil)
		}
		return b
	}

	// The log begins with the first marker, so a replay finds only that.
	var present, replayed producers
	first := write(0, 0, &present)
	write(1, record.NoSequence, &present, &replayed)
	second := write(2, 1, &present)
	write(3, record.NoSequence, &present)

	present.cut(to, replayed.m)

	if duplicate, err := present.check(&Entry{}, second); duplicate != nil || err != nil {
		t.Errorf("the next batch: duplicate of %v, %v", duplicate, err)
	}
	if duplicate, err := present.check(&Entry{}, first); duplicate == nil || err != nil {
		t.Errorf("a retry: duplicate of %v, %v", duplicate, err)
	}
}
