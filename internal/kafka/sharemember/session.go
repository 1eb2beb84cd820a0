package sharemember

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/protocol/tagged"
)

const (
	closeEpoch = -1
	// exactMode asks for no more than the wanted records, instead of whole batches (KIP-1206).
	exactMode = 1
)

var errUnreadable = errors.New("its records cannot be read")

// session is a member's share session with one broker.
type session struct {
	m      *Member
	broker *kgo.Broker

	// turn guards what follows, and is held during a request, because each has the next epoch. Unlike a mutex, it serves
	// its waiters in order.
	turn       chan struct{}
	epoch      int32
	partitions []partition
}

// want describes a fetch.
type want struct {
	partitions []partition
	names      map[[16]byte]string
	records    int
	wait       time.Duration
}

func newSession(m *Member, broker int32) *session {
	return &session{m: m, broker: m.cl.Broker(int(broker)), turn: make(chan struct{}, 1)}
}

// fetch may return both records and the error of another partition.
func (s *session) fetch(ctx context.Context, w want) (records []*kgo.Record, problem error) {
	s.turn <- struct{}{}
	defer func() { <-s.turn }()

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	sent := time.Now()
	response, err := s.request(ctx, w)
	if err != nil {
		return nil, err
	}
	s.m.leases.forgetExpired(sent)

	var gaps []*answer
	granted := s.termsOf(response, sent)
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			decoded, err := s.decode(w.names[topic.TopicID], &p)
			if err != nil {
				problem = fmt.Errorf("partition %d of topic %s: %w", p.Partition, w.names[topic.TopicID], err)
				p.AcquiredRecords = upToLast(p.AcquiredRecords, decoded) // the others are no gaps, and must come again
			}

			taken, missing := s.take(partition{topic.TopicID, p.Partition}, decoded, p.AcquiredRecords, granted)
			records = append(records, taken...)
			gaps = append(gaps, missing...)
		}
	}

	if len(gaps) > 0 {
		s.send(ctx, gaps) // if that fails, they come again
	}
	return records, problem
}

// request makes a ShareFetch request. The caller has the turn.
func (s *session) request(ctx context.Context, w want) (*kmsg.ShareFetchResponse, error) {
	response, err := s.fetchRequest(w).RequestWith(ctx, s.broker)
	if err == nil {
		err = errorOf(response.ErrorCode, response.ErrorMessage)
	}
	if s.advance(err) != nil {
		return nil, err
	}

	s.partitions = w.partitions
	return response, nil
}

// termsOf returns the terms of the records in a response, except for their deliveries.
func (s *session) termsOf(response *kmsg.ShareFetchResponse, sent time.Time) terms {
	lock := time.Duration(response.AcquisitionLockTimeoutMillis) * time.Millisecond
	t := terms{session: s, granted: sent, deadline: sent.Add(lock)}

	response.UnknownTags.Each(func(id uint32, value []byte) {
		if id == tagged.OwnLocks && len(value) == 8 {
			t.portable = true
			t.maxRun = time.Duration(binary.BigEndian.Uint64(value)) * time.Millisecond
		}
	})
	return t
}

func (s *session) fetchRequest(w want) *kmsg.ShareFetchRequest {
	request := kmsg.NewPtrShareFetchRequest()
	request.GroupID, request.MemberID = &s.m.o.Group, &s.m.id
	request.ShareSessionEpoch = s.epoch
	request.MaxWaitMillis = int32(w.wait.Milliseconds())
	request.MinBytes, request.MaxBytes = 1, s.m.o.MaxBytes
	request.MaxRecords = int32(min(w.records, math.MaxInt32))
	request.BatchSize = request.MaxRecords
	request.ShareAcquireMode = exactMode
	if s.epoch == 0 {
		request.UnknownTags.Set(tagged.OwnLocks, nil)
	}

	for topic, indexes := range byTopic(w.partitions, s.partitions) {
		added := kmsg.ShareFetchRequestTopic{TopicID: topic}
		for _, index := range indexes {
			added.Partitions = append(added.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: index})
		}
		request.Topics = append(request.Topics, added)
	}
	for topic, indexes := range byTopic(s.partitions, w.partitions) {
		forgotten := kmsg.ShareFetchRequestForgottenTopicsData{TopicID: topic, Partitions: indexes}
		request.ForgottenTopicsData = append(request.ForgottenTopicsData, forgotten)
	}

	return request
}

// byTopic returns the partitions that are not among some others.
func byTopic(partitions, except []partition) map[[16]byte][]int32 {
	if slices.Equal(partitions, except) {
		return nil
	}

	indexes := map[[16]byte][]int32{}
	for _, p := range partitions {
		if !slices.Contains(except, p) {
			indexes[p.topic] = append(indexes[p.topic], p.index)
		}
	}

	return indexes
}

type acquired = kmsg.ShareFetchResponseTopicPartitionAcquiredRecord

// take returns the records that the member has acquired, and the answers for acquired offsets without a record.
func (s *session) take(p partition, decoded []*kgo.Record, ranges []acquired, granted terms) (
	records []*kgo.Record, gaps []*answer,
) {
	addGap := func(first, last int64) {
		if first <= last {
			gaps = append(gaps, &answer{position: position{p, first}, last: last, verdict: gap})
		}
	}

	for _, a := range ranges {
		granted.deliveries = int(a.DeliveryCount)
		next := a.FirstOffset
		for ; len(decoded) > 0 && decoded[0].Offset <= a.LastOffset; decoded = decoded[1:] {
			if r := decoded[0]; r.Offset >= next {
				addGap(next, r.Offset-1)
				if s.m.leases.add(r, position{p, r.Offset}, granted) {
					records = append(records, r)
				}
				next = r.Offset + 1
			}
		}
		addGap(next, a.LastOffset)
	}

	return records, gaps
}

// advance moves on to the next request, or to a new session after an error. It returns err.
func (s *session) advance(err error) error {
	if err == nil {
		s.epoch = max(s.epoch+1, 1) // after the greatest comes 1
		return nil
	}

	s.epoch, s.partitions = 0, nil
	s.m.leases.endSession(s)
	return err
}

func (s *session) close(ctx context.Context) {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return
	}

	if s.epoch > 0 {
		s.epoch = closeEpoch
		s.send(ctx, nil)
	}
}
