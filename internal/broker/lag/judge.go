package lag

import (
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Verdict says whether a group advances in a topic. A greater one takes precedence. stuck.Report describes them.
type Verdict uint8

// The verdicts.
const (
	Fine Verdict = iota
	Held
	Unanswered
	Undecided
	Stuck
)

// suspects has the offsets at which a member was found with old records, and when that was first seen.
//
// The age of a record does not prove that its reader hangs: the record may have just been written, with the timestamp of an
// event long ago, and the reader may have just started. So a suspect is stuck only if a later survey finds it at the same offset.
type suspects map[position]time.Time

// position is a committed offset.
type position struct {
	group, topic string
	index        int32
	offset       int64
}

// trouble is a topic in which a share group cannot go on.
type trouble struct {
	group string
	topic wire.UUID
}

// judge gives the verdicts of one survey, by the same rules as klamm explain.
type judge struct {
	image    *metadata.Image
	now      time.Time
	troubles map[trouble]bool
	// earlier are the suspects of the last survey, and suspects those of this one.
	earlier, suspects suspects
}

func newJudge(answered *round, now time.Time, earlier suspects) *judge {
	j := &judge{image: answered.image, now: now, troubles: map[trouble]bool{}, earlier: earlier, suspects: suspects{}}
	for _, e := range answered.exchanges {
		if e.answer == nil {
			continue
		}
		for _, t := range e.answer.Troubles {
			j.troubles[trouble{t.GroupId, t.TopicId}] = true
		}
	}

	return j
}

// advances reports whether the next commit at an offset is not overdue, by how long the earlier ones took.
func advances(o group.CommittedOffset, now time.Time) bool {
	return o.RoseAt > 0 && now.Sub(time.UnixMilli(o.RoseAt)) < stuck.Overdue(o.LongestStep)
}

// judge sets the verdicts of a group's topics.
func (j *judge) judge(g *Group) {
	busy := j.busyMembers(g)
	for i := range g.Topics {
		t := &g.Topics[i]
		for k := range t.Partitions {
			p := &t.Partitions[k]

			switch {
			case p.Lag == Unknown:
				t.Verdict = max(t.Verdict, Unanswered)
			case p.Lag <= 0:
			case g.Members == 0:
				t.Verdict = max(t.Verdict, j.withoutMembers(t, p))
			case g.Type == group.Share:
				t.Verdict = max(t.Verdict, j.ofWorkers(g, p))
			default:
				t.Verdict = max(t.Verdict, j.ofConsumers(g, t, p, busy))
			}
		}
	}
}

// busyMembers returns the members that advance through old records. One with a backlog may read one partition for a long time
// before it turns to the next.
func (j *judge) busyMembers(g *Group) (busy map[int32]bool) {
	if g.Members == 0 {
		return nil
	}

	for _, t := range g.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.advances && p.Lag > 0 && j.mayBeOld(p) {
				if busy == nil {
					busy = map[int32]bool{}
				}
				busy[p.member] = true
			}
		}
	}

	return busy
}

// mayBeOld reports whether the oldest unread record is not known to be recent.
func (j *judge) mayBeOld(p *Partition) bool {
	age, known := p.Age(j.now)
	return !known || age > stuck.OldRecord
}

func (j *judge) withoutMembers(t *Topic, p *Partition) Verdict {
	mirror := mirroring.Name(j.image.Config(metadata.TopicResource, t.Name))
	switch {
	case mirror != "" && !mirroring.IsImport(mirror): // its members run in the mirror's source
		return Fine
	case p.timestamp == notScanned:
		return Unanswered
	}

	return Stuck
}

func (j *judge) ofWorkers(g *Group, p *Partition) Verdict {
	switch {
	case j.troubles[trouble{g.ID, p.question.TopicId}]:
		return Stuck
	case p.held && j.mayBeOld(p):
		return Held
	}

	return Fine
}

func (j *judge) ofConsumers(g *Group, t *Topic, p *Partition, busy map[int32]bool) Verdict {
	switch {
	case g.State != group.Stable && g.State != group.Reconciling: // a rebalance ends by itself
		return Fine
	case p.held && j.mayBeOld(p):
		return Held
	case p.held, busy[p.member]:
		return Fine
	case p.timestamp == notScanned:
		return Unanswered
	case p.member == group.NoMember, p.expired:
		// A rebalance leaves a partition without a member for a moment, and a consumer soon skips records that are gone.
	case p.advances, !j.mayBeOld(p):
		return Fine
	case p.timestamp == notRead:
		return Unanswered
	}

	return j.suspect(position{g.ID, t.Name, p.Index, p.Offset})
}

func (j *judge) suspect(at position) Verdict {
	since, seen := j.earlier[at]
	if !seen {
		since = j.now
	}
	j.suspects[at] = since

	if j.now.Sub(since) < stuck.CommitWait {
		return Undecided
	}
	return Stuck
}
