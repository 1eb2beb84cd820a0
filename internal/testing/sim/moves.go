package sim

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// move gives a partition other replicas, or the same ones in another order.
func move(r *run) (string, func()) {
	return r.reassign(r.load.topic, r.rand.Int32N(r.load.partitions), r.someBrokers(3)), nothing
}

// changeReplicas gives a partition another replication factor, on any nodes.
func changeReplicas(r *run) (string, func()) {
	topic, partition, to := r.planMove()
	return r.reassign(topic, partition, to), nothing
}

// cancelMove starts a move while one of its nodes is down, so that it may not finish, and cancels it when the faults end.
func cancelMove(r *run) (string, func()) {
	topic, partition, to := r.planMove()
	m := r.c.Machines[to[r.rand.IntN(len(to))]-1]
	m.Kill()
	what := r.reassign(topic, partition, to)
	return fmt.Sprintf("kill %s and %s", m.Name, what), func() {
		r.say("%s", r.reassign(topic, partition, nil))
		m.revive()
	}
}

// planMove chooses a partition and its new replicas. Only the thin topic may have just one, because the others must survive
// the loss of a disk.
func (r *run) planMove() (topic string, partition int32, to []int32) {
	if r.lookups != nil && r.rand.IntN(3) == 0 {
		return lookedTopic, r.rand.Int32N(lookedPartitions), r.someBrokers(2 + r.rand.IntN(2))
	}

	switch r.rand.IntN(4) {
	case 0:
		return r.load.topic, r.rand.Int32N(r.load.partitions), r.someBrokers(2 + r.rand.IntN(2))
	case 1:
		return accountsTopic, 0, r.someBrokers(2 + r.rand.IntN(2))
	default:
		return thinTopic, r.rand.Int32N(thinPartitions), r.someBrokers(1 + r.rand.IntN(3))
	}
}

// someBrokers returns the ids of n machines that have a node.
func (r *run) someBrokers(n int) (ids []int32) {
	running := r.c.Running()
	for _, i := range r.rand.Perm(len(running))[:n] {
		ids = append(ids, running[i].ID)
	}
	return ids
}

// reassign starts a move, or cancels one if to is nil, and says how that went.
func (r *run) reassign(topic string, partition int32, to []int32) string {
	if topic == thinTopic {
		r.thin.moved(partition)
	}
	err := r.startMove(topic, partition, to)
	if to == nil {
		return fmt.Sprintf("cancel the move of %s: %v", keyOf(topic, partition), err)
	}
	return fmt.Sprintf("move %s to %v: %v", keyOf(topic, partition), to, err)
}

func (r *run) startMove(topic string, partition int32, to []int32) error {
	return r.administer(func(ctx context.Context, adm *kadm.Client) error {
		var q kadm.AlterPartitionAssignmentsReq
		q.Assign(topic, partition, to)
		all, err := adm.AlterPartitionAssignments(ctx, q)
		if err != nil {
			return err
		}
		return all.Error()
	})
}

// moveBetweenDisks moves a node's replicas of several topics to one of its log directories. The copy is throttled, so that it
// lasts longer than tombstones do, and other faults meet it.
func moveBetweenDisks(r *run) (string, func()) {
	if len(r.c.LogDirs) == 1 {
		return changeReplicas(r)
	}
	m, dir := r.pick(), r.c.LogDirs[r.rand.IntN(len(r.c.LogDirs))]
	var set kadm.TopicsSet
	set.Add(accountsTopic, 0)
	set.Add(thinTopic, r.rand.Int32N(thinPartitions))
	set.Add(r.load.topic, r.rand.Int32N(r.load.partitions))
	accepted := 0
	err := r.administer(func(ctx context.Context, adm *kadm.Client) error {
		var q kadm.AlterReplicaLogDirsReq
		q.Add(dir, set)
		all, err := adm.AlterBrokerReplicaLogDirs(ctx, m.ID, q)
		all.Each(func(a kadm.AlterReplicaLogDirsResponse) {
			if a.Err == nil {
				accepted++
			}
		})
		return err
	})
	time.Sleep(r.upTo(5 * time.Second))
	return fmt.Sprintf("%s moves %d replicas to %s: %v", m.Name, accepted, dir, err), nothing
}
