package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/sim/history"
)

// counters is the streams group's name. It is an application that counts records, and keeps the counts in a topic.
const counters = "counters"

// stream runs one instance of the application after another, until ctx ends.
func (l *load) stream(ctx context.Context, process int) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for life := 1; ctx.Err() == nil; life++ {
		stay, leave := context.WithTimeout(ctx, time.Duration(10+r.IntN(90))*time.Second)
		i := &instance{l: l, process: process, id: fmt.Sprintf("counter%d.%d", process, life), tasks: map[int32]*task{}}
		i.cl = l.client(fmt.Sprint("counter", process))
		i.run(stay)
		i.end(ctx, r.IntN(2) == 0)
		i.cl.Close()
		leave()
	}
}

// instance is an instance of the application with one thread. It speaks the protocol of Kafka Streams, and only remembers the
// records.
type instance struct {
	l        *load
	process  int
	id       string
	cl       *kgo.Client
	at       *kgo.Broker // the group's coordinator; nil if it is not known
	epoch    int32
	tasks    map[int32]*task // the active ones, by partition
	copies   [2][]int32      // standby and warm-up tasks
	answered int64           // when the last heartbeat was sent that the coordinator has answered
}

// task is an active task: it reads one partition.
type task struct {
	since     int64
	next      int64 // the offset that it needs next
	committed int64
}

// grace is how long the coordinator certainly leaves a member's tasks to it after a heartbeat: less than any timeout.
const grace = 20 * time.Second

// run works on the tasks that the coordinator gives, until ctx ends.
func (i *instance) run(ctx context.Context) {
	for next := time.Now(); ctx.Err() == nil; {
		if !time.Now().Before(next) {
			for p, t := range i.tasks {
				i.commit(ctx, p, t)
			}
			i.beat(ctx)
			next = time.Now().Add(time.Second)
		}
		once, cancel := context.WithDeadline(ctx, next)
		i.cl.PollFetches(once).EachRecord(func(r *kgo.Record) {
			t := i.tasks[r.Partition]
			if t == nil || r.Offset < t.next {
				return
			}
			t.next = r.Offset + 1
			i.l.mu.Lock()
			i.l.counted[recordOf(r).Value] = true
			i.l.mu.Unlock()
		})
		cancel()
	}
}

// beat sends a heartbeat, and does what the coordinator says.
func (i *instance) beat(ctx context.Context) {
	q, sent := i.heartbeat(), i.l.now()
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	a, err := i.ask(once, q)
	switch {
	case errors.Is(err, kerr.UnknownMemberID), errors.Is(err, kerr.FencedMemberEpoch), errors.Is(err, kerr.GroupIDNotFound):
		for p := range i.tasks {
			i.release(p)
		}
		i.epoch, i.copies = 0, [2][]int32{}
		return
	case err != nil:
		return // the next one tries again
	}
	i.epoch, i.answered = a.MemberEpoch, sent
	of := func(all []kmsg.TaskIDs) (partitions []int32) {
		for _, t := range all {
			partitions = append(partitions, t.Partitions...)
		}
		return partitions
	}
	if a.ActiveTasks != nil { // else they are the same
		active := of(a.ActiveTasks)
		i.copies = [2][]int32{of(a.StandbyTasks), of(a.WarmupTasks)}
		for p, t := range i.tasks {
			if !slices.Contains(active, p) {
				i.commit(ctx, p, t)
				i.release(p)
			}
		}
		for _, p := range active {
			if i.tasks[p] == nil {
				i.tasks[p] = &task{since: i.l.now(), next: -1}
			}
		}
	}
	for p, t := range i.tasks {
		if t.next < 0 {
			i.open(ctx, p, t)
		}
	}
}

// heartbeat returns the request for the next one.
func (i *instance) heartbeat() *kmsg.StreamsGroupHeartbeatRequest {
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = counters, i.id, i.epoch
	of := func(partitions []int32) []kmsg.TaskIDs {
		if len(partitions) == 0 {
			return []kmsg.TaskIDs{}
		}
		return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: partitions}}
	}
	var active []int32
	for p := range i.tasks {
		active = append(active, p)
	}
	slices.Sort(active)
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = of(active), of(i.copies[0]), of(i.copies[1])
	if i.epoch > 0 {
		return q
	}
	state, sub, topology := kmsg.NewTopicInfo(), kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology(), kmsg.NewStreamsGroupHeartbeatRequestTopology()
	state.Topic, state.ReplicationFactor = counters+"-changelog", 3
	sub.SubtopologyID, sub.SourceTopics, sub.StateChangelogTopics = "0", []string{i.l.topic}, []kmsg.TopicInfo{state}
	topology.Subtopologies = append(topology.Subtopologies, sub)
	q.Topology, q.ProcessID, q.RebalanceTimeoutMillis = &topology, &i.id, 30_000
	return q
}

// ask sends a request to the group's coordinator. The client cannot find it for this request by itself.
func (i *instance) ask(ctx context.Context, q *kmsg.StreamsGroupHeartbeatRequest) (*kmsg.StreamsGroupHeartbeatResponse, error) {
	if i.at == nil {
		found := kadm.NewClient(i.cl).FindGroupCoordinators(ctx, counters)
		if err := found.Error(); err != nil {
			return nil, err
		}
		i.at = i.cl.Broker(int(found[counters].NodeID))
	}
	a, err := q.RequestWith(ctx, i.at)
	if err == nil {
		err = kerr.ErrorForCode(a.ErrorCode)
	}
	if err != nil {
		i.at = nil
	}
	return a, err
}

// open lets a task continue where its last owner has committed.
func (i *instance) open(ctx context.Context, partition int32, t *task) {
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	o := history.Op{Process: i.process, F: "offsets", Type: history.OK, Start: i.l.now()}
	at, err := i.l.committed(once, kadm.NewClient(i.cl), counters, partition)
	if err != nil {
		return // the next heartbeat tries again
	}
	o.Committed = []history.GroupOffset{{Group: counters, Key: i.l.key(partition), Offset: at}}
	i.l.note(o)
	t.next = max(0, at)
	t.committed = t.next
	i.cl.AddConsumePartitions(map[string]map[int32]kgo.Offset{i.l.topic: {partition: kgo.NewOffset().At(t.next)}})
}

// commit commits how far a task has got. Others may read records again after an error.
func (i *instance) commit(ctx context.Context, partition int32, t *task) {
	if t.next == t.committed || t.next < 0 {
		return
	}
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	q, topic, p := kmsg.NewPtrOffsetCommitRequest(), kmsg.NewOffsetCommitRequestTopic(), kmsg.NewOffsetCommitRequestTopicPartition()
	p.Partition, p.Offset = partition, t.next
	topic.Topic, topic.TopicID, topic.Partitions = i.l.topic, i.l.id, append(topic.Partitions, p)
	q.Group, q.MemberID, q.Generation, q.Topics = counters, i.id, i.epoch, append(q.Topics, topic)
	o := history.Op{Process: i.process, F: "commit", Type: history.OK, Start: i.l.now(), Commits: []history.GroupOffset{{Group: counters, Key: i.l.key(partition), Offset: t.next}}}
	if a, err := q.RequestWith(once, i.cl); err != nil || a.Topics[0].Partitions[0].ErrorCode != 0 {
		o.Type = history.Info // a first attempt may have succeeded
	} else {
		t.committed = t.next
	}
	i.l.note(o)
}

// release ends a task. It was the member's at least until now, or until the coordinator could have taken it from a silent member.
func (i *instance) release(partition int32) {
	t := i.tasks[partition]
	delete(i.tasks, partition)
	i.cl.RemoveConsumePartitions(map[string][]int32{i.l.topic: {partition}})
	end := max(t.since, min(i.l.now(), i.answered+int64(grace)))
	i.l.add(history.Op{Process: i.process, F: "own", Type: history.OK, Start: t.since, End: end, Owned: []history.Owned{{Group: counters, Key: i.l.key(partition)}}})
}

// end ends all tasks. Unless it is clean, others get them when the member's session has expired.
func (i *instance) end(ctx context.Context, clean bool) {
	for p, t := range i.tasks {
		if clean {
			i.commit(ctx, p, t)
		}
		i.release(p)
	}
	if !clean {
		return
	}
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = counters, i.id, -1
	_, _ = i.ask(once, q)
}
