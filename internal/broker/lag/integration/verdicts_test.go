package integration_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/protocol/stuck"
)

// forBothProtocols runs a test with each protocol of consumer groups. join adds a member to the group g, which reads t.
func forBothProtocols(t *testing.T, test func(f fixture, join func(...kgo.Opt) *client.Client)) {
	for protocol, common := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(protocol, func(t *testing.T) {
			onThreeNodes(t, 3, func(f fixture) {
				test(f, func(options ...kgo.Opt) *client.Client {
					options = append(options, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
					member := f.connect(append(options, common...)...)
					time.Sleep(10 * time.Second) // the first rebalance is delayed
					return member
				})
			})
		})
	}
}

// expectExplanation takes the state and some words of the first cause for the group g.
func (f fixture) expectExplanation(state, words string) {
	f.Helper()

	causes, err := explain.Group(f.Context(), f.cl, "g")
	f.must(err)
	if causes[0].State != state || !strings.Contains(causes[0].Why, words) {
		f.Errorf("the explanation is %+v, want %s with %q", causes, state, words)
	}
}

// expectFine looks twice, because a member is watched for a while before it is blamed.
func (f fixture) expectFine() {
	f.Helper()

	f.expectHealth(f.cl)
	time.Sleep(2 * stuck.CommitWait)
	f.expectSeries("klamm_consumergroup_stuck", nil)
}

func (f fixture) expectStuck(name string) {
	f.Helper()

	f.expectHealth(f.cl, "warning: "+name+" is stuck")
	f.expectSeries("klamm_consumergroup_stuck", map[string]float64{"g t": 1})
}

func TestAConsumerThatCommitsWithoutJoiningIsStuckOnlyOnceItIsOverdue(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.produce(f.cl, "t", 0, 10)
		for offset := range int64(3) {
			f.commit("g", offset)
			time.Sleep(5 * time.Second)
		}
		f.expectFine()
		f.expectExplanation(explain.Waiting, "a consumer commits its offsets")

		time.Sleep(stuck.OldRecord)
		f.expectStuck("group g (no members)")
		f.expectExplanation(explain.Stuck, "nobody reads")

		// After a quiet hour, a new record has not waited for long.
		f.commit("g", 10)
		time.Sleep(time.Hour)
		f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		f.expectFine()
	})
}

func TestAGroupWhoseLastMemberHasLeftIsStuckAtOnce(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.produce(f.cl, "t", 0, 10)
		member := join()
		for range 2 {
			f.must(member.CommitRecords(f.Context(), member.PollRecords(f.Context(), 1).Records()...))
		}

		member.Close()
		f.expectStuck("group g (no members)")
		f.expectExplanation(explain.Stuck, "nobody reads")
	})
}

func TestAMemberHasTimeForItsFirstCommit(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.produce(f.cl, "t", 0, 10)
		f.commit("g", 1)
		time.Sleep(time.Hour)

		join()
		for range 3 {
			f.expectFine()
			f.expectExplanation(explain.Waiting, "has not advanced yet")
			time.Sleep(time.Minute)
		}

		time.Sleep(2 * time.Minute)
		f.expectStuck("group g")
		f.expectExplanation(explain.Stuck, "does not advance")
	})
}

func TestATimestampInTheFutureDoesNotExcuseAMember(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: "t", Timestamp: time.Now().Add(50 * time.Minute)}).FirstErr())
		f.commit("g", 0)
		join()
		f.expectFine()

		time.Sleep(stuck.FirstCommitWait)
		f.expectStuck("group g")
		f.expectExplanation(explain.Stuck, "ahead")
	})
}

func TestRebalancesDoNotExcuseAMemberForever(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.produce(f.cl, "t", 0, 10)
		f.commit("g", 1)
		time.Sleep(time.Hour)

		for range 3 {
			join()
			f.expectFine()
			time.Sleep(2 * time.Minute)
		}
		f.expectStuck("group g")
	})
}

func TestAGroupThatHasNeverCommittedIsNamedButNotBlamed(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.produce(f.cl, "t", 0, 10)
		member := join()
		f.expectFine()

		time.Sleep(stuck.FirstCommitWait)
		f.expectHealth(f.cl, "unknown: group g has never committed, so it may hang or may not commit by design")
		f.expectSeries("klamm_consumergroup_uncommitted_records", map[string]float64{"g t": 10})
		for _, metric := range []string{"stuck", "lag_seconds"} {
			f.expectSeries("klamm_consumergroup_"+metric, nil)
		}
		for _, metric := range []string{"lag", "lag_sum", "current_offset", "current_offset_sum"} {
			f.expectSeries("kafka_consumergroup_"+metric, nil)
		}

		f.must(member.CommitRecords(f.Context(), member.PollFetches(f.Context()).Records()...))
		f.expectFine()
		f.expectSeries("klamm_consumergroup_uncommitted_records", nil)
	})
}

func TestAMemberWithoutAnOffsetMustReadWhatArrivesLater(t *testing.T) {
	forBothProtocols(t, func(f fixture, join func(...kgo.Opt) *client.Client) {
		f.commit("g", 0)
		f.produce(f.cl, "t", 1, 10)

		// It has started at the end of partition 1, so it has nothing to commit there.
		member := join(kgo.ConsumeStartOffset(kgo.NewOffset().AtEnd()))
		for range 3 {
			f.expectFine()
			time.Sleep(stuck.FirstCommitWait)
		}

		f.produce(f.cl, "t", 1, 1)
		f.expectFine()
		time.Sleep(stuck.FirstCommitWait)
		f.expectStuck("group g")

		f.must(member.CommitRecords(f.Context(), member.PollFetches(f.Context()).Records()...))
		f.expectFine()
	})
}

func TestAnOffsetAfterTheEndIsExplained(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.produce(f.cl, "t", 0, 10)
		f.commit("g", 50)

		f.expectExplanation(explain.Waiting, "after the end of t/0 (offset 50, end 10)")
	})
}

func TestTheGroupOfAPausedJobIsNotStuck(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.produce(f.cl, "t", 0, 10)
		f.commit("g", 1)

		config, err := client.NewConfig(map[string]string{"bootstrap.servers": "node1:9092"}, nil)
		f.must(err)
		config.UseDialer(f.cluster.Dial)
		writer := reports.NewWriter(config, "connect", "worker")
		defer writer.Close()

		report := func(state reports.State, groups ...string) {
			job := reports.Job{Kind: reports.Connector, Name: "sink", State: state, Uses: reports.Uses{Groups: groups}}
			f.must(writer.Write(f.Context(), reports.Report{Jobs: []reports.Job{job}}))
		}

		report(reports.Failed, "g")
		f.expectHealth(f.cl, "warning: group g (no members) is stuck")

		report(reports.Paused, "g")
		f.expectHealth(f.cl)
		f.expectExplanation(explain.Waiting, "connector sink, which is paused")

		// A report names only so many groups.
		paused := []string{"g"}
		for i := range stuck.MaxNamed {
			paused = append(paused, fmt.Sprint("g", i))
			f.commit(paused[i+1], 1)
		}
		report(reports.Paused, paused...)
		f.expectHealth(f.cl, "unknown: did not examine 1 more group that may be paused or stuck")
	})
}

func TestTheNameOfAGroupCannotEndALineOfHealth(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.produce(f.cl, "t", 0, 1)
		f.commit("a\nb", 0)

		f.expectHealth(f.cl, "warning: group a b (no members) is stuck")
	})
}
