package commitlog

import (
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

func TestATruncationKeepsTheSequenceOfBatchesThatTheLogHasDeleted(t *testing.T) {
	const id, to = 7, 2

	write := func(offset int64, sequence int32, into ...*producer.Table) record.Batch {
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
			s.Apply(b, 1, nil)
		}
		return b
	}

	// The log begins with the first marker, so a replay finds only that.
	var present, replayed producer.Table
	first := write(0, 0, &present)
	write(1, record.NoSequence, &present, &replayed)
	second := write(2, 1, &present)
	write(3, record.NoSequence, &present)

	present.Cut(to, &replayed)

	if duplicate, err := present.Check(second, 0, false); duplicate != nil || err != nil {
		t.Errorf("the next batch: duplicate of %v, %v", duplicate, err)
	}
	if duplicate, err := present.Check(first, 0, false); duplicate == nil || err != nil {
		t.Errorf("a retry: duplicate of %v, %v", duplicate, err)
	}
}

func TestATruncationKeepsTheSequenceThatOnlyAnIdleFileHas(t *testing.T) {
	const id, to = 7, 3

	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{HeapProducers: 4})
	l, err := d.Open(ID{Topic: "t"}, compactOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}

	write := func(sequence int32, key string) *Entry {
		return appendOne(t, l, keyed(t, idempotent(id, 0, sequence), key, []byte("v")), true)
	}
	write(0, "kept")
	write(1, "replaced")
	appendOne(t, l, keyed(t, plain(), "other", []byte("v")), true)
	l.producers.evictIdle(time.Now().Add(time.Hour))

	// The heap forgets sequence number 1, and compaction removes its batch.
	for i := range int32(2 * producer.RememberedBatches) {
		write(2+i, "replaced")
	}
	seal(t, l)
	cleanAll(t, d)
	if got, want := keys(t, l), "0:kept 2:other 12:replaced"; got != want {
		t.Fatalf("left are %s, want %s", got, want)
	}

	if err := l.Truncate(to); err != nil {
		t.Fatal(err)
	}
	if known := producersOf(t, l); len(known) != 1 || known[0].LastSequence != 1 {
		t.Errorf("the producers are %+v", known)
	}
	if e := write(2, "next"); e.Err != nil || e.Duplicate {
		t.Errorf("the next batch: duplicate %t, %v", e.Duplicate, e.Err)
	}
}
