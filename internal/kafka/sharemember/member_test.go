package sharemember_test

import (
	"context"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func TestAMemberFollowsItsCoordinatorAndItsLeaders(t *testing.T) {
	c := testcluster.Start(t, 3, "group.share.min.heartbeat.interval.ms=250", "group.share.heartbeat.interval.ms=250",
		"offsets.topic.num.partitions=1", "share.coordinator.state.topic.num.partitions=1")
	c.CreateTopic(t, "jobs", 3, 3, "klamm.queue.enable=true")
	cl := c.Client(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	admin := kadm.NewClient(cl)

	options := sharemember.Options{Group: "jobs", Topics: []string{"jobs"}}
	m, err := sharemember.Join(t.Context(), c.Client(t, sharemember.ClientOption()), options)
	if err != nil {
		t.Fatal(err)
	}
	defer m.Close()

	work := func(partition int32) {
		var job *kgo.Record
		c.Until(t, "a job is sent", func(ctx context.Context) bool {
			cl.ForceMetadataRefresh()
			job = &kgo.Record{Topic: "jobs", Partition: partition}
			return cl.ProduceSync(ctx, job).FirstErr() == nil
		})

		c.Until(t, "the job arrives", func(ctx context.Context) bool {
			fetched, _ := m.Fetch(ctx, 1)
			if len(fetched) == 0 {
				return false
			}

			m.Acknowledge(map[*kgo.Record]sharemember.Verdict{fetched[0]: sharemember.Accept})
			return fetched[0].Partition == partition && fetched[0].Offset == job.Offset
		})
	}
	work(0)

	// Only the new coordinator can tell the member of a new partition.
	coordinator := c.Leader(t, "__consumer_offsets", 0)
	c.Stop(coordinator)
	c.Start(coordinator)
	c.Until(t, "a partition is added", func(ctx context.Context) bool {
		_, _ = admin.UpdatePartitions(ctx, 4, "jobs")
		listed, _ := admin.ListTopics(ctx, "jobs")
		return len(listed["jobs"].Partitions) == 4
	})

	for partition := range int32(4) {
		work(partition)
	}
}
