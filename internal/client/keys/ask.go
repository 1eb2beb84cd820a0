package keys

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/protocol/lookup"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// errNoIndex says that a broker does not answer queries, or not such a large one.
var errNoIndex = errors.New("the broker cannot search")

// exchange is one query to a leader.
type exchange struct {
	partitions []*partition
	answer     lookup.Answer
	err        error
}

// ask sends one query to each leader, and applies the answers. It reports whether any partition has got one without an error.
func (s *search) ask(ctx context.Context) (hasAnswers bool, err error) {
	ctx, account := budget.Scope(ctx)
	defer account.Close()

	byLeader := map[int32]*exchange{}
	for _, p := range s.at(asking) {
		e := cmp.Or(byLeader[p.leader], &exchange{})
		if len(e.partitions) < lookup.MaxPartitions {
			e.partitions = append(e.partitions, p)
		}
		byLeader[p.leader] = e
	}

	var sending sync.WaitGroup
	for leader, e := range byLeader {
		sending.Go(func() { e.err = s.send(ctx, leader, e) })
	}
	sending.Wait()

	for _, leader := range slices.Sorted(maps.Keys(byLeader)) {
		e := byLeader[leader]
		for i, p := range e.partitions {
			failed := s.apply(p, e, i)
			if _, isRetry := errors.AsType[*retryError](failed); failed != nil && !isRetry {
				return hasAnswers, failed
			}

			hasAnswers = hasAnswers || failed == nil
			err = cmp.Or(err, failed)
		}
	}
	return hasAnswers, err
}

// send gets a leader's answer for the partitions of an exchange.
func (s *search) send(ctx context.Context, leader int32, e *exchange) error {
	if leader < 0 {
		return kerr.LeaderNotAvailable
	}

	ctx, cancel := context.WithTimeout(ctx, s.cl.Timeout)
	defer cancel()

	ranges := client.Map(e.partitions, func(p *partition) lookup.Range {
		return lookup.Range{Partition: p.index, LeaderEpoch: p.leaderEpoch, From: p.from, Before: p.before}
	})
	query, err := json.Marshal(lookup.Query{Topic: s.topic, Keys: s.forms, All: s.each != nil, Partitions: ranges})
	if err != nil {
		return err
	}
	if len(query) > tagged.MaxQueryBytes {
		return errNoIndex
	}

	// A release that does not know the field closes the connection if it is this large. An empty query tells.
	broker := s.cl.Broker(int(leader))
	if len(query) > tagged.MaxPortableBytes {
		if _, err := request(ctx, broker, []byte("{}")); err != nil {
			return err
		}
	}

	encoded, err := request(ctx, broker, query)
	if err != nil {
		return err
	}
	if err := budget.FromContext(ctx).Charge("the answer of a broker", 2*int64(len(encoded))); err != nil {
		return err
	}

	if err := json.Unmarshal(encoded, &e.answer); err != nil || len(e.answer.Results) != len(ranges) {
		return fmt.Errorf("broker %d has sent a malformed answer", leader)
	}
	return nil
}

// request sends an encoded query, and returns the encoded answer.
func request(ctx context.Context, broker kmsg.Requestor, query []byte) (answer []byte, err error) {
	q := kmsg.NewPtrListOffsetsRequest()
	q.ReplicaID = -1
	q.UnknownTags.Set(tagged.Lookup, query)

	response, err := q.RequestWith(ctx, broker)
	if err != nil {
		return nil, err
	}

	response.UnknownTags.Each(func(id uint32, data []byte) {
		if id == tagged.Lookup {
			answer = data
		}
	})
	if answer == nil {
		return nil, errNoIndex
	}
	return answer, nil
}

// apply takes the i-th result of an exchange.
func (s *search) apply(p *partition, e *exchange, i int) error {
	if errors.Is(e.err, errNoIndex) {
		p.step, p.isScanned = scanning, true
		return nil
	}
	if _, isRefusal := errors.AsType[*budget.ExceededError](e.err); isRefusal {
		return e.err
	}
	if e.err != nil {
		return s.classify(p.index, e.err)
	}

	result := &e.answer.Results[i]
	if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
		return s.classify(p.index, err)
	}
	if !bytes.Equal(e.answer.TopicID, s.topicID[:]) { // the next description tells which broker is behind
		return s.classify(p.index, kerr.InconsistentTopicID)
	}

	if p.before == lookup.FromEnd {
		p.end, p.held = result.End, result.HighWatermark-result.End
	}
	p.start = result.Start
	p.sealed = max(p.sealed, result.Sealed)

	for _, batch := range result.Batches {
		r, err := s.decode(p, batch)
		if err != nil {
			return failure.Wrap(err, "could not search partition %d of topic %s", p.index, s.topic)
		}
		if err := s.take(p, r); err != nil {
			return err
		}
	}

	if result.Scan {
		p.step = scanning
	}
	s.advance(p, result.Reached)
	return nil
}

// decode returns the record in a batch of a result.
func (s *search) decode(p *partition, batch []byte) (*kgo.Record, error) {
	o := kgo.ProcessFetchPartitionOpts{Topic: s.topic, Partition: p.index}
	response := &kmsg.FetchResponseTopicPartition{Partition: p.index, RecordBatches: batch}

	got, _ := kgo.ProcessFetchPartition(o, response, fetch.NewDecompressor(), nil)
	if len(got.Records) != 1 {
		return nil, cmp.Or(got.Err, errors.New("a broker has sent a malformed record"))
	}
	return got.Records[0], nil
}
