package testcluster_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestATopicThatANodeHasNoMemoryForIsNotAutoCreated(t *testing.T) {
	t.Parallel()
	c := testcluster.New(t, 1, "auto.create.topics.enable=true", "num.partitions=3000")
	c.Nodes[1].Memory = 24 << 20
	c.Start()

	q := kmsg.NewPtrMetadataRequest()
	q.Topics, q.AllowAutoTopicCreation = []kmsg.MetadataRequestTopic{{Topic: new("typo")}}, true
	a, err := q.RequestWith(t.Context(), c.Client(t).SeedBrokers()[0])
	if err != nil {
		t.Fatal(err)
	}
	if e := code.Error(a.Topics[0].ErrorCode); e != code.PolicyViolation {
		t.Errorf("the topic has %d partitions, and the error %v", len(a.Topics[0].Partitions), e)
	}
}
