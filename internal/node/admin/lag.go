package admin

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// The limits of a survey.
const (
	// surveyAge is how long a survey can be reused.
	surveyAge = time.Second
	// surveyWait is how long to wait for the groups, or for a survey that another request has started.
	surveyWait = 2 * time.Second
	// surveyReads and surveyTime limit how many batches are read for the timestamps of records, and for how long.
	// Other partitions keep the timestamp of an older record, or have none, until a later survey.
	surveyReads = 500
	surveyTime  = 100 * time.Millisecond
)

// groupSource is what a survey needs of a *coordinator.Groups.
type groupSource interface {
	ConsumerOffsets() int
	Summaries(ctx context.Context) []group.Summary
}

// groupLag determines how far consumer groups lag behind, in records and in time. A survey compares the committed
// offsets of all groups with the partitions, and reads timestamps that it does not know yet. A timestamp stays
// valid until the group commits another offset.
type groupLag struct {
	groups   groupSource
	replicas *replica.Set
	// turn holds a token, which is needed for a survey and for the fields below.
	turn  chan struct{}
	last  groupSurvey
	times map[groupPartition]recordTime
	next  int // the index of the first read of the next survey
}

// groupPartition identifies a committed offset.
type groupPartition struct {
	group, topic string
	partition    int32
}

// recordTime is the timestamp, in ms, of the first record that a group has not committed; -1 if the record has none.
type recordTime struct {
	from   int64 // the first offset that is neither committed nor deleted
	oldest int64
	seen   bool // the current survey needs it
}

// groupSurvey is the state of all groups at a moment. It does not change, as it is shared.
type groupSurvey struct {
	at     time.Time
	groups []groupFigures
}

// groupFigures is the state of one group. Topics and partitions are sorted.
type groupFigures struct {
	id      string
	members int
	topics  []groupTopic
}

type groupTopic struct {
	name       string
	partitions []groupOffsets
}

// offsets returns the sum of the committed offsets.
func (t *groupTopic) offsets() (n int64) {
	for i := range t.partitions {
		n += t.partitions[i].offset
	}
	return n
}

// records returns the lag of all partitions for which it is known.
func (t *groupTopic) records() (n int64) {
	for i := range t.partitions {
		n += t.partitions[i].records
	}
	return n
}

// groupOffsets is the state of one partition in a group.
type groupOffsets struct {
	index   int32
	offset  int64 // committed
	known   bool  // this broker leads the partition, so it knows the lag
	records int64 // the lag
	timed   bool  // oldest is known
	oldest  int64 // timestamp in ms of the first record that is not committed
}

func newGroupLag(groups groupSource, replicas *replica.Set) *groupLag {
	l := &groupLag{groups: groups, replicas: replicas, turn: make(chan struct{}, 1), times: make(map[groupPartition]recordTime)}
	l.turn <- struct{}{}
	return l
}

// few reports whether /metrics has room for the series of all offsets. It needs no survey, which would copy them all.
func (l *groupLag) few() bool { return l.groups.ConsumerOffsets() <= seriesOnMetrics }

// survey returns the state of all groups, at most surveyAge old. It is empty if another request takes too long for it.
func (l *groupLag) survey() groupSurvey {
	ctx, cancel := context.WithTimeout(context.Background(), surveyWait)
	defer cancel()
	select {
	case <-l.turn:
	case <-ctx.Done():
		return groupSurvey{at: time.Now()}
	}
	defer func() { l.turn <- struct{}{} }()
	if now := time.Now(); l.last.at.IsZero() || now.Sub(l.last.at) >= surveyAge {
		l.last = l.compare(l.groups.Summaries(ctx), time.Now())
	}
	return l.last
}

// unread is a partition for which a timestamp must be read.
type unread struct {
	to        *groupOffsets
	from      int64
	key       groupPartition
	partition *replica.Partition
}

// compare compares the offsets of groups with the partitions.
func (l *groupLag) compare(summaries []group.Summary, now time.Time) groupSurvey {
	s := groupSurvey{at: now, groups: make([]groupFigures, 0, len(summaries))}
	var reads []unread
	slices.SortStableFunc(summaries, func(a, b group.Summary) int { return strings.Compare(a.ID, b.ID) })
	for i := range summaries {
		sum := &summaries[i]
		if delay.IsGroup(sum.ID) { // the records after a scheduler's checkpoint wait for their time, which is no lag
			sum.Offsets = nil
		}
		slices.SortStableFunc(sum.Offsets, func(a, b group.CommittedOffset) int {
			return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
		})
		g := groupFigures{id: label(sum.ID), members: sum.Members}
		for rest := sum.Offsets; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n].Topic == rest[0].Topic {
				n++
			}
			t := groupTopic{name: label(rest[0].Topic), partitions: make([]groupOffsets, n)}
			for j := range t.partitions {
				o := &t.partitions[j]
				o.index, o.offset = rest[j].Partition, rest[j].Offset
				if p, from := l.look(o, rest[j].Topic); p != nil {
					reads = l.timed(reads, unread{o, from, groupPartition{sum.ID, rest[j].Topic, o.index}, p})
				}
			}
			g.topics = append(g.topics, t)
			rest = rest[n:]
		}
		s.groups = append(s.groups, g)
	}
	l.read(reads, now)
	for key, t := range l.times {
		if !t.seen {
			delete(l.times, key)
			continue
		}
		t.seen = false
		l.times[key] = t
	}
	return s
}

// look sets the lag in records if this broker leads the partition. If there is a lag, it returns the partition and
// the offset of the first record that is not committed.
func (l *groupLag) look(o *groupOffsets, topic string) (*replica.Partition, int64) {
	p, err := l.replicas.Partition(topic, o.index)
	if err != nil {
		return nil, 0
	}
	if _, leads := p.Leading(); !leads {
		return nil, 0
	}
	b := p.Log().Bounds()
	from := max(o.offset, p.Start())
	o.known = true
	if o.records = b.HighWatermark - from; o.records > 0 {
		return p, from
	}
	o.records = 0
	return nil, 0
}

// timed sets the timestamp of the oldest record if it is known, or else adds the partition to those to read.
func (l *groupLag) timed(reads []unread, u unread) []unread {
	t, ok := l.times[u.key]
	if ok {
		t.seen = true
		l.times[u.key] = t
		u.to.oldest, u.to.timed = t.oldest, t.oldest >= 0
	}
	if ok && t.from == u.from {
		return reads
	}
	return append(reads, u)
}

// read reads timestamps within the limits. The next call continues where this one stopped.
func (l *groupLag) read(reads []unread, now time.Time) {
	if len(reads) == 0 {
		l.next = 0
		return
	}
	from := l.next % len(reads)
	for i := range min(len(reads), surveyReads) {
		if i > 0 && time.Since(now) > surveyTime {
			break
		}
		u := &reads[(from+i)%len(reads)]
		l.next = (from + i + 1) % len(reads)
		ms, err := u.partition.TimestampAt(u.from)
		if err != nil {
			continue // the log has reported the error
		}
		l.times[u.key] = recordTime{from: u.from, oldest: ms, seen: true}
		u.to.oldest, u.to.timed = ms, ms >= 0
	}
}
