package lag

import (
	"context"
	"iter"
	"time"

	"github.com/klamm/klamm/internal/broker/coordinator"
	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/delay"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// copyTimeout limits how long a survey waits for the coordinator's shards.
const copyTimeout = 2 * time.Second

// Groups is the state of the groups that a broker coordinates, at one time.
type Groups struct {
	// At is that time, by the broker's clock.
	At time.Time
	// All is in no particular order.
	All []Group
	// Err says why some groups are missing, or is nil.
	Err error
}

// Group is the state of one group.
type Group struct {
	ID      string
	Type    group.Type
	State   group.State
	Members int
	// Topics are those in which it has offsets, or in which its members have partitions. A scheduler's group has none,
	// because its records wait for their time.
	Topics []Topic

	rebalanced time.Time // zero if it is unknown
	commits    bool      // it has an offset
	standalone bool      // it has no members, and a consumer that has not joined it commits its offsets
}

// Topic is the state of a group in one topic.
type Topic struct {
	Name string
	// Partitions are those with an offset. There may be none.
	Partitions []Partition
	Verdict    Verdict
	// UncommittedRecords counts the records in the members' partitions if the group has no offset in any topic.
	UncommittedRecords int64

	// uncommitted are the partitions that a member reads, and that have no offset. See uncommitted.go.
	uncommitted []Partition
}

// Partition is the state of a group in one partition.
type Partition struct {
	Index int32
	// Offset is the committed offset, or the start offset of a share group.
	Offset int64
	// Lag is the number of offsets that the group has yet to process, or Unknown or Undefined. It is 0 if there are only
	// markers and aborted records.
	Lag int64

	// timestamp is that of the oldest unread record, or one of the values in answer.go.
	timestamp int64
	question  *question // nil if the lag is not asked for
	finished  int32     // records after Offset that a share group is done with
	member    int32     // as in group.CommittedOffset
	advances  bool      // its next commit is not overdue
	starting  bool      // its member may still be at work on its first poll
	held      bool      // it waits for an open transaction
	expired   bool      // retention has deleted records that the group has not read

	// isNew says that the partition was assigned lately. It is starting too if measure finds it at its first offset.
	isNew bool
	// hasBaseline says that Offset is the baseline of an uncommitted partition.
	hasBaseline bool
}

// The values of a lag that is no number.
const (
	// Unknown means that a broker has not answered.
	Unknown = -1
	// Undefined means that the partition does not exist, or that the group has no position in it.
	Undefined = -2
)

// Lag returns the lag of all partitions, or false if that of one is unknown.
func (t *Topic) Lag() (records int64, known bool) {
	known = true
	for i := range t.Partitions {
		records += max(t.Partitions[i].Lag, 0)
		known = known && t.Partitions[i].Lag != Unknown
	}

	return records, known
}

// all returns the partitions with and without an offset.
func (t *Topic) all() iter.Seq[*Partition] {
	return func(yield func(*Partition) bool) {
		for _, list := range [][]Partition{t.Partitions, t.uncommitted} {
			for i := range list {
				if !yield(&list[i]) {
					return
				}
			}
		}
	}
}

// Age returns how old the oldest unread record is, which is 0 without a lag. It returns false if that is not known.
func (p *Partition) Age(now time.Time) (time.Duration, bool) {
	if p.Lag <= 0 || p.timestamp < 0 {
		return 0, p.Lag == 0
	}

	return max(now.Sub(time.UnixMilli(p.timestamp)), 0), true
}

// surveyGroups reads the offsets before the ends, so that a lag is never too low.
func (s *Surveyor) surveyGroups(ctx context.Context) *Groups {
	copying, cancel := context.WithTimeout(ctx, copyTimeout)
	summaries, err := s.cfg.Groups.Summaries(copying)
	cancel()

	image := s.cfg.Image()
	copied := s.cfg.Clock.Now()
	survey := &Groups{All: make([]Group, len(summaries)), Err: err}
	for i := range summaries {
		survey.All[i] = newGroup(&summaries[i], image, copied)
		survey.All[i].addUncommitted(summaries[i].Uncommitted, s.baselines)
	}

	s.findShareStarts(ctx, image, survey.All)

	ends := newRound(image)
	for i := range survey.All {
		survey.All[i].ask(ends)
	}
	s.run(ctx, ends)

	survey.At = s.cfg.Clock.Now()
	j := newJudge(ends, survey.At, s.suspects)
	for i := range survey.All {
		survey.All[i].measure()
		j.judge(&survey.All[i])
	}
	if ctx.Err() == nil {
		s.suspects = j.suspects
		s.baselines = j.baselines
	}

	return survey
}

func newGroup(summary *group.Summary, image *metadata.Image, now time.Time) Group {
	g := Group{ID: summary.ID, Type: summary.Type, State: summary.State, Members: summary.Members}
	if delay.IsGroup(g.ID) {
		return g
	}

	g.commits = len(summary.Offsets) > 0
	if summary.RebalancedAt > 0 {
		g.rebalanced = time.UnixMilli(summary.RebalancedAt)
	}

	all := make([]Partition, len(summary.Offsets))
	begin := 0
	for i, o := range summary.Offsets {
		progress := stuck.Progress{
			Rebalanced:  g.rebalanced,
			Since:       time.UnixMilli(o.Since),
			Rose:        o.Rose,
			LongestStep: o.LongestStep,
		}
		g.standalone = g.standalone || g.Members == 0 && progress.RoseWithoutMembers()

		all[i] = Partition{
			Index:    o.Partition,
			Offset:   o.Offset,
			Lag:      Undefined,
			member:   o.Member,
			advances: progress.Advances(now),
			starting: g.Members > 0 && progress.IsStarting(now, false),
			isNew:    g.Members > 0 && progress.IsStarting(now, true),
		}

		if end := i + 1; end == len(all) || summary.Offsets[end].Topic != o.Topic {
			g.Topics = append(g.Topics, Topic{Name: o.Topic, Partitions: all[begin:end]})
			begin = end
		}
	}

	for _, shared := range summary.Shared {
		topic := image.TopicByID(shared.ID)
		if topic == nil {
			continue
		}

		t := Topic{Name: topic.Name}
		for _, index := range shared.Partitions {
			t.Partitions = append(t.Partitions, Partition{Index: index, Offset: sharestate.NoOffset, Lag: Unknown})
		}
		g.Topics = append(g.Topics, t)
	}

	return g
}

// findShareStarts asks the share coordinators where the share groups are.
func (s *Surveyor) findShareStarts(ctx context.Context, image *metadata.Image, groups []Group) {
	states := image.Topic(coordinator.SharesTopic)
	if states == nil {
		return
	}

	r := newRound(image)
	asked := map[*exchange][]*Partition{}
	for _, g := range groups {
		if g.Type != group.Share {
			continue
		}

		for _, t := range g.Topics {
			for i := range t.Partitions {
				p := &t.Partitions[i]
				key := sharestate.Key{Group: g.ID, Topic: image.Topic(t.Name).ID, Partition: p.Index}
				shard := int(s.cfg.Shares.PartitionFor(key.String())) % len(states.Partitions)

				e := r.to(states.Partitions[shard].Leader)
				state := wire.LagQueryShareState{GroupId: key.Group, TopicId: key.Topic, PartitionIndex: key.Partition}
				e.query.ShareStates = append(e.query.ShareStates, state)
				asked[e] = append(asked[e], p)
			}
		}
	}
	s.run(ctx, r)

	for e, partitions := range asked {
		if e.answer == nil {
			continue
		}

		for i, state := range e.answer.ShareStates {
			if p := partitions[i]; state.Known {
				p.Offset = state.StartOffset
				p.finished = max(state.Finished, 0)
				p.Lag = Undefined
			}
		}
	}
}

// ask adds the group's offsets to a round.
func (g *Group) ask(r *round) {
	for _, t := range g.Topics {
		topic := r.image.Topic(t.Name)
		for p := range t.all() {
			if p.Offset >= 0 {
				p.question = r.about(topic, p.Index)
			}
			if p.question == nil {
				continue
			}

			p.question.Offsets = append(p.question.Offsets, p.Offset)
			switch {
			case g.Members == 0 && !g.standalone:
			case g.Type == group.Share:
				r.to(topic.Partitions[p.Index].Leader).query.WithTroubles = true
			case !p.advances:
				p.question.Urgent = append(p.question.Urgent, p.Offset)
			}
		}
	}
}

// measure sets the lags from the answers.
func (g *Group) measure() {
	for _, t := range g.Topics {
		for p := range t.all() {
			if p.question != nil {
				p.measure()
			}
		}
	}
}

func (p *Partition) measure() {
	bounds := &p.question.answer
	if !bounds.Known {
		p.Lag = Unknown
		return
	}

	from := max(p.Offset, bounds.StartOffset)
	p.timestamp = p.question.timestampAt(p.Offset)
	p.expired = p.Offset < bounds.StartOffset
	p.starting = p.starting || p.isNew && p.Offset <= bounds.StartOffset

	switch {
	case p.timestamp != noRecord:
		p.Lag = max(bounds.EndOffset-max(from, p.Offset+int64(p.finished)), 0)
	case from <= bounds.StableOffset && bounds.StableOffset < bounds.EndOffset:
		p.Lag = bounds.EndOffset - bounds.StableOffset
		p.timestamp = bounds.Open
		p.held = true
	default:
		p.Lag = 0
	}
}
