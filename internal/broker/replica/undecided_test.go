package replica

import (
	"errors"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
)

func TestAnAbortedRecordIsNotDeliveredAfterItsMarkerIsLost(t *testing.T) {
	b := startBroker(t)
	b.topic("t", 1, 1, sole)
	p := b.get("t", 0)

	_, err := appendTo(p, plain(), batch(record.BuilderOptions{}, "plain"))
	must(t, err)

	for i, commit := range []bool{false, true} {
		producer := &record.Producer{ID: 7, Sequence: int32(i)}
		_, err := appendTo(p, plain(), batch(record.BuilderOptions{Transactional: true, Producer: producer}, "x"))
		must(t, err)
		must(t, p.EndTransaction(t.Context(), Marker{ProducerID: 7, Commit: commit}))
	}
	must(t, b.stop())

	// The records are old, so the first marker has begun a segment.
	segment, err := b.disk.Open("/data0/t-0/00000000000000000002.log")
	must(t, err)
	_, err = segment.WriteAt([]byte{0xff}, record.HeaderSize+5)
	must(t, errors.Join(err, segment.Close(), b.disk.Remove("/data0/klamm.journal")))

	b = startBrokerOn(t, b.disk, 1)
	b.topic("t", 1, 1, sole)
	p = b.get("t", 0)
	until(t, p, OnWatermark|OnFlush, "all records are committed", func() bool { return p.HighWatermark() == 5 })

	var r ReadResult
	defer r.Data.Release()
	read := func(offset int64, committed bool) error {
		q := ReadQuery{Offset: offset, Committed: committed, MinOne: true, MaxBytes: 1 << 20, LeaderEpoch: -1, FetchedEpoch: -1}
		return p.Read(&q, &r)
	}

	must(t, read(0, true))
	same(t, r.Data.NextOffset(), int64(1))
	if err := read(1, true); !errors.Is(err, code.CorruptMessage) {
		t.Fatalf("a read of the aborted record: %v", err)
	}

	must(t, read(1, false))
	same(t, r.Data.NextOffset(), int64(2))
	must(t, read(3, true))
	same(t, r.Data.NextOffset(), int64(5))
}
