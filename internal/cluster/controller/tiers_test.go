package controller

import (
	"reflect"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/security/team"
)

// tieredCluster has the topic pay.events, with one partition that broker 1 leads in epoch 3.
type tieredCluster struct {
	*cluster
	id metadata.PartitionID
}

func newTieredCluster(t *testing.T) tieredCluster {
	c := tieredCluster{cluster: newCluster(t, 1), id: metadata.PartitionID{Topic: wire.UUID{7}}}
	for id := range int32(2) {
		c.register(id+1, 1, -1, true, "")
	}

	both := []int32{1, 2}
	c.apply([]metadata.Record{
		&wire.TopicRecord{Name: "pay.events", TopicId: c.id.Topic},
		&wire.PartitionRecord{TopicId: c.id.Topic, Replicas: both, Isr: both, Leader: 1, LeaderEpoch: 3},
		&wire.ConfigRecord{
			ResourceType: metadata.TopicResource, ResourceName: "pay.events", Name: tiering.KeyEnable, Value: new("true"),
		},
	})
	return c
}

// alter sends a request of the leader, after change has had its say. The entry's sequence counts from the current one.
func (c tieredCluster) alter(action TierAction, entry metadata.Tier, change func(*wire.AlterTierRequest)) code.Error {
	q := &wire.AlterTierRequest{BrokerId: 1, BrokerEpoch: c.img.Broker(1).Epoch, LeaderEpoch: 3, Action: action, Previous: -1}
	if old := c.img.Tier(c.id); old != nil {
		q.Previous = old.Sequence
	}
	entry.TopicId, entry.Sequence = c.id.Topic, q.Previous+entry.Sequence
	q.Entry = entry.Encode()
	if change != nil {
		change(q)
	}

	c.step()
	recs, _, err := alterTier(q)(c.img, c.env)
	c.apply(recs)
	return code.Of(err)
}

func TestOnlyTheCurrentLeaderCommitsOnTopOfTheCurrentManifest(t *testing.T) {
	c := newTieredCluster(t)
	c.alter(TierTrim, metadata.Tier{Start: 5}, nil)
	c.alter(TierCommit, metadata.Tier{Start: 5, End: 50, Sequence: 1, Manifest: "first"}, nil)
	before := c.img.Tier(c.id)

	next := metadata.Tier{Start: 5, End: 60, Sequence: 1, Manifest: "second"}
	for what, change := range map[string]func(*wire.AlterTierRequest){
		"an older leader epoch":   func(q *wire.AlterTierRequest) { q.LeaderEpoch-- },
		"an older registration":   func(q *wire.AlterTierRequest) { q.BrokerEpoch-- },
		"an older manifest":       func(q *wire.AlterTierRequest) { q.Previous-- },
		"a follower":              func(q *wire.AlterTierRequest) { q.BrokerId, q.BrokerEpoch = 2, c.img.Broker(2).Epoch },
		"an unknown action":       func(q *wire.AlterTierRequest) { q.Action = 9 },
		"removing a needed entry": func(q *wire.AlterTierRequest) { q.Action = TierRemove },
		"a malformed entry":       func(q *wire.AlterTierRequest) { q.Entry = q.Entry[:20] },
	} {
		if c.alter(TierCommit, next, change) == code.None || c.img.Tier(c.id) != before {
			t.Errorf("%s is accepted", what)
		}
	}
	if c.alter(TierCommit, metadata.Tier{Start: 5, End: 40, Sequence: 1}, nil) == code.None {
		t.Error("the end has moved back")
	}

	// A trim overtakes an upload.
	c.alter(TierTrim, metadata.Tier{Start: 70}, nil)
	if err := c.alter(TierCommit, next, nil); err != code.None {
		t.Fatal(err)
	}
	if got := c.img.Tier(c.id); got.Start != 70 || got.End != 70 || got.Manifest != "second" {
		t.Errorf("the entry is %+v", got)
	}
}

func TestAnAdoptionRaisesLeaderEpochsAndProducerIDs(t *testing.T) {
	c := newTieredCluster(t)
	c.alter(TierAdopt, metadata.Tier{End: 50, Sequence: 1, Inherited: []string{"c/t"}}, func(q *wire.AlterTierRequest) {
		q.AboveEpoch, q.NextProducerId = 40, 5001
	})

	if p := c.img.Topic("pay.events").Partitions[0]; p.Leader != 1 || p.LeaderEpoch != 41 || c.img.NextProducerID() != 5001 {
		t.Errorf("broker %d leads in epoch %d, and producer ids continue at %d", p.Leader, p.LeaderEpoch, c.img.NextProducerID())
	}

	var records []metadata.Record
	c.img.Snapshot(func(r metadata.Record) { records = append(records, metadata.CloneRecord(r)) })
	loaded, _, err := metadata.New("cluster").Apply(records, 1, 1)
	if err != nil || loaded.Tier(c.id) == nil || !reflect.DeepEqual(loaded.Tier(c.id), c.img.Tier(c.id)) {
		t.Errorf("a snapshot brings %+v back as %+v: %v", c.img.Tier(c.id), loaded.Tier(c.id), err)
	}
}

func TestAnEntryStaysUntilItsTopicIsForgotten(t *testing.T) {
	c := newTieredCluster(t)
	c.alter(TierTrim, metadata.Tier{}, nil)

	for _, next := range []metadata.Record{
		metadata.KeepDeleted(c.id.Topic, metadata.Deletion{}),
		metadata.ForgetDeleted(c.id.Topic),
	} {
		if c.alter(TierRemove, metadata.Tier{}, nil) == code.None {
			t.Fatalf("the entry has gone before %T", next)
		}
		c.apply([]metadata.Record{next})
	}
	if c.alter(TierRemove, metadata.Tier{}, nil) != code.None {
		t.Error("the entry cannot be removed")
	}
}

func TestATeamsStorageCountsUploadedBytesOnce(t *testing.T) {
	c := newTieredCluster(t)
	c.alter(TierCommit, metadata.Tier{End: 50, Bytes: 1000, Sequence: 1}, nil)
	c.apply([]metadata.Record{&wire.ClientQuotaRecord{Entity: team.Entity("pay"), KeyField: team.KeyVersion, Value: 1}})

	size := wire.ReportTeamsRequestSize{TopicId: c.id.Topic, Bytes: 30}
	report := wire.ReportTeamsRequestTeam{Name: "pay", Sizes: []wire.ReportTeamsRequestSize{size}}
	a := c.ask(&wire.ReportTeamsRequest{BrokerId: 1, Teams: []wire.ReportTeamsRequestTeam{report}}).(*wire.ReportTeamsResponse)
	if len(a.Teams) != 1 || a.Teams[0].Stored != 1060 {
		t.Errorf("two replicas of 30 bytes and 1000 in the store count as %+v", a.Teams)
	}
}

// giveStores registers brokers 1 and 2 again, with stores of these levels.
func (c tieredCluster) giveStores(levels ...int16) {
	for i, level := range levels {
		r := wire.NewRegisterBrokerRecord()
		r.BrokerId, r.BrokerEpoch = int32(i+1), c.img.Broker(int32(i+1)).Epoch
		r.Features = []wire.RegisterBrokerRecordBrokerFeature{{Name: tiering.StoreFeature, MaxSupportedVersion: level}}
		c.apply([]metadata.Record{r})
	}
}

func TestALaterClusterWithAStoreGivesOutLaterProducerIDs(t *testing.T) {
	lost, next := newTieredCluster(t), newTieredCluster(t)
	allocate := func(c tieredCluster) int64 {
		c.giveStores(tiering.StoreLevel)
		_, a, _ := allocateProducerIDs(&wire.AllocateProducerIdsRequest{
			BrokerId:    1,
			BrokerEpoch: c.img.Broker(1).Epoch,
		})(c.img, c.env)
		return a.(*wire.AllocateProducerIdsResponse).ProducerIdStart
	}

	survivor := allocate(lost) + ProducerIDBlock - 1
	next.env.Now = lost.env.Now.Add(time.Second)
	if first := allocate(next); first <= survivor {
		t.Errorf("its ids begin at %d, and a producer of the lost cluster has %d", first, survivor)
	}
}

func TestNeitherAMoveNorAnElectionDisturbsTheEndOfTiering(t *testing.T) {
	c := newTieredCluster(t)
	for id := range int32(2) {
		c.apply([]metadata.Record{&wire.UnfenceBrokerRecord{Id: id + 1, Epoch: c.img.Broker(id + 1).Epoch}})
	}
	in := func(tier metadata.Tier) *change {
		tier.TopicId = c.id.Topic
		c.apply([]metadata.Record{tier.Record()})

		next := newChange(c.img, c.env, c.id.Topic, 0, c.img.Topic("pay.events").Partitions[0], 1)
		next.Removing = []int32{2}
		c.env.Sessions.conditions.replace(c.img.Broker(1), []wire.ReplicaCondition{{Topic: c.id.Topic}})
		return next
	}

	stopping, copying := metadata.Tier{Phase: metadata.TierStopping}, metadata.Tier{Phase: metadata.TierCopying}
	if in(stopping).finishReassignment() || !in(copying).finishReassignment() {
		t.Error("a move has to wait exactly until the start is chosen")
	}

	yielded := metadata.Tier{Phase: metadata.TierCopying, Successors: []int32{2}}
	if in(yielded).preferredCanLead() || !in(copying).preferredCanLead() {
		t.Error("the preferred replica has to wait exactly if it has yielded")
	}
}

func TestADeletedTopicsUploadsCountUntilItIsPurged(t *testing.T) {
	c := newTieredCluster(t)
	c.alter(TierCommit, metadata.Tier{End: 50, Bytes: 1000, Sequence: 1}, nil)
	c.apply([]metadata.Record{
		&wire.ClientQuotaRecord{Entity: team.Entity("pay"), KeyField: team.KeyVersion, Value: 1},
		&wire.ClientQuotaRecord{Entity: team.Entity("small"), KeyField: team.KeyVersion, Value: 1},
		&wire.ClientQuotaRecord{Entity: team.Entity("small"), KeyField: team.KeyStorage, Value: 999},
	})
	c.apply([]metadata.Record{metadata.KeepDeleted(c.id.Topic, metadata.Deletion{At: 1, Until: 1 << 60})})

	stored := func() int64 {
		q := &wire.ReportTeamsRequest{BrokerId: 1, Teams: []wire.ReportTeamsRequestTeam{{Name: "pay"}}}
		return c.ask(q).(*wire.ReportTeamsResponse).Teams[0].Stored
	}
	if got := stored(); got != 1000 {
		t.Errorf("the deleted topic counts as %d bytes", got)
	}

	old := c.img.DeletedTopic(c.id.Topic)
	err := newTeamGrowth(c.img, c.env).restore("small.events", wire.UUID{8}, old, func(int) error { return nil })
	if code.Of(err) != code.PolicyViolation {
		t.Errorf("restoring it for a team without room: %v", err)
	}

	c.apply([]metadata.Record{metadata.ForgetDeleted(c.id.Topic)})
	if got := stored(); got != 0 {
		t.Errorf("the purged topic counts as %d bytes", got)
	}
}
