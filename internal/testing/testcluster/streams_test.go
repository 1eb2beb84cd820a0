package testcluster_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/testing/testcluster"
)

// instance is an instance of a Kafka Streams application that counts lines.
type instance struct {
	client *kgo.Client
	id     string
	epoch  int32
	tasks  []int32 // the active ones
	copies []int32 // the standby ones
}

// beat sends a heartbeat to the group's coordinator, and takes over the tasks in the response.
func (i *instance) beat(ctx context.Context) error {
	adm := kadm.NewClient(i.client)
	at := adm.FindGroupCoordinators(ctx, "counters")["counters"]
	if at.Err != nil {
		return at.Err
	}
	ids := func(partitions []int32) []kmsg.TaskIDs {
		if len(partitions) == 0 {
			return []kmsg.TaskIDs{}
		}
		return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: partitions}}
	}
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Group, q.MemberID, q.MemberEpoch = "counters", i.id, i.epoch
	q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = ids(i.tasks), ids(i.copies), ids(nil)
	if i.epoch == 0 {
		state, sub, topology := kmsg.NewTopicInfo(), kmsg.NewStreamsGroupHeartbeatRequestTopologySubtopology(), kmsg.NewStreamsGroupHeartbeatRequestTopology()
		state.Topic, state.ReplicationFactor = "counts", 3
		sub.SubtopologyID, sub.SourceTopics, sub.StateChangelogTopics = "0", []string{"lines"}, []kmsg.TopicInfo{state}
		topology.Subtopologies = append(topology.Subtopologies, sub)
		q.Topology, q.ProcessID, q.RebalanceTimeoutMillis = &topology, &i.id, 60_000
	}
	a, err := q.RequestWith(ctx, i.client.Broker(int(at.NodeID)))
	if err == nil {
		err = kerr.ErrorForCode(a.ErrorCode)
	}
	if err != nil || i.epoch < 0 {
		return err
	}
	i.epoch = a.MemberEpoch
	for _, to := range []struct {
		have *[]int32
		told []kmsg.TaskIDs
	}{{&i.tasks, a.ActiveTasks}, {&i.copies, a.StandbyTasks}} {
		if to.told == nil { // they have not changed
			continue
		}
		*to.have = nil
		for _, t := range to.told {
			*to.have = append(*to.have, t.Partitions...)
		}
	}
	return nil
}

// Instances of an application share its tasks, and each has copies of the other's state. They keep both when the group's coordinator
// dies. When one leaves, the other one runs everything.
func TestAStreamsGroupKeepsItsTasksWhenItsCoordinatorDies(t *testing.T) {
	t.Parallel()
	c := testcluster.Start(t, 3, "group.streams.initial.rebalance.delay.ms=0", "group.streams.num.standby.replicas=1",
		"group.streams.max.session.timeout.ms=3600000", "group.streams.session.timeout.ms=3600000") // however slow the machine is
	c.CreateTopic(t, "lines", 4, 3, "min.insync.replicas=2")
	a, b := &instance{client: c.Client(t), id: "a"}, &instance{client: c.Client(t), id: "b"}
	divided := func(ctx context.Context, active, copies int) bool {
		for _, i := range []*instance{a, b} {
			if err := i.beat(ctx); err != nil {
				t.Log(err)
				return false
			}
		}
		all := slices.Concat(a.tasks, b.tasks)
		slices.Sort(all)
		return slices.Equal(all, []int32{0, 1, 2, 3}) && len(a.tasks) == active && len(a.copies) == copies && len(b.copies) == copies
	}
	c.Until(t, "each instance has half of the tasks", func(ctx context.Context) bool { return divided(ctx, 2, 2) })
	epoch, tasks := a.epoch, slices.Clone(a.tasks)

	at := kadm.NewClient(a.client).FindGroupCoordinators(t.Context(), "counters")["counters"]
	if at.Err != nil {
		t.Fatal(at.Err)
	}
	c.Kill(at.NodeID)
	c.Until(t, "another broker coordinates the group", func(ctx context.Context) bool { return divided(ctx, 2, 2) })
	if a.epoch != epoch || !slices.Equal(a.tasks, tasks) {
		t.Errorf("in epoch %d, %v became %v in epoch %d", epoch, tasks, a.tasks, a.epoch)
	}

	b.epoch = -1
	c.Until(t, "an instance leaves", func(ctx context.Context) bool {
		err := b.beat(ctx)
		return err == nil || errors.Is(err, kerr.UnknownMemberID) // a response may have been lost
	})
	c.Until(t, "the other one has all tasks", func(ctx context.Context) bool { return a.beat(ctx) == nil && len(a.tasks) == 4 })
}
