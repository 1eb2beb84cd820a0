package sharemember

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Verdict is what a member says about a record.
type Verdict int8

// The verdicts, with the protocol's numbers.
const (
	gap     Verdict = iota
	Accept          // it is done
	Release         // it should be delivered again
	Reject          // it cannot be done
	Renew           // it needs more time
)

// ErrLost says that a member no longer holds a record, which is then delivered again.
var ErrLost = errors.New("its lock has expired, or the connection to its broker was lost")

type position struct {
	partition
	offset int64
}

// lease is one delivery of a record. It is the record's context.
type lease struct {
	context.Context
	position
	session    *session
	deliveries int
	deadline   atomic.Pointer[time.Time]
}

func (l *lease) end() { l.deadline.Store(new(time.Time)) }

// Deliveries returns how often a record has been delivered, including this time. It is 0 unless the record is from Fetch.
func Deliveries(r *kgo.Record) int {
	if l, ok := r.Context.(*lease); ok {
		return l.deliveries
	}

	return 0
}

// Deadline returns when the lock on a record from Fetch ends. It is zero if the lock is known to be gone.
func Deadline(r *kgo.Record) time.Time { return *r.Context.(*lease).deadline.Load() }

// lend gives a record a new lease, and returns it.
func (s *session) lend(r *kgo.Record, at position, deliveries int, deadline time.Time) *kgo.Record {
	if earlier := s.leases[at]; earlier != nil { // a late verdict on that delivery must not count for this one
		earlier.end()
	}

	l := &lease{Context: context.Background(), position: at, session: s, deliveries: deliveries}
	l.deadline.Store(&deadline)
	s.leases[at] = l

	r.Context = l
	return r
}

// answer is a verdict on the offsets from a position to last.
type answer struct {
	position
	last    int64
	verdict Verdict
	record  *kgo.Record // nil for a gap
	err     error       // the result
}

// Acknowledge returns once the brokers have stored some verdicts on records from Fetch. Its result has an error for each
// record whose verdict may not count.
func (m *Member) Acknowledge(verdicts map[*kgo.Record]Verdict) (failed map[*kgo.Record]error) {
	bySession := map[*session][]answer{}
	for r, verdict := range verdicts {
		l := r.Context.(*lease)
		given := answer{position: l.position, last: l.offset, verdict: verdict, record: r}
		bySession[l.session] = append(bySession[l.session], given)
	}

	var wg sync.WaitGroup
	for s, answers := range bySession {
		wg.Go(func() { s.acknowledge(answers) })
	}
	wg.Wait()

	failed = map[*kgo.Record]error{}
	for _, answers := range bySession {
		for _, a := range answers {
			if a.err != nil {
				failed[a.record] = a.err
			}
		}
	}

	return failed
}

// acknowledge sets the results of answers.
func (s *session) acknowledge(answers []answer) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()

	// A broker refuses all answers for a partition if one is late.
	now := time.Now()
	for i, a := range answers {
		if Deadline(a.record).Before(now) {
			answers[i].err = ErrLost
		}
	}
	if !slices.ContainsFunc(answers, func(a answer) bool { return a.err == nil }) {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()
	renewed := now.Add(s.send(ctx, answers))

	for _, a := range answers {
		switch l := a.record.Context.(*lease); {
		case s.leases[a.position] != l:
		case a.verdict == Renew && a.err == nil:
			l.deadline.Store(&renewed)
		default:
			l.end()
			delete(s.leases, a.position)
		}
	}
}

// send sends the answers that have no result yet, and sets their results. It returns the duration of a lock.
func (s *session) send(ctx context.Context, answers []answer) (lock time.Duration) {
	response, err := s.acknowledgeRequest(answers).RequestWith(ctx, s.broker)
	if err == nil {
		err = errorOf(response.ErrorCode, response.ErrorMessage)
	}

	results := map[partition]error{}
	if s.advance(err) == nil {
		lock = time.Duration(response.AcquisitionLockTimeoutMillis) * time.Millisecond
		for _, topic := range response.Topics {
			for _, p := range topic.Partitions {
				results[partition{topic.TopicID, p.Partition}] = errorOf(p.ErrorCode, p.ErrorMessage)
			}
		}
	}

	for i, a := range answers {
		answers[i].err = cmp.Or(a.err, err, results[a.partition])
	}
	return lock
}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func (s *session) acknowledgeRequest(answers []answer) *kmsg.ShareAcknowledgeRequest {
	request := kmsg.NewPtrShareAcknowledgeRequest()
	request.GroupID, request.MemberID = &s.m.o.Group, &s.m.id
	request.ShareSessionEpoch = s.epoch

	slices.SortFunc(answers, func(a, b answer) int { return cmp.Compare(a.offset, b.offset) })
	batches := map[partition][]ackBatch{}
	for _, a := range answers {
		if a.err == nil {
			batches[a.partition] = appendAnswer(batches[a.partition], a)
			request.IsRenewAck = request.IsRenewAck || a.verdict == Renew
		}
	}

	for id, indexes := range byTopic(slices.Collect(maps.Keys(batches)), nil) {
		topic := kmsg.ShareAcknowledgeRequestTopic{TopicID: id}
		for _, index := range indexes {
			topic.Partitions = append(topic.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{
				Partition: index, AcknowledgementBatches: batches[partition{id, index}],
			})
		}
		request.Topics = append(request.Topics, topic)
	}

	return request
}

// appendAnswer joins neighbors that have the same verdict.
func appendAnswer(batches []ackBatch, a answer) []ackBatch {
	if n := len(batches); n > 0 && batches[n-1].LastOffset+1 == a.offset && batches[n-1].AcknowledgeTypes[0] == int8(a.verdict) {
		batches[n-1].LastOffset = a.last
		return batches
	}

	return append(batches, ackBatch{FirstOffset: a.offset, LastOffset: a.last, AcknowledgeTypes: []int8{int8(a.verdict)}})
}
