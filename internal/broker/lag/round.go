package lag

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// askTimeout limits a round of queries. It is longer than a broker takes for its answer, and a scrape can wait for two.
const askTimeout = 2500 * time.Millisecond

// round collects one query for each broker, and then has their answers.
type round struct {
	image      *metadata.Image
	exchanges  map[int32]*exchange    // by broker
	partitions map[string][]*question // by topic and index
}

// exchange is the query for one broker, and its answer.
type exchange struct {
	query     wire.LagQuery
	questions []*question     // become the partitions of the query
	answer    *wire.LagAnswer // nil if there is none; otherwise its lists fit those of the query
}

// question is what a round asks about one partition.
type question struct {
	wire.LagQueryPartition
	answer wire.LagAnswerPartition
}

func newRound(image *metadata.Image) *round {
	return &round{image: image, exchanges: map[int32]*exchange{}, partitions: map[string][]*question{}}
}

// to returns the exchange with a broker. The one with metadata.NoLeader never gets an answer.
func (r *round) to(broker int32) *exchange {
	e := r.exchanges[broker]
	if e == nil {
		e = &exchange{}
		r.exchanges[broker] = e
	}

	return e
}

// about returns the question about a partition, or nil if the partition does not exist. topic may be nil.
func (r *round) about(topic *metadata.Topic, index int32) *question {
	if topic == nil || index < 0 || int(index) >= len(topic.Partitions) {
		return nil
	}

	questions := r.partitions[topic.Name]
	if questions == nil {
		questions = make([]*question, len(topic.Partitions))
		r.partitions[topic.Name] = questions
	}

	if questions[index] == nil {
		q := &question{LagQueryPartition: wire.LagQueryPartition{TopicId: topic.ID, PartitionIndex: index}}
		questions[index] = q

		e := r.to(topic.Partitions[index].Leader)
		e.questions = append(e.questions, q)
	}

	return questions[index]
}

// timestampAt returns what the leader has answered for an offset that the question has.
func (q *question) timestampAt(offset int64) int64 {
	i, _ := slices.BinarySearch(q.Offsets, offset)
	return q.answer.Timestamps[i]
}

// run sends all queries of a round at the same time, and waits for the answers.
func (s *Surveyor) run(ctx context.Context, r *round) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()

	var requests sync.WaitGroup
	for broker, e := range r.exchanges {
		if broker == metadata.NoLeader {
			continue
		}

		requests.Go(func() {
			e.finishQuery()
			e.accept(s.ask(ctx, broker, &e.query))
		})
	}
	requests.Wait()
}

func (e *exchange) finishQuery() {
	e.query.Partitions = make([]wire.LagQueryPartition, len(e.questions))
	for i, q := range e.questions {
		slices.Sort(q.Offsets)
		slices.Sort(q.Urgent)
		q.Offsets = slices.Compact(q.Offsets)
		q.Urgent = slices.Compact(q.Urgent)

		e.query.Partitions[i] = q.LagQueryPartition
	}
}

// accept takes an answer, unless it is nil or does not fit the query.
func (e *exchange) accept(a *wire.LagAnswer) {
	q := &e.query
	if a == nil || len(a.Partitions) != len(q.Partitions) || len(a.ShareStates) != len(q.ShareStates) ||
		len(a.Queues) != len(q.Queues) {
		return
	}

	e.answer = a
	for i, p := range a.Partitions {
		if len(p.Timestamps) == len(q.Partitions[i].Offsets) {
			e.questions[i].answer = p
		}
	}
}

// ask returns a broker's answer, or nil if it gives none.
func (s *Surveyor) ask(ctx context.Context, broker int32, q *wire.LagQuery) *wire.LagAnswer {
	if broker == s.cfg.NodeID {
		return s.Answer(ctx, q)
	}

	request := wire.NewListOffsetsRequest()
	request.ReplicaId = -1
	request.Tags = wire.OneTag(tagged.Lag, q.Append(nil, 0))
	response, err := s.cfg.Send(ctx, broker, request)
	if err != nil {
		return nil
	}

	encoded, _ := response.(*wire.ListOffsetsResponse).Tags.Field(tagged.Lag)
	answer := new(wire.LagAnswer)
	d := wire.NewDecoder(encoded)
	answer.Decode(&d, 0)
	if d.Done() != nil {
		return nil
	}

	return answer
}
