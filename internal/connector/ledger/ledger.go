// Package ledger remembers which records of a batch a sink has settled, so that a retry after an outage sends only the others.
package ledger

import (
	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Ledger belongs to one sink task.
type Ledger struct {
	reject   func(connect.Record, error) error
	detector *unavailable.Detector
	settled  map[connect.Position]error // nil if the target has the record, or else why it was rejected
}

// New returns an empty ledger.
func New(env connect.SinkEnv) *Ledger {
	return &Ledger{reject: env.Reject, detector: unavailable.NewDetector(env.Config), settled: map[connect.Position]error{}}
}

// Put does the work of [connect.SinkTask.Put]. It passes write the records that earlier attempts have not settled.
func (l *Ledger) Put(records []connect.Record, write func(pending []connect.Record) error) error {
	pending := records
	if len(l.settled) > 0 {
		pending = nil
		for _, r := range records {
			if reason, settled := l.settled[r.Origin]; !settled {
				pending = append(pending, r)
			} else if reason != nil {
				// The worker forgets the rejections of an attempt that failed.
				if err := l.reject(r, reason); err != nil {
					return err
				}
			}
		}
	}
	err := write(pending)
	if !connect.IsRetriable(err) {
		clear(l.settled)
	}
	return err
}

// PutWhole is like Put for a sink that writes each record as a whole. It rejects those that have an unavailable value.
func (l *Ledger) PutWhole(records []connect.Record, write func(pending []connect.Record) error) error {
	return l.Put(records, func(pending []connect.Record) error {
		whole, err := l.detector.Screen(pending, l.Reject)
		if err != nil {
			return err
		}
		return write(whole)
	})
}

// Done notes that the target has a record.
func (l *Ledger) Done(r connect.Record) { l.settled[r.Origin] = nil }

// Reject is [connect.SinkEnv.Reject].
func (l *Ledger) Reject(r connect.Record, reason error) error {
	l.settled[r.Origin] = reason
	return l.reject(r, reason)
}
