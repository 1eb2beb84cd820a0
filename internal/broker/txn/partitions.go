package txn

import (
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
)

// Producer is who a request says it comes from.
type Producer struct {
	TransactionalID string
	ID              int64
	Epoch           int16
}

// owned returns a copy that does not use a request's memory.
func (p Producer) owned() Producer {
	p.TransactionalID = strings.Clone(p.TransactionalID)
	return p
}

// Add returns the decision to add partitions to a producer's transaction, which begins it if there is none. The reply is
// true, or one of these errors. version is Classic or EpochPerTransaction. The decision copies parts.
//
//	code.InvalidProducerIdMapping  the transactional id belongs to another producer id, or to none
//	code.ProducerFenced            a newer producer has the id, or the cluster was restored
//	code.ConcurrentTransactions    the last transaction still gets its markers; try again
func Add(p Producer, version int16, parts []Partition) Decision {
	p = p.owned()
	parts = ownedParts(parts)
	return decide(func(r *run) {
		t, err := r.use(p)
		if err != code.None {
			r.reply(err)
			return
		}
		e := t.entry
		if t.state != Ongoing {
			e.state, e.started, e.partitions = Ongoing, r.nowMs(), nil
		}
		e.version = version
		all := append(slices.Clone(e.partitions), parts...)
		slices.SortFunc(all, comparePartitions)
		all = slices.Compact(all)
		if t.state != Ongoing || len(all) > len(t.partitions) {
			e.partitions = all
			r.store(t, &e)
		}
		r.reply(true)
	})
}

// Verify returns the decision to check that partitions belong to a producer's transaction, which a broker asks before it
// takes the first records. The reply is a []code.Error with one for each partition:
//
//	code.TransactionAbortable      the partition was not added, or the transaction has ended
//	code.InvalidProducerIdMapping, code.ProducerFenced, code.ConcurrentTransactions  as in Add
func Verify(p Producer, parts []Partition) Decision {
	p = p.owned()
	parts = ownedParts(parts)
	return read(func(r *run) {
		results := make([]code.Error, len(parts))
		t, err := r.use(p)
		for i := range parts {
			if results[i] = err; err != code.None {
				continue
			}
			if _, added := slices.BinarySearchFunc(t.partitions, parts[i], comparePartitions); !added || t.state != Ongoing {
				results[i] = code.TransactionAbortable
			}
		}
		r.reply(results)
	})
}

// use returns the transactional id of a producer that may use it now.
func (r *run) use(p Producer) (*transaction, code.Error) {
	t := r.m.txns[p.TransactionalID]
	switch {
	case p.TransactionalID == "":
		return nil, code.InvalidRequest
	case r.predatesRestore(p.ID):
		return nil, code.ProducerFenced
	case t == nil, t.producer != p.ID:
		return nil, code.InvalidProducerIdMapping
	case t.epoch != p.Epoch, t.epoch == lastEpoch && t.state != Ongoing: // nothing could fence a transaction in the last epoch
		return nil, code.ProducerFenced
	case t.state.preparing():
		return nil, code.ConcurrentTransactions
	}
	return t, code.None
}

func ownedParts(parts []Partition) []Partition {
	parts = slices.Clone(parts)
	for i := range parts {
		parts[i].Topic = strings.Clone(parts[i].Topic)
	}
	return parts
}
