package lag

import (
	"context"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/sharestate"
	"github.com/klamm/klamm/internal/protocol/metadata"
)

// Backlog is what a group has yet to read of an old partition, before the line of a growth.
type Backlog struct {
	Partition int32
	// Unknown says that a broker has not answered. The other fields are zero then.
	Unknown bool
	// Records is the number of offsets.
	Records int64
	// Uncommitted says that the group has no offset in the partition, so it may be anywhere.
	Uncommitted bool
	// Transaction says that the group has read all that it can, and that a transaction from before the line is open.
	Transaction bool
}

// BeforeLine returns for each reader the backlogs in the parents of the held partitions. It also reports whether a held
// partition is known to have records. g must have a line.
func (s *Surveyor) BeforeLine(ctx context.Context, image *metadata.Image, t *metadata.Topic, g *metadata.Growth,
	readers []group.Reader) (backlogs [][]Backlog, hasHeldRecords bool) {
	if len(readers) == 0 {
		return nil, false
	}

	isParent := make([]bool, g.From)
	for _, partition := range g.Held {
		isParent[g.Parent(partition)] = true
	}

	groups := make([]Group, len(readers))
	for i := range readers {
		groups[i] = positionsOf(&readers[i], t.Name, isParent)
	}
	s.findShareStarts(ctx, image, groups)

	r := newRound(image)
	for _, reader := range groups {
		for i := range reader.Topics[0].Partitions {
			p := &reader.Topics[0].Partitions[i]
			p.question = r.about(t, p.Index)
			p.question.Offsets = append(p.question.Offsets, max(p.Offset, 0))
		}
	}
	for _, partition := range g.Held {
		r.about(t, partition)
	}
	s.run(ctx, r)

	backlogs = make([][]Backlog, len(readers))
	for i, reader := range groups {
		for _, p := range reader.Topics[0].Partitions {
			if b, isBehind := p.beforeLine(g.Line[p.Index]); isBehind {
				backlogs[i] = append(backlogs[i], b)
			}
		}
	}
	for _, partition := range g.Held {
		bounds := r.about(t, partition).answer
		hasHeldRecords = hasHeldRecords || bounds.EndOffset > bounds.StartOffset
	}
	return backlogs, hasHeldRecords
}

// positionsOf returns a reader as a group with one topic, and the partitions that are set in wanted.
func positionsOf(r *group.Reader, topic string, wanted []bool) Group {
	g := Group{ID: r.Group, Topics: []Topic{{Name: topic}}}
	if r.Share {
		g.Type = group.Share
	}

	for index, isWanted := range wanted {
		if !isWanted {
			continue
		}

		p := Partition{Index: int32(index), Offset: sharestate.NoOffset, Lag: Undefined}
		if offset, ok := r.Offsets[p.Index]; ok {
			p.Offset = offset
		}
		g.Topics[0].Partitions = append(g.Topics[0].Partitions, p)
	}
	return g
}

// beforeLine reports whether the group has a record to read before the line. Without an offset, it counts as at the start.
func (p *Partition) beforeLine(line int64) (b Backlog, isBehind bool) {
	bounds := &p.question.answer
	switch {
	case p.Offset >= line:
		return b, false
	case !bounds.Known:
		return Backlog{Partition: p.Index, Unknown: true}, true
	}

	from := max(p.Offset, bounds.StartOffset)
	if from >= line {
		return b, false
	}

	b = Backlog{Partition: p.Index, Records: line - from, Uncommitted: p.Offset < 0}
	if p.question.timestampAt(max(p.Offset, 0)) != noRecord {
		return b, true
	}

	// A consumer never commits past markers and aborted records, so it has passed the line if nothing else is left.
	b.Transaction = bounds.StableOffset < min(line, bounds.EndOffset)
	return b, bounds.StableOffset < line
}

// UnfinishedJobs counts the jobs of a queue that wait or run. It returns false if a leader does not answer.
func (s *Surveyor) UnfinishedJobs(ctx context.Context, queue *metadata.Topic) (jobs int64, known bool) {
	r := newRound(s.cfg.Image())
	question := r.aboutJobs(queue)
	s.run(ctx, r)

	sum, known := question.sum()
	return sum.Waiting + sum.Running, known
}

// isHeld reports whether a partition shows its records to no group yet, so that none can be blamed for its lag there.
func isHeld(image *metadata.Image, topic string, partition int32) bool {
	t := image.Topic(topic)
	return t != nil && t.Growth.Holds(partition)
}
