package inmemory

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/streams/internal/eventtime"
	"github.com/klamm/klamm/streams/internal/task"
)

// commitInterval is what the poller takes for the time between two commits, in ms.
const commitInterval = 100

// timekeeper hosts the machine of event time for a thread.
type timekeeper struct {
	poller *eventtime.Poller
	tasks  []*eventtime.Task
	sent   []*eventtime.Sent

	// groups and topics are what a poll reads, and snapshot what the running one has read so far, or nil.
	groups, topics []string
	snapshot       *eventtime.Snapshot
}

func (t *Thread) startTime() {
	k := &t.time
	k.poller = eventtime.NewPoller(t.Env.Plan, commitInterval, commitInterval)
	k.groups, k.topics = t.Env.Plan.Polled()
	for _, each := range t.Tasks {
		k.tasks = append(k.tasks, each.Time)
	}
}

// ShareCommits makes each commit give the thread's readers of repartition topics a proof for every few records.
func (t *Thread) ShareCommits(spanRecords int64) {
	t.time.sent = t.Env.Topology.NewSent(t.Env.Sizes, spanRecords)
}

func (k *timekeeper) note(r *kgo.Record) {
	for _, sent := range k.sent {
		if sent.Topic == r.Topic {
			sent.Note(r.Partition, r.Offset, []int64{r.Timestamp.UnixMilli()})
		}
	}
}

func (k *timekeeper) share(sizes task.Sizes) {
	for _, sent := range k.sent {
		sent.Share(k.tasks, sizes)
	}
}

// NeedsPoll reports whether a poll is running, or the tasks would begin one.
func (t *Thread) NeedsPoll() bool {
	_, needed := t.time.poller.Due(t.time.tasks)
	return needed || t.time.snapshot != nil
}

// Poll makes a whole poll, unless the tasks have nothing to wait for.
func (t *Thread) Poll() {
	for len(t.time.topics) > 0 && !t.StepPoll() {
	}
}

// StepPoll makes the next step of a poll: it begins one, reads a group or a topic, or ends it. It reports whether it has ended.
func (t *Thread) StepPoll() (ended bool) {
	k := &t.time
	switch s := k.snapshot; {
	case s == nil:
		k.poller.Begin(t.cluster.Now, k.tasks)
		k.snapshot = &eventtime.Snapshot{Groups: map[string]eventtime.Group{}, Topics: map[string]eventtime.Topic{}}
	case len(s.Groups) < len(k.groups):
		name := k.groups[len(s.Groups)]
		s.Groups[name] = eventtime.Group{Offsets: maps.Clone(t.cluster.group(name))}
	case len(s.Topics) < len(k.topics):
		name := k.topics[len(s.Topics)]
		s.Topics[name] = eventtime.Topic{Ends: t.cluster.ends(name)}
	default:
		k.poller.End(t.cluster.Now, k.tasks, t.Env.Plan, s)
		k.snapshot = nil
		return true
	}
	return false
}

// Status returns what keeps one of the tasks waiting.
func (t *Thread) Status(of *task.Task) eventtime.Status {
	return t.time.poller.Check(t.cluster.Now, of.Time, t.time.tasks, of.HasTimers(task.EventTime))
}

func (c *Cluster) ends(topic string) []int64 {
	ends := make([]int64, c.Size(topic))
	for p := range ends {
		ends[p] = c.Topic(topic).ends[int32(p)]
	}
	return ends
}
