package survivors

import (
	"errors"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// forever is a timeout that no test waits for.
const forever = 10 * time.Minute

func (s *site) transactional() *kgo.Client {
	return s.client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(forever), kgo.DefaultProduceTopic("t"))
}

// begin begins a transaction with one record.
func (s *site) begin(cl *kgo.Client, value string) {
	s.t.Helper()
	s.must(cl.BeginTransaction())
	s.must(cl.ProduceSync(s.ctx, kgo.StringRecord(value)).FirstErr())
}

func TestASurvivingTransactionalProducerIsFenced(t *testing.T) {
	s := newSite(t)
	s.createTopics("t")
	survivor := s.transactional()
	s.begin(survivor, "committed")
	s.must(survivor.EndTransaction(s.ctx, kgo.TryCommit))
	s.begin(survivor, "open")
	s.takePoint()
	s.must(survivor.EndTransaction(s.ctx, kgo.TryCommit))
	s.begin(survivor, "lost")
	oldID, _, err := survivor.ProducerID(s.ctx)
	s.must(err)

	// The new cluster has a coordinator's topic of another size, and a block of ids.
	s.lose()
	s.connect()
	_, _, err = s.transactional().ProducerID(s.ctx)
	s.must(err)
	s.restore(nil)

	s.produce("t", "plain")
	if got := s.read("t", "plain"); got != "committed plain" {
		t.Errorf("the topic has %s", got)
	}
	if err := survivor.EndTransaction(s.ctx, kgo.TryCommit); !errors.Is(err, kerr.ProducerFenced) {
		t.Errorf("the survivor's commit: %v", err)
	}

	successor := s.transactional()
	s.begin(successor, "new")
	s.must(successor.EndTransaction(s.ctx, kgo.TryCommit))
	if id, _, _ := successor.ProducerID(s.ctx); id <= oldID {
		t.Errorf("producer id %d follows %d", id, oldID)
	}
	if got := s.read("t", "new"); got != "committed plain new" {
		t.Errorf("the topic has %s", got)
	}
}

func TestASurvivingMemberCannotCommit(t *testing.T) {
	s := newSite(t)
	s.createTopics("t")
	member := func() *kgo.Client {
		return s.client(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit(), kgo.SessionTimeout(forever))
	}

	survivor := member()
	s.produce("t", "a")
	s.pollUntil(survivor, "a")
	s.must(survivor.CommitUncommittedOffsets(s.ctx))
	s.takePoint()

	late := kmsg.NewPtrOffsetCommitRequest()
	late.Group = "g"
	late.MemberID, late.Generation = survivor.GroupMetadata()
	late.Topics = []kmsg.OffsetCommitRequestTopic{{
		Topic:      "t",
		TopicID:    s.cluster.Nodes[1].Run().Metadata().Topic("t").ID,
		Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 2, LeaderEpoch: -1}},
	}}
	survivor.Close()

	s.lose()
	s.restore(nil)
	resp, err := late.RequestWith(s.ctx, s.admin)
	s.must(err)
	if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); !errors.Is(err, kerr.UnknownMemberID) {
		t.Errorf("the survivor's commit: %v", err)
	}

	s.produce("t", "b", "c")
	if got := s.pollUntil(member(), "c"); got != "b c" {
		t.Errorf("the next member reads %s", got)
	}
}

func TestAcquiredRecordsAreAvailableAgain(t *testing.T) {
	s := newSite(t)
	s.createTopics("t")
	s.setGroupConfig("g", "share.auto.offset.reset", "earliest")
	worker := func() *kgo.Client { return s.client(kgo.ShareGroup("g"), kgo.ConsumeTopics("t")) }

	first := worker()
	s.produce("t", "done")
	s.pollUntil(first, "done")
	first.MarkAcks(kgo.AckAccept)
	s.must(first.FlushAcks(s.ctx))
	s.produce("t", "acquired")
	s.pollUntil(first, "acquired")
	s.takePoint()
	first.Close()

	s.lose()
	s.restore(nil)
	if got := s.pollUntil(worker(), "acquired"); got != "acquired" {
		t.Errorf("the next worker gets %s", got)
	}
}

func (s *site) setGroupConfig(group, key, value string) {
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		ResourceName: group,
		Configs:      []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}

	resp, err := q.RequestWith(s.ctx, s.admin)
	s.must(err)
	s.must(kerr.ErrorForCode(resp.Resources[0].ErrorCode))
}
