package txn

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Describe returns the decision on the ids of a DescribeTransactions that the shard keeps. The reply is a
// []wire.DescribeTransactionsResponseTransactionState in the same order.
func Describe(ids []string) Decision {
	ids = slices.Clone(ids)
	for i := range ids {
		ids[i] = strings.Clone(ids[i])
	}
	return read(func(r *run) {
		list := make([]wire.DescribeTransactionsResponseTransactionState, len(ids))
		for i, id := range ids {
			list[i] = r.describe(id)
		}
		r.reply(list)
	})
}

func (r *run) describe(id string) wire.DescribeTransactionsResponseTransactionState {
	a := wire.DescribeTransactionsResponseTransactionState{TransactionalId: id, ErrorCode: int16(code.TransactionalIdNotFound)}
	if id == "" {
		a.ErrorCode = int16(code.InvalidRequest)
	}
	if t := r.m.txns[id]; t != nil {
		a.ErrorCode, a.TransactionState, a.TransactionTimeoutMs, a.TransactionStartTimeMs = 0, t.state.String(), t.timeout, t.started
		a.ProducerId, a.ProducerEpoch = t.producer, t.epoch
		for _, p := range t.partitions {
			if n := len(a.Topics); n == 0 || a.Topics[n-1].Topic != p.Topic {
				a.Topics = append(a.Topics, wire.DescribeTransactionsResponseTopicData{Topic: p.Topic})
			}
			last := &a.Topics[len(a.Topics)-1]
			last.Partitions = append(last.Partitions, p.Index)
		}
	}
	return a
}

// Filter selects transactional ids. Its zero value selects none: use Everything.
type Filter struct {
	States    []State        // nil means all
	Producers []int64        // nil means all
	Longer    int64          // only transactions that have been open for longer, in ms; -1 means all
	Pattern   *regexp.Regexp // for the whole id; nil means all
}

// Everything selects every transactional id.
func Everything() Filter { return Filter{Longer: -1} }

// List returns the decision on a ListTransactions. The reply is a []wire.ListTransactionsResponseTransactionState,
// ordered by id.
func List(f Filter) Decision {
	return read(func(r *run) {
		list := []wire.ListTransactionsResponseTransactionState{}
		for _, id := range slices.Sorted(maps.Keys(r.m.txns)) {
			t := r.m.txns[id]
			if t.producer == noID || f.States != nil && !slices.Contains(f.States, t.state) || f.Producers != nil && !slices.Contains(f.Producers, t.producer) ||
				f.Longer >= 0 && r.nowMs()-t.started <= f.Longer || f.Pattern != nil && !f.Pattern.MatchString(id) {
				continue
			}
			list = append(list, wire.ListTransactionsResponseTransactionState{TransactionalId: id, ProducerId: t.producer, TransactionState: t.state.String()})
		}
		r.reply(list)
	})
}

// Open is an open transaction of a producer in a partition.
type Open struct {
	Producer int64
	Partition
}

// Find returns the decision which of some open transactions belong to the shard, which will end them. epoch is the one in which
// the caller believes the shard to be led. The reply is a []bool with one for each, or code.FencedLeaderEpoch. The decision
// keeps list.
func Find(epoch int32, list []Open) Decision {
	return read(func(r *run) {
		if r.env.Epoch != epoch {
			r.reply(code.FencedLeaderEpoch)
			return
		}
		wanted := make(map[int64]bool, len(list))
		for _, o := range list {
			wanted[o.Producer] = true
		}
		known := make([]bool, len(list))
		for _, t := range r.m.txns {
			if !wanted[t.producer] || t.state != Ongoing && !t.state.preparing() {
				continue
			}
			for i, o := range list {
				if o.Producer == t.producer {
					_, known[i] = slices.BinarySearchFunc(t.partitions, o.Partition, comparePartitions)
				}
			}
		}
		r.reply(known)
	})
}
