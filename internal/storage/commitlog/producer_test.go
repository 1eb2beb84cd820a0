package commitlog

import (
	"errors"
	"math"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/producer"
	"github.com/klamm/klamm/internal/storage/disk"
)

func memLog(t testing.TB, o Options) (*disk.Mem, *Dir, *Log) {
	t.Helper()
	m := disk.NewMem(1)
	initDir(t, m, "data")
	d := openTestDir(t, m, "data", DirOptions{})
	l, err := d.Open(ID{Topic: "t"}, o, nil)
	if err != nil {
		t.Fatal(err)
	}
	return m, d, l
}

func TestProducerSequences(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	send := func(epoch int16, seq int32, n int) *Entry {
		e := &Entry{Records: batch(t, idempotent(9, epoch, seq), 5, n, 10), Client: true}
		if err := l.Append([]*Entry{e}, 0, time.Now()); err != nil {
			t.Fatal(err)
		}
		return e
	}
	for i, c := range []struct {
		epoch     int16
		seq       int32
		n         int
		base      int64
		err       error
		duplicate bool
	}{
		{0, 7, 3, 0, nil, false}, // unknown: may begin anywhere
		{0, 10, 1, 3, nil, false},
		{0, 12, 1, -1, code.OutOfOrderSequenceNumber, false},
		{0, 7, 3, 0, nil, true},
		{0, 7, 2, -1, code.OutOfOrderSequenceNumber, false},
		{0, 10, 1, 3, nil, true},
		{0, 11, 1, 4, nil, false},
		{1, 5, 1, -1, code.OutOfOrderSequenceNumber, false},
		{1, 0, 2, 5, nil, false},
		{0, 12, 1, -1, code.InvalidProducerEpoch, false},
		{1, 2, 1, 7, nil, false},
		{1, 3, 1, 8, nil, false},
		{1, 4, 1, 9, nil, false},
		{1, 5, 1, 10, nil, false},
		{1, 6, 1, 11, nil, false},
		{1, 0, 2, -1, code.OutOfOrderSequenceNumber, false}, // the sixth last is forgotten
		{1, 2, 1, 7, nil, true},
	} {
		e := send(c.epoch, c.seq, c.n)
		if !errors.Is(e.Err, c.err) || e.Duplicate != c.duplicate || c.err == nil && (e.BaseOffset != c.base || e.LastOffset != c.base+int64(c.n)-1) {
			t.Fatalf("%d: %+v", i, e)
		}
	}
	if b := l.Bounds(); b.End != 12 {
		t.Fatalf("%+v", b)
	}
}

// Java's producer keeps sending to a new leader while its requests to the old one hang, and repeats those after its timeout.
func TestBatchesInFlightToAFormerLeaderStayDuplicates(t *testing.T) {
	_, _, leader := memLog(t, DefaultOptions())
	_, _, follower := memLog(t, DefaultOptions())
	send := func(l *Log, leaderEpoch int32, epoch int16, seq int32) *Entry {
		e := &Entry{Records: batch(t, idempotent(9, epoch, seq), 5, 1, 10), Client: true}
		if err := l.Append([]*Entry{e}, leaderEpoch, time.Now()); err != nil {
			t.Fatal(err)
		}
		return e
	}
	// Each leader gets ten batches of one record, so a sequence number is also an offset.
	const leaders = producer.RememberedLeaders + 2
	for seq := range int32(10 * leaders) {
		if err := follower.AppendAsFollower(send(leader, seq/10, 0, seq).Records); err != nil {
			t.Fatal(err)
		}
	}
	check := func(l *Log, known func(seq int32) bool) {
		t.Helper()
		for seq := range int32(l.Bounds().End) {
			switch e := send(l, leaders, 0, seq); {
			case known(seq) && (e.Err != nil || !e.Duplicate || e.BaseOffset != int64(seq)):
				t.Fatalf("%d is no duplicate: %+v", seq, e)
			case !known(seq) && !errors.Is(e.Err, code.OutOfOrderSequenceNumber):
				t.Fatalf("%d is not refused: %+v", seq, e)
			}
		}
	}
	inFlight := func(seq int32) bool { return seq >= 10 && seq%10 >= 10-producer.RememberedBatches }
	check(leader, inFlight)
	check(follower, inFlight)

	// A batch that was truncated has to be written again.
	const cut = 10*leaders + 3
	for seq := int32(10 * leaders); seq < cut+2; seq++ {
		send(follower, leaders+seq/(cut+1), 0, seq)
	}
	if err := follower.Truncate(cut); err != nil {
		t.Fatal(err)
	}
	if e := send(follower, leaders+2, 0, cut); e.Err != nil || e.Duplicate || e.BaseOffset != cut {
		t.Fatalf("after the truncation: %+v", e)
	}

	// The producer's next epoch uses the same sequence numbers for other records.
	for seq := range int32(20) {
		if e := send(leader, leaders, 1, seq); e.Err != nil || e.Duplicate {
			t.Fatalf("%d of the next epoch: %+v", seq, e)
		}
	}
}

func TestProducerSequenceWraps(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	appendOne(t, l, batch(t, idempotent(9, 0, math.MaxInt32-1), 5, 2, 10), true)
	if e := appendOne(t, l, batch(t, idempotent(9, 0, 0), 5, 1, 10), true); e.Err != nil {
		t.Fatal(e.Err)
	}
	appendOne(t, l, batch(t, idempotent(8, 0, math.MaxInt32), 5, 3, 10), true)
	if e := appendOne(t, l, batch(t, idempotent(8, 0, 2), 5, 1, 10), true); e.Err != nil {
		t.Fatal(e.Err)
	}
}

func TestEntriesOfOneAppendSeeEachOther(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	a := &Entry{Records: batch(t, idempotent(1, 0, 0), 5, 2, 10), Client: true}
	bad := &Entry{Records: batch(t, idempotent(1, 0, 9), 5, 2, 10), Client: true}
	torn := &Entry{Records: append(batch(t, idempotent(1, 0, 2), 5, 2, 10), 1, 2, 3), Client: true}
	again := &Entry{Records: batch(t, idempotent(1, 0, 0), 5, 2, 10), Client: true}
	b := &Entry{Records: batch(t, idempotent(1, 0, 2), 5, 1, 10), Client: true}
	if err := l.Append([]*Entry{a, bad, torn, again, b}, 3, time.Now()); err != nil {
		t.Fatal(err)
	}
	if a.Err != nil || !errors.Is(bad.Err, code.OutOfOrderSequenceNumber) || !errors.Is(torn.Err, code.CorruptMessage) || b.Err != nil || b.BaseOffset != 2 || b.LastOffset != 2 {
		t.Fatal(a, bad, torn, again, b)
	}
	if !again.Duplicate || again.BaseOffset != 0 || again.LastOffset != 1 {
		t.Fatal(again)
	}
	if l.LastEpoch() != 3 || l.Bounds().End != 3 {
		t.Fatal(l.LastEpoch(), l.Bounds())
	}
}

func TestProducersExpireAndSurviveRestart(t *testing.T) {
	m, d, l := memLog(t, DefaultOptions())
	appendOne(t, l, batch(t, idempotent(5, 2, 0), 5, 2, 10), true)
	appendOne(t, l, batch(t, idempotent(6, 0, 0), 5, 2, 10), true)
	if err := run(t, d)(); err != nil {
		t.Fatal(err)
	}
	d = openTestDir(t, m, "data", DirOptions{})
	l, err := d.Open(ID{Topic: "t"}, DefaultOptions(), nil)
	if err != nil {
		t.Fatal(err)
	}
	e := appendOne(t, l, batch(t, idempotent(5, 2, 0), 5, 2, 10), true)
	if !e.Duplicate || e.BaseOffset != 0 {
		t.Fatalf("%+v", e)
	}
	if n := len(producersOf(t, l)); n != 2 {
		t.Fatal(n)
	}
	l.ExpireProducers(time.Now().Add(25 * time.Hour))
	if n := len(producersOf(t, l)); n != 0 {
		t.Fatal(n)
	}
}

func TestOpenTransactionsHoldTheFirstUnstableOffset(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	txn := func(id int64, seq int32) record.BuilderOptions {
		o := idempotent(id, 0, seq)
		o.Transactional = true
		return o
	}
	marker := func(id int64) []byte {
		o := txn(id, -1)
		o.Control = true
		w := record.NewBuilder(nil, o)
		w.AppendEndTxn(9, record.ControlCommit, 4)
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}
		return append([]byte(nil), b...)
	}
	appendOne(t, l, batch(t, plain(), 1, 2, 10), true)
	appendOne(t, l, batch(t, txn(1, 0), 1, 1, 10), true)
	appendOne(t, l, batch(t, txn(2, 0), 1, 1, 10), true)
	if b := l.Bounds(); b.FirstUnstable != 2 {
		t.Fatalf("%+v", b)
	}
	appendOne(t, l, marker(1), false)
	if b := l.Bounds(); b.FirstUnstable != 2 { // the marker is not below the high watermark
		t.Fatalf("%+v", b)
	}
	l.SetHighWatermark(5)
	if b := l.Bounds(); b.FirstUnstable != 3 {
		t.Fatalf("%+v", b)
	}
	appendOne(t, l, marker(2), false)
	l.SetHighWatermark(6)
	if b := l.Bounds(); b.FirstUnstable != -1 {
		t.Fatalf("%+v", b)
	}
	if p := producersOf(t, l)[0]; p.CoordinatorEpoch != 4 || p.TxnStart != -1 {
		t.Fatalf("%+v", p)
	}
	if err := l.Truncate(5); err != nil {
		t.Fatal(err)
	}
	if b := l.Bounds(); b.FirstUnstable != 3 {
		t.Fatalf("%+v", b)
	}
}

// Between the moment when a transaction is found that no coordinator knows, and the marker that aborts it, the producer may begin
// another one. Then its records join the old one, and the marker must not discard them.
func TestAMarkerForAnIdleTransactionSparesABusyOne(t *testing.T) {
	_, _, l := memLog(t, DefaultOptions())
	o := idempotent(1, 0, 0)
	o.Transactional = true
	write := func(seq int32) {
		o.Producer.Sequence = seq
		if e := appendOne(t, l, batch(t, o, 1, 1, 10), true); e.Err != nil {
			t.Fatal(e.Err)
		}
	}
	abort := func(g Guard) error {
		end := o
		end.Control, end.Producer = true, &record.Producer{ID: 1, Sequence: record.NoSequence}
		w := record.NewBuilder(nil, end)
		w.AppendEndTxn(9, record.ControlAbort, 0)
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}
		e := &Entry{Records: b, Marker: true, Guard: g}
		if err := l.Append([]*Entry{e}, 0, time.Now()); err != nil {
			t.Fatal(err)
		}
		return e.Err
	}
	write(0)
	found := l.Producers().OpenTransactions()
	if len(found) != 1 || found[0].Producer != 1 || found[0].First != 0 {
		t.Fatalf("%+v", found)
	}
	write(1)
	if err := abort(found[0].Idle); !errors.Is(err, code.ConcurrentTransactions) {
		t.Errorf("the marker met %v", err)
	}
	found = l.Producers().OpenTransactions()
	if err := abort(found[0].Idle); err != nil || len(l.Producers().OpenTransactions()) != 0 {
		t.Errorf("%v, and %+v is open", err, l.Producers().OpenTransactions())
	}
	write(2)
	if err := abort(found[0].Idle); !errors.Is(err, code.ConcurrentTransactions) {
		t.Errorf("the marker met the next transaction with %v", err)
	}
}

// KAFKA-9144: a producer was forgotten because the timestamps of its records were old, although it had just ended a transaction. Then a
// marker of an earlier coordinator counted again.
func TestCase35ProducersExpireByTheBrokersClock(t *testing.T) {
	o := DefaultOptions()
	_, _, l := memLog(t, o)
	txn := idempotent(1, 0, 0)
	txn.Transactional = true
	end := func(coordinator int32) error {
		control := txn
		control.Control, control.Producer = true, &record.Producer{ID: 1, Sequence: record.NoSequence}
		w := record.NewBuilder(nil, control)
		w.AppendEndTxn(5, record.ControlCommit, coordinator) // in 1970
		b, err := w.Finish()
		if err != nil {
			t.Fatal(err)
		}
		e := &Entry{Records: b, Marker: true}
		if err := l.Append([]*Entry{e}, 0, time.Now()); err != nil {
			t.Fatal(err)
		}
		return e.Err
	}
	appendOne(t, l, batch(t, txn, 5, 1, 10), true)
	if err := end(4); err != nil {
		t.Fatal(err)
	}
	age := time.Duration(o.ProducerExpirationMs) * time.Millisecond
	l.ExpireProducers(time.Now().Add(age - time.Minute))
	if err := end(3); !errors.Is(err, code.TransactionCoordinatorFenced) {
		t.Errorf("a marker of an earlier coordinator met %v", err)
	}
	l.ExpireProducers(time.Now().Add(age + time.Minute))
	if n := len(producersOf(t, l)); n != 0 {
		t.Errorf("%d producers are remembered for ever", n)
	}
}
