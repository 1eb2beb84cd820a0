package integration_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

func connectTo(t *testing.T, c *testcluster.Cluster) *client.Client {
	cl := c.Client(t, records.FixedPartitioner())
	return &client.Client{Client: cl, Admin: kadm.NewClient(cl), Timeout: 30 * time.Second, Now: time.Now}
}

func fill(t *testing.T, cl *client.Client, partitions, each int32) {
	var all []*kgo.Record
	for i := range partitions * each {
		all = append(all, &kgo.Record{Topic: "t", Partition: i % partitions, Timestamp: time.Now().Add(-time.Hour)})
	}
	if err := cl.ProduceSync(t.Context(), all...).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

func TestListsAndSearchesNameAnOfflinePartitionAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "offsets.topic.num.partitions=1")
		c.CreateTopic(t, "t", 3, 1)
		cl, ctx := connectTo(t, c), t.Context()
		fill(t, cl, 3, 2)

		var start kadm.Offsets
		for partition := range int32(3) {
			start.AddOffset("t", partition, 0, -1)
		}
		if err := cl.Admin.CommitAllOffsets(ctx, "g", start); err != nil {
			t.Fatal(err)
		}

		dead := c.Leader(t, "t", 1)
		c.Stop(dead)
		var detail kadm.TopicDetail
		c.Until(t, "the partition is offline", func(ctx context.Context) bool {
			detail, _ = topics.FindOne(ctx, cl, "t")
			_, fails := groups.Describe(ctx, cl, []string{"g"}, groups.WithOffsets)
			return detail.Partitions[1].Leader < 0 && len(fails) == 0
		})
		began := time.Now() // virtual, so it passes only while something waits

		rows := topics.Summarize([]kadm.TopicDetail{detail})
		topics.AddDetails(ctx, cl, []kadm.TopicDetail{detail}, rows, false)
		if r := rows[0]; r.Problem != "partition 1 has no leader" || *r.Records != 4 || !slices.Equal(r.Unread, []int32{1}) {
			t.Errorf("the list has %+v", r)
		}

		read := 0
		err := records.Scan(ctx, cl, records.Query{Topics: []string{"t"}, Range: records.Whole()}, func(*kgo.Record) error {
			read++
			return nil
		})
		if err == nil || read != 4 || failure.From(err).Why != "partition t/1 has no leader" {
			t.Errorf("a search reads %d records, and ends with %v", read, err)
		}

		described, _ := groups.Describe(ctx, cl, []string{"g"}, groups.WithTimes)
		lag := groups.LagOf(described[0])
		if note := lag.Topics[0].Note(); lag.Lag != 4 || note != "the lag leaves out partition 1, which has no leader" {
			t.Errorf("the lag is %d, with the note %q", lag.Lag, note)
		}
		if took := time.Since(began); took > time.Second {
			t.Errorf("that took %s", took)
		}

		// A tail takes the partition up when it is back.
		tail := records.Query{Topics: []string{"t"}}
		tail.Limit = 6
		tail.Note = func(string, ...any) { c.Start(dead) }
		tail.Grow = func(context.Context) ([]records.Span, error) { return nil, nil }
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		if err := records.Scan(limited, cl, tail, func(*kgo.Record) error { return nil }); err != nil {
			t.Error(err)
		}
	})
}

func TestAListOfGroupsSaysThatCoordinatorsAreMissing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 3, "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1")
		cl := connectTo(t, c)
		c.Until(t, "a group has a coordinator", func(ctx context.Context) bool {
			return cl.Admin.FindGroupCoordinators(ctx, "g").Error() == nil
		})

		c.Stop(c.Leader(t, "__consumer_offsets", 0))
		c.Until(t, "the list is incomplete", func(ctx context.Context) bool {
			_, some, _ := groups.List(ctx, cl)
			return some != nil && strings.HasSuffix(some.Error(), "1 of 3 partitions has no leader")
		})
	})
}

func TestAGroupIsStuckOnlyOnceItsNextCommitIsOverdue(t *testing.T) {
	const step = 50 * time.Second // much longer than anybody watches

	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1, "offsets.topic.num.partitions=7")
		c.CreateTopic(t, "t", 1, 1)
		cl, ctx := connectTo(t, c), t.Context()
		fill(t, cl, 1, 10)

		const name = "billing" // its hash is negative
		member := c.Client(t, kgo.ConsumerGroup(name), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		for range 2 {
			if err := member.CommitRecords(ctx, member.PollRecords(ctx, 1).Records()...); err != nil {
				t.Fatal(err)
			}
			time.Sleep(step)
		}

		for _, want := range []string{explain.Waiting, explain.Stuck} {
			verdicts, err := explain.Verdicts(ctx, cl, []groups.Summary{{Group: name}})
			warnings := explain.CheckGroups(ctx, cl)
			if err != nil || verdicts[name].State != want || (len(warnings) > 0) != (want == explain.Stuck) {
				t.Errorf("it is not %s: %+v, %+v, %v", want, verdicts, warnings, err)
			}
			time.Sleep(2*step + time.Second)
		}
	})
}

func TestAWatchAnswersAtOnceAndDecidesByItsNextCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.Start(t, 1, "offsets.topic.num.partitions=1")
		c.CreateTopic(t, "t", 1, 1)
		cl, ctx := connectTo(t, c), t.Context()
		fill(t, cl, 1, 10)

		member := c.Client(t, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
		advance := func() {
			if err := member.CommitRecords(ctx, member.PollRecords(ctx, 1).Records()...); err != nil {
				t.Fatal(err)
			}
		}

		var watch explain.Watch
		check := func(want ...string) {
			t.Helper()
			began := time.Now()
			got := client.Map(watch.CheckGroups(ctx, cl), func(r health.Result) string { return r.Detail })
			if took := time.Since(began); !slices.Equal(got, want) || took > time.Second {
				t.Errorf("after %s, the check says %q, not %q", took, got, want)
			}
			time.Sleep(10 * time.Second)
		}

		advance()
		check()
		time.Sleep(time.Minute) // its next commit is overdue then
		check("group g may be stuck")
		check("group g is stuck")
		advance()
		check()
	})
}
