package txn

import (
	"math"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// inEpoch returns a shard whose transactional id x is in an epoch and a state.
func inEpoch(t *testing.T, epoch int16, state State) (*shard, Producer) {
	s := newShard(t, 1)
	s.init("x", -1, -1)
	e := s.m.txns["x"].entry
	e.epoch, e.state, e.version = epoch, state, EpochPerTransaction
	if state == Ongoing || state.preparing() {
		e.started, e.partitions = s.now.UnixMilli(), []Partition{{"t", 0}}
	}
	s.take(machine.Output{Records: []machine.Record{{Key: key("x"), Value: e.value()}}})
	return s, Producer{"x", e.producer, epoch}
}

func TestATimeoutInTheLastEpochLeadsToAnotherProducerID(t *testing.T) {
	for name, resume := range map[string]func(s *shard, p Producer) []any{
		"abort": func(s *shard, p Producer) []any {
			a := s.end(p, EpochPerTransaction, false)
			return []any{a.ErrorCode, a.ProducerId, a.ProducerEpoch}
		},
		"init": func(s *shard, p Producer) []any {
			a := s.init("x", p.ID, p.Epoch)
			return []any{a.ErrorCode, a.ProducerId, a.ProducerEpoch}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := inEpoch(t, lastEpoch-1, Ongoing)
			s.expire(time.Minute)
			s.settle()
			equal(t, s.add(Producer{"x", p.ID, lastEpoch}, EpochPerTransaction, Partition{"t", 0}), code.ProducerFenced)
			equal(t, code.Error(s.end(p, EpochPerTransaction, true).ErrorCode), code.InvalidTxnState)
			for range 2 { // the first response is lost
				equal(t, resume(s, p), []any{int16(0), p.ID + 1, int16(0)})
			}
			s.reload()
			equal(t, s.add(Producer{"x", p.ID + 1, 0}, EpochPerTransaction, Partition{"t", 0}), code.None)
		})
	}
}

func TestAZombieDoesNotGetTheProducerIDOfItsSuccessor(t *testing.T) {
	s, zombie := inEpoch(t, lastEpoch-1, Empty)
	equal(t, s.init("x", -1, -1).ProducerId, zombie.ID+1)
	equal(t, code.Error(s.init("x", zombie.ID, zombie.Epoch).ErrorCode), code.ProducerFenced)
}

// Release 0.3 could begin a transaction in the last epoch, and let the epoch overflow at its end.
func TestATransactionInTheLastEpochEnds(t *testing.T) {
	for name, c := range map[string]struct {
		epoch  int16
		state  State
		end    func(*shard, Producer)
		commit bool
	}{
		"commit":     {lastEpoch, Ongoing, func(s *shard, p Producer) { s.end(p, EpochPerTransaction, true) }, true},
		"timeout":    {lastEpoch, Ongoing, func(s *shard, _ Producer) { s.expire(time.Minute) }, false},
		"successor":  {lastEpoch, Ongoing, func(s *shard, _ Producer) { s.init("x", -1, -1) }, false},
		"overflowed": {math.MinInt16, PrepareCommit, func(s *shard, _ Producer) { s.reload() }, true},
	} {
		t.Run(name, func(t *testing.T) {
			s, p := inEpoch(t, c.epoch, c.state)
			c.end(s, p)
			s.deliver(func(m *wire.WriteTxnMarkersRequestWritableTxnMarker, _ Partition) code.Error {
				equal(t, []any{m.ProducerId, m.ProducerEpoch, m.TransactionResult, m.TransactionVersion},
					[]any{p.ID, int16(lastEpoch), c.commit, int8(Classic)})
				return code.None
			})
			equal(t, s.init("x", -1, -1).ProducerId, p.ID+1)
		})
	}
}
