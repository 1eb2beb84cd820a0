package txns

import (
	"math"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/protocol/mirroring"
)

func TestATransactionInTheLastEpochMayBeCommitted(t *testing.T) {
	if o := newOpen(Producer{ProducerEpoch: math.MaxInt16}, "", kadm.DescribedTransaction{}, true, time.Now()); !o.MaybeCommitted {
		t.Errorf("%+v", o)
	}
}

// What a coordinator says decides whether a transaction is fine. Silence proves nothing.
func TestATransactionHangsOnlyIfItsCoordinatorDoesNotKnowIt(t *testing.T) {
	now := time.UnixMilli(1_000_000)
	p := Producer{Topic: "orders", Partition: 3, ProducerID: 7}
	here, elsewhere := kadm.TopicsSet{}, kadm.TopicsSet{}
	here.Add("orders", 3)
	elsewhere.Add("orders", 4)
	known := kadm.DescribedTransaction{State: Ongoing, ProducerID: 7, TimeoutMillis: 60_000, StartTimestamp: 990_000, Topics: here}
	with := func(change func(*kadm.DescribedTransaction)) kadm.DescribedTransaction {
		d := known
		change(&d)
		return d
	}
	for _, c := range []struct {
		name, id string
		d        kadm.DescribedTransaction
		complete bool
		want     string
	}{
		{"known", "a", known, true, Fine},
		{"markers are being written", "a", with(func(d *kadm.DescribedTransaction) { d.State = PrepareCommit }), true, Fine},
		{"past its timeout for a moment", "a", with(func(d *kadm.DescribedTransaction) { d.StartTimestamp = 1_000_000 - 119_000 }), true, Fine},
		{"past its timeout for long", "a", with(func(d *kadm.DescribedTransaction) { d.StartTimestamp = 1_000_000 - 121_000 }), true, Late},
		{"the producer has no id", "", kadm.DescribedTransaction{}, true, Hanging},
		{"one coordinator is silent", "", kadm.DescribedTransaction{}, false, Unknown},
		{"the coordinator is loading", "a", kadm.DescribedTransaction{Err: kerr.CoordinatorLoadInProgress}, true, Unknown},
		{"the id has expired", "a", kadm.DescribedTransaction{Err: kerr.TransactionalIDNotFound}, true, Hanging},
		{"the transaction has ended", "a", with(func(d *kadm.DescribedTransaction) { d.State = "CompleteCommit" }), true, Hanging},
		{"the transaction is elsewhere", "a", with(func(d *kadm.DescribedTransaction) { d.Topics = elsewhere }), true, Hanging},
		{"another producer has the id", "a", with(func(d *kadm.DescribedTransaction) { d.ProducerID = 8 }), true, Hanging},
	} {
		if got := newOpen(p, c.id, c.d, c.complete, now).Finding; got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}

func TestAMirroredTransactionDoesNotHang(t *testing.T) {
	o := newOpen(Producer{ProducerID: 7 | mirroring.ProducerBit}, "", kadm.DescribedTransaction{}, true, time.Now())
	if o.Finding != Fine || o.State != Mirrored {
		t.Errorf("%+v", o)
	}
}
