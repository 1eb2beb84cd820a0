// Package txns describes transactions, finds those that nobody will end, and ends them.
package txns

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/mirroring"
)

// The states of a transactional id that this package treats in a special way.
const (
	Ongoing        = "Ongoing"
	PrepareCommit  = "PrepareCommit"
	PrepareAbort   = "PrepareAbort"
	CompleteCommit = "CompleteCommit"
	CompleteAbort  = "CompleteAbort"
	Empty          = "Empty"
)

// IsOpen reports whether a transactional id in a state has a transaction that has not ended everywhere.
func IsOpen(state string) bool {
	return state == Ongoing || state == PrepareCommit || state == PrepareAbort
}

// Since returns the seconds from a time in milliseconds until now, or nil if the time is unknown.
func Since(ms int64, now time.Time) *float64 {
	if ms < 0 {
		return nil
	}
	s := max(now.Sub(time.UnixMilli(ms)).Seconds(), 0)
	return &s
}

// timeText returns a time in milliseconds as JSON has it, or nil if it is unknown.
func timeText(ms int64) *string {
	if ms < 0 {
		return nil
	}
	s := humanize.Time(ms)
	return &s
}

// atOnce is the greatest number of partitions or transactional ids in one request.
const atOnce = 500

// Filter selects transactional ids. Its zero value selects all.
type Filter struct {
	States    []string
	Producers []int64
	Longer    time.Duration // only transactions that have been open for longer; 0 means all
	Pattern   string        // a regular expression for the whole id
}

// Listed is a transactional id in a list.
type Listed struct {
	TransactionalID string `json:"transactional_id"`
	State           string `json:"state"`
	ProducerID      int64  `json:"producer_id"`
	Coordinator     int32  `json:"coordinator"`
}

// List asks every broker for the transactional ids that it coordinates, and returns them sorted. some says why the list is
// incomplete, if it is.
func List(ctx context.Context, cl *client.Client, f Filter) (ids []Listed, some, err error) {
	req := kmsg.NewPtrListTransactionsRequest()
	req.StateFilters, req.ProducerIDFilters = f.States, f.Producers
	needs := int16(0) // the version that has the filters
	if f.Longer > 0 {
		req.DurationFilterMillis, needs = f.Longer.Milliseconds(), 1
	}
	if f.Pattern != "" {
		req.TransactionalIDPattern, needs = &f.Pattern, 2
	}
	answered := false
	for _, shard := range cl.RequestSharded(ctx, req) {
		resp, _ := shard.Resp.(*kmsg.ListTransactionsResponse)
		err := shard.Err
		switch {
		case err != nil:
		case resp.Version < needs: // it would ignore the filter
			err = kerr.UnsupportedVersion
		default:
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		if err != nil {
			some = cmp.Or(some, err)
			continue
		}
		answered = true
		for _, t := range resp.TransactionStates {
			ids = append(ids, Listed{t.TransactionalID, t.TransactionState, t.ProducerID, shard.Meta.NodeID})
		}
	}
	if !answered && some != nil {
		return nil, nil, some
	}
	if some == nil {
		some = cl.MissingCoordinators(ctx, "__transaction_state")
	}
	slices.SortStableFunc(ids, func(x, y Listed) int { return strings.Compare(x.TransactionalID, y.TransactionalID) })
	return ids, some, nil
}

// Describe describes transactional ids. An id that does not exist has the error TRANSACTIONAL_ID_NOT_FOUND, and one whose
// coordinator does not answer that error.
func Describe(ctx context.Context, cl *client.Client, ids []string) kadm.DescribedTransactions {
	all := kadm.DescribedTransactions{}
	for part := range slices.Chunk(ids, atOnce) {
		// A copy, because the client library overwrites the slice.
		got, err := cl.Admin.DescribeTransactions(ctx, slices.Clone(part)...)
		for _, id := range part {
			d, ok := got[id]
			if !ok {
				d = kadm.DescribedTransaction{TxnID: id, Err: cmp.Or(err, error(kerr.CoordinatorNotAvailable))}
			}
			all[id] = d
		}
	}
	return all
}

// The findings about an open transaction.
const (
	Fine    = "ok"      // its coordinator will end it
	Hanging = "hanging" // its coordinator does not know it, so nobody will end it
	Late    = "late"    // it should have ended long ago, but has no marker in this partition yet
	Unknown = "unknown" // its coordinator did not answer
)

// Mirrored is the state of an open transaction that a mirror is copying from another cluster.
const Mirrored = "Mirrored"

// lateAfter is how long after its timeout a transaction is late. Apache Kafka looks for such transactions every 10 seconds.
const lateAfter = time.Minute

// Open is an open transaction in one partition.
type Open struct {
	Producer
	TransactionalID string   `json:"transactional_id"` // empty if no coordinator knows the producer
	State           string   `json:"state"`            // of the transactional id
	Finding         string   `json:"finding"`          // ok, hanging, late or unknown
	OpenSeconds     *float64 `json:"open_seconds"`     // since the transaction began; null if unknown
	IdleSeconds     *float64 `json:"idle_seconds"`     // since its last record in this partition
	// MaybeCommitted says of a hanging transaction that there are signs that its producer has committed it.
	MaybeCommitted bool `json:"maybe_committed"`

	Timeout time.Duration `json:"-"` // 0 if unknown
}

// Examine returns the open transactions in partitions, and what their coordinators say about them.
//
// A transaction can begin or end between two requests, and its coordinator can move. So one that no coordinator knows counts as
// hanging only if that is still so after a while, and the partition still has it.
func Examine(ctx context.Context, cl *client.Client, set kadm.TopicsSet) (open []Open, refused []Refused) {
	list, refused := openProducers(ctx, cl, set)
	open = judge(ctx, cl, list, cl.Now())
	suspect := func(o Open) bool { return o.Finding == Hanging }
	for range 2 {
		if !slices.ContainsFunc(open, suspect) || !client.Sleep(ctx, secondLook) {
			break
		}
		again := kadm.TopicsSet{}
		for _, o := range open {
			if suspect(o) {
				again.Add(o.Topic, o.Partition)
			}
		}
		// First the coordinators, then the partitions: a transaction that ends in between is gone from both.
		now := judge(ctx, cl, list, cl.Now())
		left, _ := openProducers(ctx, cl, again)
		open = slices.DeleteFunc(now, func(o Open) bool {
			return suspect(o) && !slices.ContainsFunc(left, func(p Producer) bool { return p.same(o.Producer) })
		})
	}
	return open, refused
}

// secondLook is how long to wait before a transaction that no coordinator knows is looked at again.
const secondLook = 250 * time.Millisecond

// same reports whether two states are about the same transaction.
func (p Producer) same(o Producer) bool {
	return p.Topic == o.Topic && p.Partition == o.Partition && p.ProducerID == o.ProducerID && p.Start == o.Start
}

// judge asks the coordinators about open transactions.
func judge(ctx context.Context, cl *client.Client, list []Producer, now time.Time) []Open {
	if len(list) == 0 {
		return nil
	}
	producers := client.Map(list, func(p Producer) int64 { return p.ProducerID })
	slices.Sort(producers)
	listed, some, err := List(ctx, cl, Filter{Producers: slices.Compact(producers)})
	complete := some == nil && err == nil
	ids, byProducer := make([]string, 0, len(listed)), make(map[int64]string, len(listed))
	for _, l := range listed {
		ids, byProducer[l.ProducerID] = append(ids, l.TransactionalID), l.TransactionalID
	}
	described := Describe(ctx, cl, slices.Compact(ids))
	open := make([]Open, len(list))
	for i, p := range list {
		id, known := byProducer[p.ProducerID]
		open[i] = newOpen(p, id, described[id], known || complete, now)
	}
	return open
}

// newOpen returns an open transaction as its coordinator describes it. id is empty if no coordinator knows its producer, and
// complete is false if one that did not answer may know it.
func newOpen(p Producer, id string, d kadm.DescribedTransaction, complete bool, now time.Time) Open {
	o := Open{Producer: p, TransactionalID: id, State: d.State, Finding: Fine, IdleSeconds: Since(p.LastTimestamp, now)}
	switch {
	case mirroring.IsMirrored(p.ProducerID): // the source ends it, or the leader does at the promotion
		o.State = Mirrored
	case !complete, d.Err != nil && !errors.Is(d.Err, kerr.TransactionalIDNotFound):
		o.Finding = Unknown
	case id == "", d.Err != nil, !IsOpen(d.State) || d.ProducerID != p.ProducerID || !d.Topics.Lookup(p.Topic, p.Partition):
		o.Finding = Hanging
		// A coordinator keeps only the outcome of the last transaction, not its partitions. In the last epoch, an old log may lack
		// the markers of committed transactions.
		o.MaybeCommitted = p.ProducerEpoch == math.MaxInt16 || d.State == CompleteCommit && d.ProducerID == p.ProducerID
	default:
		o.Timeout, o.OpenSeconds = time.Duration(d.TimeoutMillis)*time.Millisecond, Since(d.StartTimestamp, now)
		if o.OpenSeconds != nil && *o.OpenSeconds > (o.Timeout+lateAfter).Seconds() {
			o.Finding = Late
		}
	}
	return o
}

// Name returns the partition as orders/3.
func (o Open) Name() string { return fmt.Sprintf("%s/%d", o.Topic, o.Partition) }

// Remedy returns the command that ends a hanging transaction.
func (o Open) Remedy() string {
	if o.MaybeCommitted {
		return fmt.Sprintf("klamm txn commit %s:%d   # once the application confirms that it committed these records", o.Topic, o.Partition)
	}
	return fmt.Sprintf("klamm txn abort --hanging %s:%d", o.Topic, o.Partition)
}

// Why says what is wrong with the transaction.
func (o Open) Why() string {
	if o.MaybeCommitted {
		return fmt.Sprintf("%s has had an open transaction of producer %d since offset %d, which may have been committed and lost its marker",
			o.Name(), o.ProducerID, o.Start)
	}
	if o.Finding == Hanging {
		return fmt.Sprintf("%s has had an open transaction of producer %d since offset %d, which no coordinator knows", o.Name(), o.ProducerID, o.Start)
	}
	return fmt.Sprintf("transaction %s has been open for %s, and its timeout is %s", o.TransactionalID, humanize.Age(o.OpenSeconds), humanize.Duration(o.Timeout))
}

// Mark commits or aborts a producer's open transaction in one partition, without its coordinator: it has the leader write a marker (KIP-664).
func Mark(ctx context.Context, cl *client.Client, p Producer, commit bool) error {
	set := kadm.TopicsSet{}
	set.Add(p.Topic, p.Partition)
	got, err := cl.Admin.WriteTxnMarkers(ctx, kadm.TxnMarkers{ProducerID: p.ProducerID, ProducerEpoch: int16(p.ProducerEpoch), Commit: commit,
		CoordinatorEpoch: max(p.CoordinatorEpoch, 0), Topics: set})
	if err != nil {
		return err
	}
	return got[p.ProducerID].Topics[p.Topic].Partitions[p.Partition].Err
}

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
	known := client.Map(listed, func(l Listed) string { return l.TransactionalID })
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
