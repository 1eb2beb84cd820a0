package txn

import (
	"strings"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// NeedID is the reply of Init and End if they need a new producer id and got none. Ask again with one.
type NeedID struct{}

// Init returns the decision on an InitProducerId with a transactional id. It fences earlier producers with the same id,
// and aborts their transaction if it has not ended. The reply is a *wire.InitProducerIdResponse, or NeedID. spare is a
// producer id that nobody has used, or -1.
func Init(q *wire.InitProducerIdRequest, spare int64) Decision {
	id, timeout, producer, epoch := strings.Clone(*q.TransactionalId), q.TransactionTimeoutMs, q.ProducerId, q.ProducerEpoch
	return decide(func(r *run) {
		a := wire.NewInitProducerIdResponse()
		if r.predatesRestore(producer) {
			a.ErrorCode, a.ProducerId, a.ProducerEpoch = int16(code.ProducerFenced), noID, noEpoch
			r.reply(a)
			return
		}

		var e *entry
		err := code.InvalidTransactionTimeout
		t := r.m.txns[id]
		if timeout > 0 && time.Duration(timeout)*time.Millisecond <= r.m.o.MaxTimeout {
			if t == nil && spare != noID {
				t = r.m.create(id)
			}
			if t == nil {
				r.reply(NeedID{})
				return
			}
			e, err = r.init(t, producer, epoch, spare)
		}
		switch {
		case err != code.None:
			a.ErrorCode, a.ProducerId, a.ProducerEpoch = int16(err), noID, noEpoch
		case e == nil:
			r.reply(NeedID{})
			return
		default:
			a.ProducerId, a.ProducerEpoch = e.producer, e.epoch
			if *e = (entry{producer: e.producer, epoch: e.epoch, previous: e.previous, next: noID, timeout: timeout, version: t.version, started: -1}); e.epoch != t.epoch || e.producer != t.producer || t.timeout != timeout {
				r.store(t, e)
			}
		}
		r.reply(a)
	})
}

// init returns the next producer and epoch for a transactional id. producer and epoch are those that the client has, or
// -1 for a client that has just started. The entry is nil without an error if a new producer id is needed.
func (r *run) init(t *transaction, producer int64, epoch int16, spare int64) (*entry, code.Error) {
	known := producer != noID && t.epoch != noEpoch
	if known && producer != t.producer && !(producer == t.previous && epoch >= lastEpoch-1) {
		return nil, code.ProducerFenced
	}
	switch {
	case t.state.preparing():
		return nil, code.ConcurrentTransactions
	case t.state == Ongoing && known && (producer != t.producer || epoch != t.epoch):
		// Kafka would abort the transaction of the newer producer here, and fence it.
		return nil, code.ProducerFenced
	case t.state == Ongoing:
		r.fence(t)
		return nil, code.ConcurrentTransactions // the client asks again until the markers are written
	}
	e := t.entry
	retry := known && epoch != t.epoch || known && producer != t.producer
	switch {
	case retry && epoch != t.lastEpoch:
		return nil, code.ProducerFenced
	case retry && t.epoch < lastEpoch:
		return &e, code.None // its response was lost
	case t.exhausted(), r.predatesRestore(t.producer):
		if spare == noID {
			return nil, code.None
		}
		e.previous, e.producer, e.epoch = t.producer, spare, 0
	case t.epoch == noEpoch:
		e.producer, e.epoch = spare, 0
	default:
		e.epoch++
	}
	if t.lastEpoch = noEpoch; known {
		t.lastEpoch = epoch
	}
	return &e, code.None
}

// fence aborts a transaction in progress, and takes its producer's epoch away.
func (r *run) fence(t *transaction) {
	e := t.entry
	e.state = PrepareAbort
	e.bump()
	t.lastEpoch = noEpoch
	if e.version >= EpochPerTransaction {
		t.lastEpoch = t.epoch // its client may learn the next epoch, as after any abort
	}
	r.finish(t, &e)
}
