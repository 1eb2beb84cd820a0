package txn

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

var steps = flag.Int("txn.steps", 200_000, "steps of TestTransactionsStayWhole")

// world has partitions that follow the rules of package commitlog, in their simplest form, and producers whose requests arrive
// late, are answered in vain, or belong to processes that somebody has replaced.
type world struct {
	*shard
	rng     *rand.Rand
	parts   []partition
	clients []*client
	late    []func() // requests on their way
	txns    []*clientTxn
	bugs    bugs
}

type partition struct {
	producers map[int64]*producerState
	records   []*sentRecord
}

type producerState struct {
	epoch  int16
	open   bool
	marker int // how many markers it has had
}

type outcome string

type sentRecord struct {
	producer int64
	txn      *clientTxn
	outcome  outcome
}

// clientTxn is a transaction as its producer sees it.
type clientTxn struct {
	name    string
	records []*sentRecord
	outcome outcome // "" if the producer has not learned it
}

type client struct {
	Producer
	newer  bool
	txn    *clientTxn
	flying int
	ending outcome // what it has asked for
}

func (w *world) version(c *client) int16 {
	if c.newer {
		return EpochPerTransaction
	}
	return Classic
}

// write is a Produce request: the broker asks the coordinator first, and the records may arrive in the log much later.
func (w *world) write(c *client, at int32) {
	p, txn, newer := c.Producer, c.txn, c.newer
	part := &w.parts[at]
	state := part.producers[p.ID]
	marker := 0
	if state != nil {
		marker = state.marker
	}
	if state == nil || !state.open || state.epoch != p.Epoch {
		if newer {
			if !w.bugs.unlisted && w.add(p, EpochPerTransaction, Partition{"t", at}) != code.None {
				return
			}
		} else if r := w.take(Verify(p, []Partition{{"t", at}}).Decide(w.m, w.env(1))).([]code.Error); r[0] != code.None {
			return
		}
	}
	c.flying++
	w.late = append(w.late, func() {
		c.flying--
		s := part.producers[p.ID]
		if s == nil {
			s = &producerState{}
			part.producers[p.ID] = s
		}
		open := s.open && s.epoch == p.Epoch
		if p.Epoch < s.epoch || !open && !newer && s.marker != marker {
			return
		}
		s.epoch, s.open = p.Epoch, true
		r := &sentRecord{producer: p.ID, txn: txn}
		part.records = append(part.records, r)
		txn.records = append(txn.records, r)
	})
}

// mark writes a marker, as commitlog does.
func (w *world) mark(m *wire.WriteTxnMarkersRequestWritableTxnMarker, at Partition) code.Error {
	if w.rng.IntN(8) == 0 {
		if w.bugs.markedOnce {
			return code.None
		}
		return code.NotLeaderOrFollower
	}
	part := &w.parts[at.Index]
	s := part.producers[m.ProducerId]
	if s == nil {
		s = &producerState{}
		part.producers[m.ProducerId] = s
	}
	newer := int16(m.TransactionVersion) >= EpochPerTransaction
	switch {
	case w.bugs.lateMarkers:
	case m.ProducerEpoch < s.epoch, newer && m.ProducerEpoch == s.epoch && s.open:
		return code.InvalidProducerEpoch
	case newer && m.ProducerEpoch == s.epoch && s.marker > 0:
		return code.None // again
	}
	for _, r := range part.records {
		if r.producer == m.ProducerId && r.outcome == "" {
			if r.outcome = "aborted"; m.TransactionResult {
				r.outcome = "committed"
			}
		}
	}
	s.epoch, s.open = m.ProducerEpoch, false
	s.marker++
	if w.rng.IntN(8) == 0 {
		return code.RequestTimedOut // the response is lost
	}
	return code.None
}

func (w *world) begin(c *client) {
	if c.txn == nil {
		c.txn = &clientTxn{name: fmt.Sprintf("%s %d/%d #%d", c.TransactionalID, c.ID, c.Epoch, len(w.txns))}
		w.txns = append(w.txns, c.txn)
	}
}

func (w *world) step() {
	c := w.clients[w.rng.IntN(len(w.clients))]
	switch n := w.rng.IntN(100); {
	case n < 5 || c.ID == noID: // a process starts, and fences the others
		if a := w.init(c.TransactionalID, noID, noEpoch); a.ErrorCode == 0 {
			c.ID, c.Epoch, c.txn, c.ending = a.ProducerId, a.ProducerEpoch, nil, ""
		}
	case n < 40 && c.ending == "":
		w.begin(c)
		at := w.rng.Int32N(int32(len(w.parts)))
		if !c.newer && w.add(c.Producer, Classic, Partition{"t", at}) != code.None {
			return
		}
		w.write(c, at)
	case n < 50 && c.txn != nil:
		commit := w.rng.IntN(3) > 0
		if c.ending != "" {
			commit = c.ending == "committed"
		}
		if c.flying > 0 && (commit || !c.newer) {
			return // it waits for the responses first
		}
		if c.ending = "aborted"; commit {
			c.ending = "committed"
		}
		a := w.end(c.Producer, w.version(c), commit)
		switch code.Error(a.ErrorCode) {
		case code.None:
			if w.rng.IntN(5) > 0 { // else the response is lost, and the client asks again
				c.txn.outcome = c.ending
				if c.newer {
					c.ID, c.Epoch = a.ProducerId, a.ProducerEpoch
				}
				c.txn, c.ending = nil, ""
			}
		case code.ConcurrentTransactions:
		case code.ProducerFenced, code.InvalidProducerIdMapping:
			c.ID, c.txn, c.ending = noID, nil, ""
		case code.InvalidTxnState:
			if c.txn, c.ending = nil, ""; c.newer {
				c.ID = noID
			}
		}
	case n < 75 && len(w.late) > 0:
		i := w.rng.IntN(len(w.late))
		f := w.late[i]
		w.late = append(w.late[:i], w.late[i+1:]...)
		f()
	case n < 95 && len(w.sends) > 0:
		i := w.rng.IntN(len(w.sends))
		w.sends[0], w.sends[i] = w.sends[i], w.sends[0]
		if s := w.sends[0]; w.rng.IntN(10) == 0 && w.version(w.clients[0]) == EpochPerTransaction { // it arrives twice, the second time late
			w.late = append(w.late, func() {
				for _, m := range s.Request.(*wire.WriteTxnMarkersRequest).Markers {
					for _, t := range m.Topics {
						for _, at := range t.PartitionIndexes {
							w.mark(&m, Partition{t.Name, at})
						}
					}
				}
			})
		}
		w.deliver(w.mark)
	case w.bugs.endless:
	case n < 97:
		w.expire(time.Duration(w.rng.IntN(20)) * time.Second)
	case n == 98 && w.rng.IntN(5) == 0:
		if w.bugs.hasty {
			w.log = slices.DeleteFunc(w.log, func(r machine.Record) bool {
				e, err := parse(r.Value)
				return err == nil && e.state.preparing()
			})
		}
		w.reload()
	default:
		w.expire(10 * time.Millisecond)
	}
}

// Whatever arrives late, twice or never: all records of a transaction have the same outcome, it is what the producer was told,
// and no transaction stays open. Producers begin with epoch 32,760, so that their ids are soon replaced (KAFKA-18660,
// KAFKA-19367, KAFKA-20090). This is cases 36, 37 and 38 of Kafka's history.
func TestTransactionsStayWhole(t *testing.T) {
	done, transactions, ids := 0, 0, map[int64]bool{}
	for seed := uint64(0); done < *steps && !t.Failed(); seed++ {
		w := newWorld(t, seed)
		if err := w.run(); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
		done, transactions = done+stepsEach, transactions+len(w.txns)
		for _, p := range w.parts {
			for id := range p.producers {
				ids[id] = true
			}
		}
	}
	t.Logf("%d steps, %d transactions of %d producers", done, transactions, len(ids))
}

func newWorld(t testing.TB, seed uint64) *world {
	w := &world{shard: newShard(t, 4), rng: rand.New(rand.NewPCG(seed, 0)), parts: make([]partition, 4)}
	for i := range w.parts {
		w.parts[i].producers = map[int64]*producerState{}
	}
	for i := range 4 {
		id := []string{"x", "y"}[i%2]
		w.clients = append(w.clients, &client{Producer: Producer{id, noID, noEpoch}, newer: seed%2 == 0})
		if i < 2 {
			w.init(id, noID, noEpoch)
			e := w.m.txns[id].entry
			e.epoch = 32_760
			w.take(machine.Output{Records: []machine.Record{{Key: key(id), Value: e.value()}}})
		}
	}
	return w
}

const stepsEach = 2000

// run returns the first transaction that did not stay whole.
func (w *world) run() error {
	for range stepsEach {
		w.step()
	}
	for len(w.late) > 0 {
		w.late[0]()
		w.late = w.late[1:]
	}
	for range 100 {
		for len(w.sends) > 0 {
			w.deliver(w.mark)
		}
		if !w.bugs.endless {
			w.expire(time.Minute)
		}
	}
	for i := range w.parts {
		for id, s := range w.parts[i].producers {
			if s.open {
				return fmt.Errorf("producer %d has a transaction in partition %d that nobody ends", id, i)
			}
		}
	}
	for _, x := range w.txns {
		for _, r := range x.records {
			if r.outcome != x.records[0].outcome || x.outcome != "" && r.outcome != x.outcome {
				return fmt.Errorf("transaction %s was %q for its producer, and its records are %q and %q", x.name, x.outcome, x.records[0].outcome, r.outcome)
			}
		}
	}
	return nil
}
