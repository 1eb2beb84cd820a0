package controller

import (
	"slices"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// restore asks for a deleted topic under some name.
func (c *cluster) restore(name, from string) wire.CreateTopicsResponseCreatableTopicResult {
	c.t.Helper()
	q := &wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: name, Tags: wire.OneTag(tagged.RestoreFrom, []byte(from))}}}
	return c.ask(q).(*wire.CreateTopicsResponse).Topics[0]
}

// checkDeleted checks that the leader of a restored partition had everything when the topic was deleted. If any such replica has not
// restarted since, the leader has not either. A partition without a leader must have candidates, and the model goes on to check
// their election.
func (c *cluster) checkDeleted(m *model, before *metadata.Image) {
	c.t.Helper()
	for d := range c.img.DeletedTopics() {
		if m.restarted[d.ID] == nil {
			m.restarted[d.ID] = map[int32]bool{}
		}
		for _, b := range c.img.Brokers() {
			if was := before.Broker(b.ID); was != nil && was.Epoch != b.Epoch {
				m.restarted[d.ID][b.ID] = true
			}
		}
	}
	for t := range c.img.Topics() {
		old := before.DeletedTopic(t.Origin.ID)
		if old == nil {
			continue
		}
		for n, p := range t.Partitions {
			restarted := m.restarted[old.ID]
			stayed := slices.DeleteFunc(slices.Clone(old.Partitions[n].ISR), func(id int32) bool { return restarted[id] || !active(c.img, id) })
			lacks := func(id int32) bool { return !slices.Contains(m.holders[old.ID][n], id) }
			// If power failures have shortened all logs, a sole replica leads with what it has, as after any crash.
			lastResort := len(p.Replicas) == 1 && len(m.holders[old.ID][n]) == 0 &&
				slices.Contains(old.Partitions[n].LastKnownELR, p.Leader)
			switch {
			case p.Leader < 0 && (len(p.Replicas) == 1 || len(stayed) > 0 || len(p.ELR)+len(p.LastKnownELR) == 0):
				c.t.Fatalf("%s-%d was %s, and is restored without a leader: %s", t.Name, n, show(old.Partitions[n]), show(p))
			case slices.ContainsFunc(p.ELR, func(id int32) bool { return lacks(id) || restarted[id] }):
				c.t.Fatalf("%s-%d is restored with the ELR %v; %v had everything, and %v have restarted",
					t.Name, n, p.ELR, m.holders[old.ID][n], restarted)
			case p.Leader >= 0 && lacks(p.Leader) && !lastResort:
				c.t.Fatalf("%s-%d is restored, and %d leads, which lacks committed records; %v have them", t.Name, n, p.Leader, m.holders[old.ID][n])
			case len(stayed) > 0 && restarted[p.Leader]:
				c.t.Fatalf("%s-%d is restored, and %d leads, which has restarted, while %v have not", t.Name, n, p.Leader, stayed)
			case len(p.Replicas) > len(old.Partitions[n].Replicas)-len(old.Partitions[n].Adding):
				c.t.Fatalf("%s-%d was on %v, with %v still being added, and is restored on %v", t.Name, n, old.Partitions[n].Replicas, old.Partitions[n].Adding, p.Replicas)
			case p.LeaderEpoch <= old.Partitions[n].LeaderEpoch:
				c.t.Fatalf("%s-%d is restored in epoch %d and was deleted in %d", t.Name, n, p.LeaderEpoch, old.Partitions[n].LeaderEpoch)
			}

			holders := slices.Clone(p.ISR)
			if p.Leader < 0 {
				holders = slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
					return lacks(id) || c.logs[replicaID{partitionID{old.ID, int32(n)}, id}].shortened
				})
			}
			m.holders[t.ID] = append(m.holders[t.ID], holders)
		}
	}
}

// checkRefusal checks that a topic is refused for want of replicas only if some partition has no complete one that is alive.
func (c *cluster) checkRefusal(d *metadata.DeletedTopic, r wire.CreateTopicsResponseCreatableTopicResult) {
	c.t.Helper()
	offline := func(p metadata.Partition) bool {
		return !slices.ContainsFunc(completeReplicas(p), func(id int32) bool { return active(c.img, id) })
	}
	if code.Error(r.ErrorCode) == code.ReplicaNotAvailable && !slices.ContainsFunc(d.Partitions, offline) {
		c.t.Fatalf("each partition has a complete replica, and the topic is not restored: %s", *r.ErrorMessage)
	}
}

func TestADeletedTopicComesBackWithItsConfiguration(t *testing.T) {
	c := newCluster(t, 1)
	for id := range int32(3) {
		c.register(id, 1, -1, true, "")
	}
	hour := "3600000"
	c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: "a", NumPartitions: 2, ReplicationFactor: 3, Configs: []wire.CreateTopicsRequestCreatableTopicConfig{{Name: "retention.ms", Value: &hour}}}}})
	before := c.img.Topic("a")
	remove := func(name, how string) (until bool) {
		t.Helper()
		q := &wire.DeleteTopicsRequest{Topics: []wire.DeleteTopicsRequestDeleteTopicState{{Name: &name}}, Tags: wire.OneTag(tagged.Restorable, []byte(how))}
		r := c.ask(q).(*wire.DeleteTopicsResponse).Responses[0]
		if r.ErrorCode != 0 {
			t.Fatal(code.Error(r.ErrorCode))
		}
		data, _ := r.Tags.Field(tagged.Restorable)
		return slices.Max(data) > 0
	}
	if !remove("a", "") || c.img.Topic("a") != nil {
		t.Fatal("the topic is not kept")
	}
	if r := c.restore("b", "c"); code.Error(r.ErrorCode) != code.UnknownTopicOrPartition {
		t.Errorf("a topic that never existed is restored: %+v", r)
	}
	if r := c.restore("b", "a"); r.ErrorCode != 0 || r.NumPartitions != 2 || r.ReplicationFactor != 3 {
		t.Fatalf("%+v", r)
	}
	after := c.img.Topic("b")
	if after.Origin.ID != before.ID || after.ID == before.ID || c.img.Config(metadata.TopicResource, "b")["retention.ms"] != hour || !slices.Equal(after.Partitions[1].Replicas, before.Partitions[1].Replicas) {
		t.Errorf("restored as %+v, and it was %+v", after, before)
	}
	if r := c.restore("a", "a"); r.ErrorCode == 0 {
		t.Error("it was restored twice")
	}
	if remove("b", "now") || c.restore("b", "b").ErrorCode == 0 {
		t.Error("a topic that was deleted for good can be restored")
	}
}

func TestDeletedTopicsGoWhenTheirTimeIsOver(t *testing.T) {
	c := newCluster(t, 1)
	c.register(0, 1, -1, true, "")
	for _, name := range []string{"a", "b", "__consumer_offsets"} {
		c.ask(&wire.CreateTopicsRequest{Topics: []wire.CreateTopicsRequestCreatableTopic{{Name: name, NumPartitions: 1, ReplicationFactor: 1}}})
		c.askAs(Asker{Version: 5}, &wire.DeleteTopicsRequest{TopicNames: []string{name}})
		c.env.Now = c.env.Now.Add(time.Hour)
	}
	upkeep := func() (left int, more bool) {
		recs, next := Upkeep(c.img, c.env)
		c.apply(recs)
		for range c.img.DeletedTopics() {
			left++
		}
		return left, !next.IsZero()
	}
	if left, more := upkeep(); left != 2 || !more {
		t.Errorf("%d are kept, more %v; want those that are not internal", left, more)
	}
	c.env.Now = c.env.Now.Add(21*time.Hour + time.Minute)
	if left, _ := upkeep(); left != 1 || c.img.FindDeleted("b") == nil {
		t.Errorf("%d are kept after a day, want the second", left)
	}
	c.env.Defaults.DeleteTopicEnable = false // brokers need room nevertheless
	forget := Forget([]wire.UUID{c.img.FindDeleted("b").ID})
	if r := c.askAs(Asker{Principal: "User:ann", Version: 6}, forget).(*wire.DeleteTopicsResponse).Responses[0]; code.Error(r.ErrorCode) != code.TopicDeletionDisabled {
		t.Errorf("a client may delete for good: %+v", r)
	}
	c.ask(forget)
	if left, more := upkeep(); left != 0 || more {
		t.Errorf("%d are kept, more %v", left, more)
	}
}
