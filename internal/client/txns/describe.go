package txns

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// Summary is a transactional id in a list. The last fields are null unless it has an open transaction.
type Summary struct {
	Listed
	OpenSeconds *float64 `json:"open_seconds"`
	Timeout     *int32   `json:"timeout_ms"`
	Partitions  *int     `json:"partitions"`
}

// Description describes a transactional id.
type Description struct {
	TransactionalID string      `json:"transactional_id"`
	State           string      `json:"state"`
	ProducerID      int64       `json:"producer_id"`
	ProducerEpoch   int16       `json:"producer_epoch"`
	Coordinator     int32       `json:"coordinator"`
	Timeout         int32       `json:"timeout_ms"`
	Started         *string     `json:"started"`      // null unless a transaction is open
	OpenSeconds     *float64    `json:"open_seconds"` // null unless a transaction is open
	Partitions      []Partition `json:"partitions"`   // those that have no marker yet
}

// Partition is a partition of a transaction.
type Partition struct {
	Topic     string  `json:"topic"`
	Partition int32   `json:"partition"`
	Start     int64   `json:"first_offset"` // of the transaction; -1 if it has no records there
	LastTime  *string `json:"last_time"`    // of the producer's last record
}

// Inspect describes transactional ids. Each one that does not exist or cannot be described has a failure.
func Inspect(ctx context.Context, cl *client.Client, ids []string) (pages []Description, fails []*failure.Error) {
	described := Describe(ctx, cl, ids)
	all := kadm.TopicsSet{}
	for _, d := range described {
		all.Merge(d.Topics)
	}
	known, _ := Producers(ctx, cl, all, Leaders) // only for the offsets
	for _, id := range ids {
		d := described[id]
		switch {
		case errors.Is(d.Err, kerr.TransactionalIDNotFound):
			fails = append(fails, missing(ctx, cl, id))
			continue
		case d.Err != nil:
			fails = append(fails, failure.Wrap(d.Err, "could not describe transactional id %s", id))
			continue
		}
		p := Description{id, d.State, d.ProducerID, d.ProducerEpoch, d.Coordinator, d.TimeoutMillis, nil, nil, []Partition{}}
		if IsOpen(d.State) {
			p.Started, p.OpenSeconds = timeText(d.StartTimestamp), Since(d.StartTimestamp, cl.Now())
		}
		for _, at := range partitionsOf(d.Topics) {
			in := Partition{at.Topic, at.Partition, -1, nil}
			for _, k := range known {
				if k.Topic == at.Topic && k.Partition == at.Partition && k.ProducerID == d.ProducerID {
					in.Start, in.LastTime = k.Start, k.LastTime
				}
			}
			p.Partitions = append(p.Partitions, in)
		}
		pages = append(pages, p)
	}
	return pages, fails
}

// missing returns the failure for a transactional id that does not exist.
func missing(ctx context.Context, cl *client.Client, id string) *failure.Error {
	listed, _, _ := List(ctx, cl, Filter{}) // only for the advice
	var known []string
	for _, l := range listed {
		known = append(known, l.TransactionalID)
	}
	return failure.Missing("transactional id", id, "klamm txn list", known)
}

// Summarize adds the age, timeout and size of open transactions to a list.
func Summarize(ctx context.Context, cl *client.Client, listed []Listed) []Summary {
	var now []string
	for _, l := range listed {
		if IsOpen(l.State) {
			now = append(now, l.TransactionalID)
		}
	}
	described := Describe(ctx, cl, now)
	rows := make([]Summary, len(listed))
	for i, l := range listed {
		rows[i] = Summary{Listed: l}
		if d, ok := described[l.TransactionalID]; ok && d.Err == nil && IsOpen(d.State) {
			n := 0
			for _, of := range d.Topics {
				n += len(of)
			}
			rows[i].OpenSeconds, rows[i].Timeout, rows[i].Partitions = Since(d.StartTimestamp, cl.Now()), &d.TimeoutMillis, &n
		}
	}
	return rows
}
