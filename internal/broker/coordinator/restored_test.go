package coordinator

import (
	"testing"
	"testing/synctest"

	"github.com/klamm/klamm/internal/broker/group"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const restoredEpoch = 1000

var restored = &points.Restored{LeaderEpoch: restoredEpoch}

// beginRestore replaces the coordinator's topic with one whose partitions have the given logs.
func (c *cluster) beginRestore(logs ...*fake) {
	id := wire.UUID{8}
	records := []metadata.Record{
		&wire.RemoveTopicRecord{TopicId: topicID},
		&wire.TopicRecord{Name: c.topic, TopicId: id},
		metadata.BackupRecord(&points.State{Restored: restored, Job: &points.Job{Whole: true}}),
	}
	for i, log := range logs {
		log.lead(restoredEpoch, false)
		records = append(records, &wire.PartitionRecord{
			TopicId:     id,
			PartitionId: int32(i),
			Replicas:    []int32{self},
			Isr:         []int32{self},
			Leader:      self,
			LeaderEpoch: restoredEpoch,
		})
	}

	c.parts = logs
	c.change(records...)
	synctest.Wait()
}

func (c *cluster) endRestore() {
	for _, log := range c.parts {
		log.lead(restoredEpoch, true)
	}

	c.change(metadata.BackupRecord(&points.State{Restored: restored}))
	synctest.Wait()
}

// reload makes a shard load its log again.
func (c *cluster) reload(id string) {
	c.parts[c.g.PartitionFor(id)].fails = code.NotEnoughReplicas
	if _, err := c.g.Call(c.t.Context(), id, commit("other", "t", 0, 1)); err == nil {
		c.t.Fatal("the write has not failed")
	}

	synctest.Wait()
}

// enter makes a classic group stable with one member, and returns that member's heartbeat.
func (c *cluster) enter(id string) group.Decision {
	a := c.call(id, join(id, "")).(*wire.JoinGroupResponse)
	c.call(id, group.Sync(&wire.SyncGroupRequest{GroupId: id, GenerationId: a.GenerationId, MemberId: a.MemberId}))

	return group.Heartbeat(&wire.HeartbeatRequest{GroupId: id, GenerationId: a.GenerationId, MemberId: a.MemberId})
}

func TestShardsLoadOnlyAfterARestore(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		c.call("g", commit("g", "t", 0, 5))
		c.beginRestore(&fake{}, c.parts[0]) // the hash of g is odd

		if _, err := c.g.Call(t.Context(), "f", fetch("f", "t", 0)); code.Of(err) != code.CoordinatorLoadInProgress {
			t.Errorf("a shard whose log is still empty: %v", err)
		}
		if _, err := c.g.Each(t.Context(), group.Summarize()); code.Of(err) != code.CoordinatorLoadInProgress {
			t.Errorf("a list of all groups: %v", err)
		}

		c.endRestore()
		if got := c.committed("g", "t", 0); got != 5 {
			t.Errorf("the offset is %d", got)
		}
	})
}

func TestARestoreRemovesMembersOnce(t *testing.T) {
	bubble(t, 1, func(t *testing.T, c *cluster) {
		survivor := c.enter("g")
		c.beginRestore(c.parts[0])
		c.endRestore()

		if a := c.call("g", survivor).(*wire.HeartbeatResponse); code.Error(a.ErrorCode) != code.UnknownMemberId {
			t.Errorf("the survivor gets %v", code.Error(a.ErrorCode))
		}

		successor := c.enter("g")
		c.reload("g")
		if a := c.call("g", successor).(*wire.HeartbeatResponse); a.ErrorCode != 0 {
			t.Errorf("after another load, a new member gets %v", code.Error(a.ErrorCode))
		}
	})
}
