package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/materialize"
	"github.com/klamm/klamm/streams/internal/state"
)

// errTransactionLeftOpen ends a run in which a view has stopped between its first record and its commit.
var errTransactionLeftOpen = restartError{errors.New("a view has stopped in the middle of a transaction")}

// poolWriter lets the views of a pool take turns with the session's producer.
type poolWriter struct {
	host        *poolHost
	application context.Context

	// mu is held from the first record of a transaction to its end, so it is held across requests. Without that, the commit of
	// one view would also commit half a result of another.
	mu sync.Mutex
	// owner is the reader of the views that have sent results, and so hold mu, or nil. opened is when they began.
	owner  atomic.Pointer[viewReader]
	opened time.Time
}

// lock begins a transaction for the views of a reader, unless they have one. Only one of them may be running.
func (w *poolWriter) lock(r *viewReader) {
	if w.owner.Load() != r {
		w.mu.Lock()
		w.owner.Store(r)
		w.opened = time.Now()
	}
}

// unlockFor ends the run if the views of a reader have left a transaction open. It must be deferred.
func (w *poolWriter) unlockFor(r *viewReader, err *error) {
	if w.owner.Load() != r {
		return
	}

	if *err != nil && !errors.Is(*err, context.Canceled) {
		w.host.fail(*err)
	}
	w.host.fail(errTransactionLeftOpen)
	w.unlock()
}

// unlockAfter is unlockFor for the views that have joined.
func (w *poolWriter) unlockAfter(err *error) { w.unlockFor(w.host.viewReader, err) }

// unlock gives the next session enough time for the transaction, because a cut's result cannot be divided.
func (w *poolWriter) unlock() {
	s := w.host.s
	s.longestTurn = max(s.longestTurn, time.Since(w.opened))

	w.owner.Store(nil)
	w.mu.Unlock()
}

// commit commits the changes of some views with the results that they have sent. A failure ends the run.
func (w *poolWriter) commit(r *viewReader, views []*pooledView, offsets []materialize.Offset) (err error) {
	if w.owner.Load() != r {
		w.mu.Lock()
		w.opened = time.Now()
	}
	defer w.unlock()

	// The run has to end before the next view gets the producer, whose transaction is in doubt.
	defer func() {
		if err != nil {
			w.host.fail(err)
		}
	}()
	defer recoverPanic(&err)

	s := w.host.s
	if err := cmp.Or(w.application.Err(), w.host.ctx.Err(), s.in.db.Err()); err != nil {
		return err
	}

	err = w.commitToBrokers(views, offsets)
	s.noteCommit(1, err)
	if err != nil {
		return err
	}

	s.in.metrics.commits.Inc()
	for _, v := range views {
		position := state.Position{TopicID: v.topics.ids[v.view.Changelog], Offset: v.changelogEnd}
		if err := v.Txn.Commit(func(*state.Store) state.Position { return position }); err != nil {
			return err
		}

		v.now = time.Now().UnixMilli()
		v.Load()
	}
	return nil
}

func (w *poolWriter) commitToBrokers(views []*pooledView, offsets []materialize.Offset) error {
	s := w.host.s
	changed := w.sendChanges(views)
	if err := s.producer.flush(); err != nil {
		return err
	}

	for _, v := range changed {
		end := s.producer.outputs.prepare(v.view.Changelog).target.End(0)
		if end <= v.changelogEnd {
			s.in.diverged.Store(topicPartition{v.view.Changelog, 0}, true)
			return restartError{fmt.Errorf("changelog %s has lost records", v.view.Changelog)}
		}
		v.changelogEnd = end
	}

	w.host.slot.viewOffsets = w.complete(views, offsets)
	return s.producer.commit([]*slot{w.host.slot}, nil)
}

// sendChanges returns the views that have any.
func (w *poolWriter) sendChanges(views []*pooledView) (changed []*pooledView) {
	for _, v := range views {
		hasChanges := false
		v.Txn.Changes(func(_ *state.Store, e state.Entry) {
			hasChanges = true
			v.record = kgo.Record{Topic: v.view.Changelog, Key: e.Key, Value: e.Value, Timestamp: time.UnixMilli(e.Timestamp)}
			w.host.s.producer.send(&v.record)
		})

		if hasChanges {
			changed = append(changed, v)
		}
	}

	return changed
}

// complete notes the offset with the status of each view. If that is the changelog's, it puts it at the end.
func (w *poolWriter) complete(views []*pooledView, offsets []materialize.Offset) []materialize.Offset {
	offsets = slices.Clone(offsets)
	at := map[materialize.Partition]int{}
	for i, o := range offsets {
		at[o.Partition] = i
	}

	for _, v := range views {
		own := &offsets[at[v.last.Partition]]
		if own.Topic == v.view.Changelog {
			own.Next = v.changelogEnd + 1 // after the marker, so that tools show no lag
		}
		v.last = *own
	}

	return offsets
}

// report commits offsets without a transaction.
func (w *poolWriter) report(offsets []materialize.Offset) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	s := w.host.s
	ctx, cancel := context.WithTimeout(w.host.ctx, requestTimeout)
	defer cancel()

	w.host.slot.viewOffsets = offsets
	return s.producer.commitOffsets(ctx, []*slot{w.host.slot})
}
