package grow

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// surveyTimeout limits a request to a broker or the controller.
const surveyTimeout = 2500 * time.Millisecond

// survey is one look at a growing topic.
type survey struct {
	image   *metadata.Image
	topic   *metadata.Topic
	reports map[int32]*Report // by broker

	// next is the growth that follows, and status says what it waits for.
	next   *metadata.Growth
	status growth.Status
}

// Statuses says what the held partitions wait for, in the topics that include accepts. image is the one that clients see. The
// engine's own can be older, and a client that has seen the new partitions would then be told that none is held.
func (e *Engine) Statuses(ctx context.Context, image *metadata.Image, include func(topic string) bool) []growth.Status {
	var held []*metadata.Topic
	for t := range image.Topics() {
		if t.Growth.HoldsAny() && include(t.Name) {
			held = append(held, t)
		}
	}
	slices.SortFunc(held, func(a, b *metadata.Topic) int { return strings.Compare(a.Name, b.Name) })

	all := make([]growth.Status, len(held))
	var surveys sync.WaitGroup
	for i, t := range held {
		surveys.Go(func() { all[i] = e.survey(ctx, image, t).status })
	}
	surveys.Wait()

	return all
}

// survey asks all brokers about a topic, and decides. Whatever is unknown leaves the growth as it is.
func (e *Engine) survey(ctx context.Context, image *metadata.Image, t *metadata.Topic) *survey {
	g := t.Growth
	s := &survey{image: image, topic: t, next: new(*g)}
	s.status = growth.Status{
		Topic:     t.Name,
		From:      g.From,
		To:        g.To,
		Began:     time.UnixMilli(g.Began).UTC(),
		Held:      g.Held,
		Line:      g.Line,
		Producers: []growth.Producer{},
		Groups:    []growth.Group{},
	}

	err := e.collect(ctx, s)
	if err == nil {
		err = e.decide(ctx, s)
	}
	if err != nil {
		s.status.Unknown = err.Error()
	}
	return s
}

// collect gets the report of each broker that is not fenced.
func (e *Engine) collect(ctx context.Context, s *survey) (missing error) {
	queries := map[int32]*Query{}
	for _, b := range s.image.Brokers() {
		if !b.Fenced || b.ID == e.cfg.NodeID {
			queries[b.ID] = &Query{Topic: s.topic.ID[:], Sequence: s.topic.Growth.Sequence}
		}
	}

	// An open topic is only watched for late producers, which must not depend on the coordinators.
	offsets := s.image.Topic(coordinator.OffsetsTopic)
	if g := s.topic.Growth; offsets != nil && (g.Unannounced > 0 || g.HoldsAny()) {
		for index, p := range offsets.Partitions {
			q := queries[p.Leader]
			if q == nil {
				return fmt.Errorf("partition %d of %s has no leader, so some groups are unknown", index, offsets.Name)
			}
			q.Shards = append(q.Shards, int32(index))
		}
	}

	brokers := slices.Sorted(maps.Keys(queries))
	reports := make([]*Report, len(brokers))
	var calls sync.WaitGroup
	for i, broker := range brokers {
		calls.Go(func() { reports[i] = e.ask(ctx, broker, queries[broker]) })
	}
	calls.Wait()

	s.reports = map[int32]*Report{}
	for i, broker := range brokers {
		if reports[i].Error != "" {
			return fmt.Errorf("broker %d %s", broker, reports[i].Error)
		}
		s.reports[broker] = reports[i]
	}
	return nil
}

// decide sets the next growth from complete reports.
func (e *Engine) decide(ctx context.Context, s *survey) error {
	next := s.next
	next.Unannounced = 0
	if !next.KeepsOrder() {
		s.next = nil
		return nil
	}

	// Such a producer may write an earlier record of a key beyond any line, so the line is drawn again after it.
	if s.status.Producers = s.awaitedProducers(); len(s.status.Producers) > 0 {
		next.Line, next.Held = nil, next.NewPartitions()
		return nil
	}

	watched := s.reports[e.cfg.NodeID].Watched
	if !next.HoldsAny() {
		if watched >= refreshTime {
			s.next = nil
		}
		return nil
	}

	line, err := s.ends()
	if err != nil {
		return err
	}
	if next.Line == nil {
		next.Line = line
	}

	return e.openPassed(ctx, s, watched)
}

// awaitedProducers returns the writers that may still put a key into the partition that it had before.
func (s *survey) awaitedProducers() []growth.Producer {
	known := newEvidence(s.reports)

	awaited := []growth.Producer{}
	for broker, r := range s.reports {
		for i := range r.Writers {
			w := &r.Writers[i]
			if v := known.judge(w, r.Watched); v != done {
				awaited = append(awaited, growth.Producer{
					ClientID: w.Client.ID,
					Address:  w.Address,
					Broker:   broker,
					Informed: v == draining,
				})
			}
		}
	}

	slices.SortFunc(awaited, func(a, b growth.Producer) int {
		return cmp.Or(strings.Compare(a.ClientID, b.ClientID), strings.Compare(a.Address, b.Address))
	})
	return awaited
}

var errUnsteady = errors.New("a leader has just changed, and producers may have to send their batches again")

// ends returns the ends of the old partitions.
func (s *survey) ends() ([]int64, error) {
	for _, r := range s.reports {
		if r.Unsteady {
			return nil, errUnsteady
		}
	}

	ends := make([]int64, s.topic.Growth.From)
	for index := range ends {
		p := &s.topic.Partitions[index]

		var end End
		reported := false
		if r := s.reports[p.Leader]; r != nil {
			end, reported = r.Ends[int32(index)]
		}
		if !reported || end.LeaderEpoch != p.LeaderEpoch {
			return nil, fmt.Errorf("partition %d has no leader", index)
		}
		ends[index] = end.Offset
	}
	return ends, nil
}

// activeReaders returns the groups that the new partitions wait for, sorted.
func (s *survey) activeReaders(watched time.Duration) (active []group.Reader) {
	// A queue's group counts before its first worker has created it.
	name := s.topic.Name
	isQueue := queue.IsQueue(s.image.Config(metadata.TopicResource, name))
	workers := group.Reader{Group: name, Share: true}

	for _, report := range s.reports {
		for _, r := range report.Readers {
			switch {
			case isQueue && r.Group == name:
				workers.Members = r.Members
			case isActive(&r, watched):
				active = append(active, r)
			}
		}
	}
	if isQueue {
		active = append(active, workers)
	}

	slices.SortFunc(active, func(a, b group.Reader) int { return strings.Compare(a.Group, b.Group) })
	return active
}

// openPassed opens the partitions in whose parents every active group has passed the line.
func (e *Engine) openPassed(ctx context.Context, s *survey, watched time.Duration) error {
	next := s.next
	readers := s.activeReaders(watched)
	backlogs, hasHeldRecords := e.cfg.Lag.BeforeLine(ctx, s.image, s.topic, next, readers)

	var err error
	awaited := map[int32]bool{} // old partitions
	for i, behind := range backlogs {
		r := &readers[i]
		g := growth.Group{Name: r.Group, Members: r.Members}
		for _, b := range behind {
			awaited[b.Partition] = true
			if b.Unknown {
				err = fmt.Errorf("it is unknown how far a group has read partition %d", b.Partition)
				continue
			}

			g.Partitions = append(g.Partitions, b.Partition)
			g.Records += b.Records
			g.Uncommitted = g.Uncommitted || b.Uncommitted
			g.Transaction = g.Transaction || b.Transaction
		}

		if g.Partitions != nil {
			g.Cycle = hasHeldRecords && standsStill(r, watched) && (r.Job || g.Transaction)
			s.status.Groups = append(s.status.Groups, g)
		}
	}

	var held []int32
	for _, partition := range next.Held {
		if awaited[next.Parent(partition)] {
			held = append(held, partition)
		}
	}
	next.Held = held
	return err
}

// ask returns a broker's report, which says so if there is none.
func (e *Engine) ask(ctx context.Context, broker int32, q *Query) *Report {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	if broker == e.cfg.NodeID {
		return e.Answer(ctx, q)
	}

	encoded, _ := json.Marshal(q) // it has only numbers and bytes
	request := wire.NewListOffsetsRequest()
	request.ReplicaId = -1
	request.Tags = wire.OneTag(tagged.Growth, encoded)

	report := new(Report)
	response, err := e.cfg.Send(ctx, broker, request)
	if err == nil {
		encoded, _ = response.(*wire.ListOffsetsResponse).Tags.Field(tagged.Growth)
		err = json.Unmarshal(encoded, report)
	}
	if err != nil {
		return &Report{Error: "does not answer"}
	}
	return report
}

// Answer answers the query of a survey.
func (e *Engine) Answer(ctx context.Context, q *Query) *Report {
	s := e.state.Load()

	var t *metadata.Topic
	if s != nil && len(q.Topic) == len(wire.UUID{}) {
		t = s.image.TopicByID(wire.UUID(q.Topic))
	}
	if t == nil || t.Growth == nil || t.Growth.Sequence != q.Sequence {
		return &Report{Error: "has not got the latest metadata yet"}
	}

	r := &Report{Ends: map[int32]End{}}
	for _, shard := range q.Shards {
		reply, err := e.cfg.Groups.CallAt(ctx, shard, group.ListReaders(t.ID, t.Growth.Unannounced))
		if err != nil {
			return &Report{Error: fmt.Sprintf("cannot list its groups: %v", err)}
		}
		r.Readers = append(r.Readers, reply.([]group.Reader)...)
	}

	w := s.growing[t.ID]
	if w == nil {
		return r
	}
	w.update(e.cfg.Connections)
	w.report(r, time.Now())

	// The ends come last. A writer that the report shows as done has appended its last stale batch before them.
	for index := range w.from {
		p, err := e.cfg.Replicas.PartitionByID(t.ID, index)
		if err != nil {
			continue
		}
		if epoch, leads := p.Leading(); leads {
			r.Ends[index] = End{Offset: p.Log().Bounds().End, LeaderEpoch: epoch}
		}
	}
	return r
}
