package group

import (
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// CommitInTransaction is CommitOffsets for offsets that count once the producer's transaction has been committed (KIP-98,
// KIP-447). since is when the coordinator of transactions was asked whether the transaction has this group's partition.
// If the member may not commit one partition, none is committed.
func CommitInTransaction(producer machine.Producer, req *wire.OffsetCommitRequest, version int16, since time.Time) Decision {
	q := ownedCommit(req)
	return decide(func(r *run) {
		stale, c := r.mayCommit(q, version, true)
		for i := range q.Topics {
			for j := range q.Topics[i].Partitions {
				if c == code.None && stale != nil {
					c = stale(q.Topics[i].TopicId, q.Topics[i].Partitions[j].PartitionIndex)
				}
			}
		}
		if c == code.StaleMemberEpoch && version < commitTopicIDs {
			c = code.IllegalGeneration // older producers take any other error for a broken broker, and end
		}
		if last, ok := r.m.ended[producer.ID]; c == code.None && ok && last.before(producer.Epoch, since) {
			c = code.InvalidTxnState // nobody would end what begins now
		}
		if c != code.None {
			r.reply(CommitError(q, c))
			return
		}
		r.producer = &producer
		r.reply(r.commit(q, version, nil, new(commitResponse)))
	})
}

// ending is when a producer's last transaction ended, and how.
type ending struct {
	at       time.Time
	epoch    int16
	newEpoch bool
}

// before reports whether the transaction of a commit has ended. since is when the commit arrived. With the newer protocol, the
// producer may begin its next transaction, in the marker's epoch, before the marker has been written.
func (e ending) before(epoch int16, since time.Time) bool {
	if e.newEpoch {
		return epoch < e.epoch
	}
	return !e.at.Before(since)
}

// Marker ends a producer's transaction. It has the epochs of the producer and of the transaction coordinator.
type Marker struct {
	Producer machine.Producer
	Commit   bool
	// NewEpoch says that the marker brings the producer another epoch, so that it counts only once (KIP-890).
	NewEpoch bool
	// Found is when a transaction was found that its coordinator does not know. If it has got more offsets since, the marker must not end it.
	// Zero means that it may.
	Found time.Time
}

// EndTransaction returns the decision to commit or discard the offsets of a transaction, in all groups of the shard. The
// reply is true, or code.InvalidProducerEpoch if the marker is late and the producer's next transaction has begun, or
// code.ConcurrentTransactions because of Marker.Found.
func EndTransaction(m Marker) Decision {
	control := machine.Abort
	if m.Commit {
		control = machine.Commit
	}
	return decide(func(r *run) {
		for at := range r.m.offsets.transactions[m.Producer.ID] {
			g := r.m.offsets.groups[at.group]
			if g == nil {
				continue
			}
			for _, p := range g.pending[at.partition] {
				if p.producer.ID == m.Producer.ID && (p.producer.Epoch > m.Producer.Epoch || m.NewEpoch && p.producer.Epoch == m.Producer.Epoch) {
					r.reply(code.InvalidProducerEpoch)
					return
				}
				if p.producer.ID == m.Producer.ID && !m.Found.IsZero() && p.committed >= m.Found.UnixMilli() {
					r.reply(code.ConcurrentTransactions)
					return
				}
			}
		}
		r.m.ended[m.Producer.ID] = ending{r.env.Now, m.Producer.Epoch, m.NewEpoch}
		r.append(machine.Record{Producer: &m.Producer, Control: control})
		r.reply(true)
	})
}
