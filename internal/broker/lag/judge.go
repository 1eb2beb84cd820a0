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
	Uncommitted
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
	// earlier are the last survey's suspects.
	earlier suspects

	// These are for the next survey.
	suspects  suspects
	baselines baselines
}

func newJudge(answered *round, now time.Time, earlier suspects) *judge {
	j := &judge{
		image:     answered.image,
		now:       now,
		troubles:  map[trouble]bool{},
		earlier:   earlier,
		suspects:  suspects{},
		baselines: baselines{},
	}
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
			case p.Lag <= 0, g.Type == group.Share && isPaused(j.image, g.ID, t.Name):
			case isHeld(j.image, t.Name, p.Index):
			case g.Members == 0:
				t.Verdict = max(t.Verdict, j.withoutMembers(g, t, p, busy))
			case g.Type == group.Share:
				t.Verdict = max(t.Verdict, j.ofWorkers(g, p))
			default:
				t.Verdict = max(t.Verdict, j.ofConsumers(g, t, p, busy))
			}
		}

		j.judgeUncommitted(g, t, busy)
	}
}

// busyMembers returns the members that advance through old records. One with a backlog may read one partition for a long time
// before it turns to the next.
func (j *judge) busyMembers(g *Group) (busy map[int32]bool) {
	if g.Members == 0 && !g.standalone {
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

// mayBeOld reports whether the oldest unread record is not known to be recent. A timestamp that is far ahead says nothing.
func (j *judge) mayBeOld(p *Partition) bool {
	age, known := p.Age(j.now)
	return !known || age > stuck.OldRecord || p.Lag > 0 && time.UnixMilli(p.timestamp).Sub(j.now) > stuck.OldRecord
}

// isCopy reports whether a topic is a mirror's copy. Then the members of its groups run in the mirror's source.
func isCopy(image *metadata.Image, topic string) bool {
	mirror := mirroring.Name(image.Config(metadata.TopicResource, topic))
	return mirror != "" && !mirroring.IsImport(mirror)
}

func (j *judge) withoutMembers(g *Group, t *Topic, p *Partition, busy map[int32]bool) Verdict {
	switch {
	case isCopy(j.image, t.Name):
		return Fine
	case g.standalone:
		return j.ofConsumers(g, t, p, busy)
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

// ofConsumers judges a group with members, or a standalone one, whose consumers count as one member.
func (j *judge) ofConsumers(g *Group, t *Topic, p *Partition, busy map[int32]bool) Verdict {
	at := position{g.ID, t.Name, p.Index, p.Offset}

	switch {
	case g.isRebalancing():
		// That ends by itself. A suspect stays one, or a member that keeps crashing would be starting forever.
		if since, seen := j.earlier[at]; seen {
			j.suspects[at] = since
		}
		return Fine
	case p.held && j.mayBeOld(p):
		return Held
	case p.held, busy[p.member]:
		return Fine
	case p.timestamp == notScanned:
		return Unanswered
	case p.member == group.NoMember && !g.standalone:
		// A rebalance leaves a partition without a member for a moment.
		return j.suspect(at)
	case p.expired:
		// A consumer soon skips records that are gone.
	case p.advances, !j.mayBeOld(p):
		return Fine
	case p.timestamp == notRead:
		return Unanswered
	}

	if p.starting && j.watch(at) < stuck.FirstCommitWait {
		return Fine
	}
	return j.suspect(at)
}

func (g *Group) isRebalancing() bool {
	return g.Members > 0 && g.State != group.Stable && g.State != group.Reconciling
}

func (j *judge) suspect(at position) Verdict {
	if j.watch(at) < stuck.CommitWait {
		return Undecided
	}
	return Stuck
}

// watch makes an offset a suspect, and returns how long it has been one.
func (j *judge) watch(at position) time.Duration {
	since, seen := j.earlier[at]
	if !seen {
		since = j.now
	}
	j.suspects[at] = since

	return j.now.Sub(since)
}
