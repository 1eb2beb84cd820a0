package sharemember

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/protocol/tagged"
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

var (
	// ErrLost says that a member no longer holds a record, which is then delivered again.
	ErrLost = errors.New("its lock has expired, or the connection to its broker was lost")
	// ErrOutage says that the leader of a queue's partition has not answered. The member may still hold the job, so the same
	// verdict can be given again.
	ErrOutage = errors.New("the leader of its partition is not available")
)

const (
	// followTime is how long Acknowledge looks for a partition's next leader. That outlasts a planned election, and holds up
	// the caller's other verdicts only briefly.
	followTime       = 2 * time.Second
	firstFollowPause = 10 * time.Millisecond
)

// answer is a verdict on the offsets from a position to last.
type answer struct {
	position
	last    int64
	verdict Verdict
	reason  string
	record  *kgo.Record // nil for a gap
	err     error       // the result
}

// Acknowledge returns once the brokers have stored some verdicts on records from Fetch. Its result has an error for each
// record whose verdict may not count. Verdicts on the jobs of a queue follow their partition to its next leader.
func (m *Member) Acknowledge(verdicts map[*kgo.Record]Verdict) (failed map[*kgo.Record]error) {
	answers := make([]*answer, 0, len(verdicts))
	for r, verdict := range verdicts {
		answers = append(answers, answerFor(r, verdict))
	}
	m.sendAll(answers, (*session).acknowledge)

	following, cancel := context.WithTimeout(context.Background(), followTime)
	defer cancel()

	for pauses := backoff.New(firstFollowPause, retryPause); ; {
		open := slices.DeleteFunc(slices.Clone(answers), func(a *answer) bool { return !errors.Is(a.err, ErrOutage) })
		if len(open) == 0 || !pauses.Wait(following) {
			break
		}
		m.sendAll(m.follow(following, open), (*session).adopt)
	}

	failed = map[*kgo.Record]error{}
	for _, a := range answers {
		if a.err != nil {
			failed[a.record] = a.err
		}
	}

	return failed
}

// Abandon forgets a record whose verdict has ended with ErrOutage, and will not be given again.
func (m *Member) Abandon(r *kgo.Record) { m.leases.remove(leaseOf(r)) }

func answerFor(r *kgo.Record, verdict Verdict) *answer {
	l := leaseOf(r)
	l.mu.Lock()
	defer l.mu.Unlock()

	a := &answer{position: l.position, last: l.offset, verdict: verdict, record: r}
	if verdict == Release || verdict == Reject {
		a.reason = l.reason
	}
	return a
}

// sendAll calls send for each broker at the same time.
func (m *Member) sendAll(answers []*answer, send func(*session, []*answer)) {
	bySession := map[*session][]*answer{}
	for _, a := range answers {
		s := leaseOf(a.record).current().session
		bySession[s] = append(bySession[s], a)
	}

	var wg sync.WaitGroup
	for s, some := range bySession {
		wg.Go(func() { send(s, some) })
	}
	wg.Wait()
}

// follow points the leases of some answers at the present leaders, and returns the answers that have one.
func (m *Member) follow(ctx context.Context, answers []*answer) (routed []*answer) {
	found, err := m.lookUp(ctx)
	if err != nil {
		return nil
	}

	for _, a := range answers {
		l := leaseOf(a.record)
		if leader, known := found.leaders[a.partition]; known {
			s := m.session(leader)
			l.update(func(t *terms) { t.session = s })
			routed = append(routed, a)
		} else if found.isReplaced(a.topic, l.topicName) {
			m.conclude(a, ErrLost, time.Time{}, 0)
		}
	}

	return routed
}

// adopt is acknowledge for records that another session has fetched. A broker takes verdicts only in an open session, and
// loads a partition only when somebody fetches from it.
func (s *session) adopt(answers []*answer) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()

	partitions := slices.Clone(s.partitions)
	for _, a := range answers {
		if !slices.Contains(partitions, a.partition) {
			partitions = append(partitions, a.partition)
		}
	}

	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	if _, err := s.request(ctx, want{partitions: partitions}); err == nil {
		s.settle(answers)
	}
}

// acknowledge sets the results of answers.
func (s *session) acknowledge(answers []*answer) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()

	s.settle(answers)
}

// settle sends answers, and applies the results to their leases. It does that before the caller gives up its turn, or the
// next fetch could bring a released record back and take it for the delivery that has just ended.
func (s *session) settle(answers []*answer) {
	now := time.Now()
	var live []*answer
	for _, a := range answers {
		// A new leader starts the locks of a queue again, so only the broker can tell whether such a lock has ended.
		if t := leaseOf(a.record).current(); t.deadline.IsZero() || !t.portable && t.deadline.Before(now) {
			s.m.conclude(a, ErrLost, now, 0)
		} else {
			live = append(live, a)
		}
	}
	if len(live) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
	defer cancel()

	lock := s.send(ctx, live)
	for _, a := range live {
		if len(live) > 1 && isNotHeld(a.err) { // a broker refuses all answers for a partition if one is late
			lock = max(lock, s.send(ctx, []*answer{a}))
		}
		s.m.conclude(a, a.err, now, lock)
	}
}

// conclude sets the result of an answer that was sent at a time, and updates its lease.
func (m *Member) conclude(a *answer, err error, sent time.Time, lock time.Duration) {
	l := leaseOf(a.record)
	a.err = err

	switch {
	case err != nil && l.current().portable && !isNotHeld(err) && !isFatal(err):
		a.err = fmt.Errorf("%w: %v", ErrOutage, err)
	case a.verdict != Renew:
		m.leases.remove(l)
	case err != nil:
		l.end()
	default:
		l.update(func(t *terms) { t.granted, t.deadline = sent, sent.Add(lock) })
	}
}

func isNotHeld(err error) bool {
	return errors.Is(err, ErrLost) || errors.Is(err, kerr.InvalidRecordState) || errors.Is(err, kerr.InvalidRequest)
}

// send sends answers, and sets their results. It returns the duration of a lock.
func (s *session) send(ctx context.Context, answers []*answer) (lock time.Duration) {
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

	for _, a := range answers {
		a.err = cmp.Or(err, results[a.partition])
	}
	return lock
}

type ackBatch = kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch

func (s *session) acknowledgeRequest(answers []*answer) *kmsg.ShareAcknowledgeRequest {
	request := kmsg.NewPtrShareAcknowledgeRequest()
	request.GroupID, request.MemberID = &s.m.o.Group, &s.m.id
	request.ShareSessionEpoch = s.epoch

	slices.SortFunc(answers, func(a, b *answer) int { return cmp.Compare(a.offset, b.offset) })
	batches := map[partition][]ackBatch{}
	for _, a := range answers {
		batches[a.partition] = appendAnswer(batches[a.partition], a)
		request.IsRenewAck = request.IsRenewAck || a.verdict == Renew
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

// appendAnswer joins neighbors that have the same verdict and no reason.
func appendAnswer(batches []ackBatch, a *answer) []ackBatch {
	next := ackBatch{FirstOffset: a.offset, LastOffset: a.last, AcknowledgeTypes: []int8{int8(a.verdict)}}

	// Only brokers that make locks portable know the field. The others limit the size of unknown ones.
	if a.reason != "" && leaseOf(a.record).current().portable {
		next.UnknownTags.Set(tagged.JobReason, []byte(a.reason))
		return append(batches, next)
	}

	if n := len(batches); n > 0 {
		last := &batches[n-1]
		if last.LastOffset+1 == a.offset && last.AcknowledgeTypes[0] == int8(a.verdict) && last.UnknownTags.Len() == 0 {
			last.LastOffset = a.last
			return batches
		}
	}

	return append(batches, next)
}
