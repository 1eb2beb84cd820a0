package txn

import (
	"fmt"
	"testing"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const restoredID = 1_000_000

// restore loads the log in a cluster that was restored.
func (s *shard) restore() {
	state := &points.State{Restored: &points.Restored{ProducerID: restoredID}}
	image, _, err := s.image.Apply([]metadata.Record{metadata.BackupRecord(state)}, 2, 1)
	if err != nil {
		s.t.Fatal(err)
	}

	s.image, s.ids = image, restoredID
	s.reload()
}

func (s *shard) begin(id string, version int16) Producer {
	a := s.init(id, noID, noEpoch)
	p := Producer{id, a.ProducerId, a.ProducerEpoch}
	if err := s.add(p, version, Partition{"t", 0}); err != code.None {
		s.t.Fatal(err)
	}

	return p
}

func TestARestoreFinishesPreparedTransactionsAndAbortsOpenOnes(t *testing.T) {
	s := newShard(t, 1)
	open := s.begin("open", Classic)
	prepared := s.begin("prepared", EpochPerTransaction)
	s.end(prepared, EpochPerTransaction, true)

	s.restore()
	committed := map[int64]bool{}
	for len(s.sends) > 0 {
		s.deliver(func(m *wire.WriteTxnMarkersRequestWritableTxnMarker, _ Partition) code.Error {
			committed[m.ProducerId] = m.TransactionResult
			return code.None
		})
	}
	if len(committed) != 2 || committed[open.ID] || !committed[prepared.ID] {
		t.Errorf("the markers are %v", committed)
	}

	s.begin("open", Classic)
	s.reload()
	if state := s.m.txns["open"].state; state != Ongoing {
		t.Errorf("after a later failover, a new transaction is %s", state)
	}
}

func TestAProducerFromBeforeARestoreIsFenced(t *testing.T) {
	for _, version := range []int16{Classic, EpochPerTransaction} {
		t.Run(fmt.Sprint(version), func(t *testing.T) {
			s := newShard(t, 1)
			open := s.begin("open", version)
			idle := s.init("idle", noID, noEpoch)
			s.restore()
			s.settle()

			survivors := []Producer{open, {"idle", idle.ProducerId, idle.ProducerEpoch}, {"unknown", restoredID - 1, 0}}
			for _, p := range survivors {
				s.expectFenced(p, version)

				if a := s.init(p.TransactionalID, noID, noEpoch); a.ErrorCode != 0 || a.ProducerId < restoredID {
					t.Errorf("a new instance of %s gets %+v", p.TransactionalID, a)
				}
				s.expectFenced(p, version)
			}
		})
	}
}

// expectFenced also tries the later epochs that the lost cluster may have given the producer.
func (s *shard) expectFenced(p Producer, version int16) {
	for range 3 {
		results := map[string]code.Error{
			"add":    s.add(p, version, Partition{"t", 0}),
			"commit": code.Error(s.end(p, version, true).ErrorCode),
			"abort":  code.Error(s.end(p, version, false).ErrorCode),
			"init":   code.Error(s.init(p.TransactionalID, p.ID, p.Epoch).ErrorCode),
		}
		for request, err := range results {
			if err != code.ProducerFenced {
				s.t.Errorf("%s of %+v: %v", request, p, err)
			}
		}

		p.Epoch++
	}
}
