package standby_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// produce writes a batch for each key.
func (w *world) produce(cl *kgo.Client, keys ...string) {
	w.t.Helper()
	for _, key := range keys {
		time.Sleep(10 * time.Millisecond)
		w.must(cl.ProduceSync(w.t.Context(), &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte("v")}).FirstErr())
	}
}

// begin begins a transaction with a record, and returns its producer.
func (w *world) begin(key string) (cl *kgo.Client, id int64) {
	w.t.Helper()
	cl = w.Client(w.t, kgo.TransactionalID(key), kgo.TransactionTimeout(10*time.Minute))
	w.must(cl.BeginTransaction())
	w.produce(cl, key)

	id, _, err := cl.ProducerID(w.t.Context())
	w.must(err)
	return cl, id
}

func TestTheMarkersOfTheStandbyEndTheOldPrimarysTransactions(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1})
		committed, first := w.begin("a")
		late, second := w.begin("b")
		w.must(committed.EndTransaction(w.t.Context(), kgo.TryCommit))
		w.expect("[0a] 0/1/3", 1, 2, 3)

		w.set(isMirror, isStandby)
		w.truncate("back", 2)
		w.must(late.EndTransaction(w.t.Context(), kgo.TryAbort))
		time.Sleep(time.Hour) // nor does the search for hanging transactions end any
		w.expect("[] 0/0/2", 1, 2, 3)

		// The standby has a producer of its own with the first id.
		w.append(2, marker(first|mirroring.ProducerBit, 2, abort), keyed(second|mirroring.ProducerBit, 3, "c"),
			marker(second|mirroring.ProducerBit, 4, commit), keyed(first, 5, "d"))
		w.expect("[1b 3c] 0/5/6", 1, 2, 3)
		w.append(6, marker(first, 6, commit))
		w.expect("[1b 3c 5d] 0/7/7", 1, 2, 3)

		w.KillAll()
		w.Start()
		w.expect("[1b 3c 5d] 0/7/7", 1, 2, 3)
	})
}

// A frozen instance's lock can reach a topic that is a primary by then. The next poll removes it, without a truncation.
func TestATransactionKeepsItsOutcomeIfItsTopicIsUnlockedAgain(t *testing.T) {
	for name, c := range map[string]struct {
		first kgo.TransactionEndTry
		want  string
	}{
		"aborted":   {kgo.TryAbort, "[2b] 0/4/4"},
		"committed": {kgo.TryCommit, "[0a] 0/4/4"},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 3, func(w *world) {
				w.create([]int32{2, 3, 1})
				cl, _ := w.begin("a")

				w.set(isMirror, isStandby)
				w.must(cl.EndTransaction(w.t.Context(), c.first))
				w.expect("[] 0/0/1", 1, 2, 3)
				w.set(mirroring.KeyName, mirroring.KeyStandby)

				w.must(cl.BeginTransaction())
				w.produce(cl, "b")
				w.must(cl.EndTransaction(w.t.Context(), !c.first))
				w.expect(c.want, 1, 2, 3)
			})
		})
	}
}

func TestATransactionIsOpenAgainAfterItsProducerHasExpired(t *testing.T) {
	run(t, 2, func(w *world) {
		w.create([]int32{2, 1})
		cl, id := w.begin("a")
		w.must(cl.EndTransaction(w.t.Context(), kgo.TryCommit))
		w.idle()
		for _, n := range w.Nodes {
			n.SetClock(48 * time.Hour)
		}
		time.Sleep(30 * time.Minute)

		w.set(isMirror, isStandby)
		w.truncate("back", 1)
		w.expect("[] 0/0/1", 1, 2)
		w.append(1, marker(id, 1, abort))
		w.expect("[] 0/2/2", 1, 2)
	})
}

func TestTheWayBackIsRefusedWhereCompactionHasUsedAnOpenTransaction(t *testing.T) {
	run(t, 3, func(w *world) {
		w.create([]int32{2, 3, 1}, compacted...)
		w.produce(w.cl.Client, "k")
		cl, _ := w.begin("k")
		w.produce(w.cl.Client, "x")
		w.must(cl.EndTransaction(w.t.Context(), kgo.TryCommit))
		w.expect("[1k 2x] 0/4/4", 1, 2, 3)

		w.set(isMirror, isStandby)
		w.refuses(at(3), true, "compacted")
		w.expect("[1k 2x] 0/4/4", 1, 2, 3)
	})
}

func TestAnOfflineReplicaThatHasCompactedTooFarCopiesTheLogAgain(t *testing.T) {
	run(t, 3, func(w *world) {
		w.Stop(2)
		w.Nodes[2].Config = append(w.Nodes[2].Config, "log.cleaner.min.compaction.lag.ms=86400000")
		w.Start(2)

		w.create([]int32{2, 3}, compacted...)
		w.produce(w.cl.Client, "k", "x", "k", "y")
		w.expect("[1x 2k 3y] 0/4/4", 3)
		w.expect("[0k 1x 2k 3y] 0/4/4", 2)

		w.set(isMirror, isStandby)
		w.refuses(at(2), true, "broker 3 has compacted")

		w.PowerOff(3)
		w.truncate("back", 2)
		w.Start(3)
		w.expect("[0k 1x] 0/2/2", 2, 3)
		w.quiet()
	})
}
