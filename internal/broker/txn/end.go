package txn

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/machine"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// End returns the decision on an EndTxn. The reply is a *wire.EndTxnResponse, or NeedID. It comes when the outcome is
// certain, and before the partitions have their markers. version is Classic or EpochPerTransaction. spare is an
// unused producer id, or -1.
func End(q *wire.EndTxnRequest, version int16, spare int64) Decision {
	p := Producer{q.TransactionalId, q.ProducerId, q.ProducerEpoch}.owned()
	commit := q.Committed
	return decide(func(r *run) {
		a := wire.NewEndTxnResponse()
		t := r.m.txns[p.TransactionalID]
		done, err := t.mayEnd(p, version, commit)
		if r.predatesRestore(p.ID) {
			err = code.ProducerFenced
		}
		if p.TransactionalID == "" {
			err = code.InvalidRequest
		}
		if err != code.None {
			a.ErrorCode = int16(err)
			r.reply(a)
			return
		}
		e := t.entry
		if !done {
			e.state, e.version = PrepareAbort, version
			if commit {
				e.state = PrepareCommit
			}
			if t.state != Ongoing { // a client of the newer protocol aborts before any record has arrived
				e.started, e.partitions = r.nowMs(), nil
			}
			if version >= EpochPerTransaction {
				if t.exhausted() {
					if spare == noID {
						r.reply(NeedID{})
						return
					}
					e.next = spare
				}
				t.lastEpoch = t.epoch
				e.bump()
			}
			r.finish(t, &e)
		} else if version >= EpochPerTransaction && e.epoch == lastEpoch {
			// The coordinator aborted the transaction, and used up the last epoch for it.
			if spare == noID {
				r.reply(NeedID{})
				return
			}
			e.previous, e.producer, e.epoch = e.producer, spare, 0
			r.store(t, &e)
		}
		if e.next != noID { // it is the client's from now on
			e.producer, e.epoch = e.next, 0
		}
		if version >= EpochPerTransaction {
			a.ProducerId, a.ProducerEpoch = e.producer, e.epoch
		}
		r.reply(a)
	})
}

// mayEnd reports whether a producer may end its transaction now. done means that it has ended as the producer wants, so
// that only the response was lost. t may be nil.
func (t *transaction) mayEnd(p Producer, version int16, commit bool) (done bool, err code.Error) {
	if t == nil {
		return false, code.InvalidProducerIdMapping
	}
	// After a transaction of the newer protocol, the producer has another epoch. A request with the old one is a retry.
	retry := version >= EpochPerTransaction && t.version >= EpochPerTransaction &&
		(t.producer == p.ID && t.epoch == p.Epoch+1 || t.previous == p.ID && p.Epoch >= lastEpoch-1 && t.epoch == 0)
	switch {
	case t.producer != p.ID && !retry:
		return false, code.InvalidProducerIdMapping
	case t.epoch != p.Epoch && !retry:
		return false, code.ProducerFenced
	}
	switch t.state {
	case Ongoing, Empty:
		switch {
		case retry: // of a transaction before the last InitProducerId or the first record of this one
			return false, code.ProducerFenced
		case t.state == Ongoing, version >= EpochPerTransaction && !commit:
			return false, code.None
		}
		return false, code.InvalidTxnState
	case PrepareCommit, PrepareAbort:
		return false, code.ConcurrentTransactions
	}
	committed := t.state == CompleteCommit
	switch repeated := version < EpochPerTransaction || retry; {
	case repeated && committed == commit:
		return true, code.None
	case repeated, commit:
		return false, code.InvalidTxnState
	}
	return false, code.None
}

// finish makes the outcome in e certain, and has the markers written.
func (r *run) finish(t *transaction, e *entry) {
	r.store(t, e)
	if e.state == PrepareCommit {
		r.m.stats.Commits++
	} else {
		r.m.stats.Aborts++
	}
	t.unmarked, t.asked, t.failures = nil, 0, 0
	r.mark(t, e)
}

// Markers are written again after a failure, first after firstRetry and later after lastRetry.
const (
	firstRetry = 10 * time.Millisecond
	lastRetry  = time.Second
)

// mark asks the leaders of all partitions that have no marker yet to write one. e is the state of t, perhaps as it will
// be after this decision.
func (r *run) mark(t *transaction, e *entry) {
	if t.unmarked == nil {
		t.unmarked = make(map[Partition]bool, len(e.partitions))
		for _, p := range e.partitions {
			t.unmarked[p] = true
		}
	}
	at := make(map[int32][]Partition) // by leader
	for _, p := range slices.SortedFunc(maps.Keys(t.unmarked), comparePartitions) {
		topic := r.env.Image.Topic(p.Topic)
		if topic == nil || int(p.Index) >= len(topic.Partitions) { // deleted
			r.noteMissedMarker(e, p)
			delete(t.unmarked, p)
			continue
		}
		if leader := topic.Partitions[p.Index].Leader; leader >= 0 {
			at[leader] = append(at[leader], p)
		}
	}
	if len(t.unmarked) == 0 {
		r.complete(t, e)
		return
	}
	t.asked = len(at)
	m := r.m
	for _, leader := range slices.Sorted(maps.Keys(at)) {
		marker := wire.WriteTxnMarkersRequestWritableTxnMarker{ProducerId: e.producer, ProducerEpoch: e.epoch, TransactionResult: e.state == PrepareCommit,
			CoordinatorEpoch: r.env.Epoch, TransactionVersion: e.markerVersion()}
		for _, p := range at[leader] {
			if n := len(marker.Topics); n == 0 || marker.Topics[n-1].Name != p.Topic {
				marker.Topics = append(marker.Topics, wire.WriteTxnMarkersRequestWritableTxnMarkerTopic{Name: p.Topic})
			}
			last := &marker.Topics[len(marker.Topics)-1]
			last.PartitionIndexes = append(last.PartitionIndexes, p.Index)
		}
		r.out.Sends = append(r.out.Sends, machine.Send{
			To:      leader,
			Request: &wire.WriteTxnMarkersRequest{Markers: []wire.WriteTxnMarkersRequestWritableTxnMarker{marker}},
			Then: func(env machine.Env, response wire.Message, err error) machine.Output {
				r := run{m: m, env: env}
				r.marked(t, response, err)
				return r.out
			},
		})
	}
	if t.asked == 0 {
		r.again(t)
	}
}

// marked applies the response of one leader. t may have been forgotten since.
func (r *run) marked(t *transaction, response wire.Message, err error) {
	a, _ := response.(*wire.WriteTxnMarkersResponse)
	if err == nil && a != nil {
		for i := range a.Markers {
			for _, topic := range a.Markers[i].Topics {
				for _, p := range topic.Partitions {
					switch code.Error(p.ErrorCode) {
					case code.None, code.UnsupportedForMessageFormat,
						code.InvalidProducerEpoch: // a newer producer writes there, which began only after the marker was written
						delete(t.unmarked, Partition{topic.Name, p.PartitionIndex})
					}
				}
			}
		}
	}
	if t.asked--; t.asked > 0 || !t.state.preparing() {
		return
	}
	if len(t.unmarked) == 0 {
		r.complete(t, &t.entry)
		return
	}
	r.again(t)
}

// again has the missing markers written later.
func (r *run) again(t *transaction) {
	r.m.deadlines.Set(&t.retry, r.env.Now.Add(min(firstRetry<<min(t.failures, 10), lastRetry)))
	t.failures++
	r.wake(t) // or those who have given up would be kept for as long as a partition is offline
}

// complete ends a transaction whose markers are all written.
func (r *run) complete(t *transaction, e *entry) {
	done := *e
	done.partitions = nil
	if done.state = CompleteAbort; e.state == PrepareCommit {
		done.state = CompleteCommit
	}
	if e.next != noID {
		done.previous, done.producer, done.epoch, done.next = e.producer, e.next, 0, noID
	}
	t.unmarked = nil
	r.store(t, &done)
	r.wake(t)
}

// AwaitMarkers returns a decision that replies true when the transaction that is ending has all its markers, or when an attempt to write
// them has failed. If no transaction of the id is ending, it replies at once. The reply is only a reason to ask again.
func AwaitMarkers(id string) Decision {
	id = strings.Clone(id)
	return read(func(r *run) {
		if t := r.m.txns[id]; t != nil && t.state.preparing() {
			t.waiting = append(t.waiting, r.env.Ticket)
			return
		}
		r.notify(r.env.Ticket)
	})
}

// wake replies to the callers of AwaitMarkers.
func (r *run) wake(t *transaction) {
	for _, ticket := range t.waiting {
		r.notify(ticket)
	}
	t.waiting = nil
}

func (r *run) notify(to machine.Ticket) {
	r.out.Replies = append(r.out.Replies, machine.Reply{To: to, Body: true, Immediate: true})
}
