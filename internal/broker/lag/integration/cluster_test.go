package integration_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/explain"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/sharemember"
	"github.com/klamm/klamm/internal/protocol/stuck"
	"github.com/klamm/klamm/internal/security/acl"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

// fixture is a cluster in virtual time, with a client.
type fixture struct {
	*testing.T
	cluster *testcluster.Cluster
	cl      *client.Client
}

// onThreeNodes runs a test on three nodes that have the topic t, with three partitions.
func onThreeNodes(t *testing.T, replicas int16, test func(f fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := fixture{T: t, cluster: testcluster.Start(t, 3, "offsets.topic.num.partitions=3",
			"transaction.state.log.num.partitions=1", "share.coordinator.state.topic.num.partitions=3")}
		f.cl = f.connect()
		f.cluster.CreateTopic(t, "t", 3, replicas)

		test(f)
	})
}

func (f fixture) connect(options ...kgo.Opt) *client.Client {
	cl := f.cluster.Client(f, append(options, records.FixedPartitioner())...)
	config, err := client.NewConfig(nil, nil)
	f.must(err)

	return &client.Client{Client: cl, Config: config, Admin: kadm.NewClient(cl), Timeout: 30 * time.Second, Now: time.Now}
}

func (f fixture) must(errs ...error) {
	f.Helper()
	if err := errors.Join(errs...); err != nil {
		f.Fatal(err)
	}
}

// produce writes records that are an hour old.
func (f fixture) produce(cl *client.Client, topic string, partition int32, count int) {
	f.Helper()

	batch := make([]*kgo.Record, count)
	for i := range batch {
		batch[i] = &kgo.Record{Topic: topic, Partition: partition, Timestamp: time.Now().Add(-time.Hour)}
	}
	f.must(cl.ProduceSync(f.Context(), batch...).FirstErr())
}

// commit commits offsets in the first partitions of t.
func (f fixture) commit(group string, offsets ...int64) {
	f.Helper()

	var all kadm.Offsets
	for partition, offset := range offsets {
		all.AddOffset("t", int32(partition), offset, -1)
	}
	f.must(f.cl.Admin.CommitAllOffsets(f.Context(), group, all))
}

// series returns the series of a metric on all running nodes, by the values of their labels.
func (f fixture) series(metric string) map[string]float64 {
	f.Helper()

	found := map[string]float64{}
	for _, node := range f.cluster.Nodes {
		if node.Run() == nil {
			continue
		}

		families, err := node.Metrics.Gather()
		f.must(err)
		for _, family := range families {
			if family.GetName() != metric {
				continue
			}

			for _, m := range family.Metric {
				var values []string
				for _, label := range m.Label {
					values = append(values, label.GetValue())
				}

				key := strings.Join(values, " ")
				if _, twice := found[key]; twice && key != "" {
					f.Errorf("two nodes have %s for %s", metric, key)
				}
				found[key] += m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}

	return found
}

func (f fixture) expectSeries(metric string, want map[string]float64) {
	f.Helper()
	if got := f.series(metric); !maps.Equal(got, want) {
		f.Errorf("%s is %v, want %v", metric, got, want)
	}
}

// expectHealth takes the status and the detail of each check.
func (f fixture) expectHealth(cl *client.Client, want ...string) {
	f.Helper()

	var got []string
	for _, result := range explain.CheckGroups(f.Context(), cl) {
		got = append(got, result.Status+": "+result.Detail)
	}
	if fmt.Sprint(got) != fmt.Sprint(want) {
		f.Errorf("health says %q, want %q", got, want)
	}
}

// expectCheck takes the status and the detail of a check of the nodes, none of which may fail.
func (f fixture) expectCheck(cl *client.Client, check, want string) {
	f.Helper()

	report, err := health.Check(f.Context(), cl, health.Options{})
	f.must(err, report.Err())
	if !slices.ContainsFunc(report, func(r health.Result) bool { return r.Check == check && r.Status+": "+r.Detail == want }) {
		f.Errorf("%s is not %q in %+v", check, want, report)
	}
}

// expectLag compares the metrics and the client's own calculation with the lag of the group g in t.
func (f fixture) expectLag(want int64) {
	f.Helper()
	f.expectSeries("kafka_consumergroup_lag_sum", map[string]float64{"g t": float64(want)})

	described, fails := groups.Describe(f.Context(), f.cl, []string{"g"}, groups.WithTimes)
	if len(fails) > 0 || described[0].Lag != want {
		f.Errorf("the client finds %+v, %v; want a lag of %d", described, fails, want)
	}
}

func TestEachPartitionHasItsLagOnceWhicheverBrokerLeadsIt(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		for partition := range int32(3) {
			f.produce(f.cl, "t", partition, 10)
		}
		f.commit("g", 0, 4, 10)

		f.expectLag(16)
		f.expectSeries("kafka_consumergroup_lag", map[string]float64{"g 0 t": 10, "g 1 t": 6, "g 2 t": 0})
		f.expectSeries("klamm_consumergroup_stuck", map[string]float64{"g t": 1})

		ages := f.series("klamm_consumergroup_lag_seconds")
		if len(ages) != 3 || ages["g 0 t"] < 3600 || ages["g 1 t"] > 3660 || ages["g 2 t"] != 0 {
			f.Errorf("the ages are %v", ages)
		}

		_, err := f.cl.Admin.DeleteRecords(f.Context(), kadm.Offsets{"t": {0: {Topic: "t", At: 7}}})
		f.must(err)
		f.expectLag(9)
	})
}

func TestALagThatIsUnknownIsNotZero(t *testing.T) {
	onThreeNodes(t, 1, func(f fixture) {
		f.commit("g", 0, 0, 0)
		f.expectHealth(f.cl)

		f.cluster.Stop(f.cluster.Leader(f, "t", 1))
		f.cluster.Until(f, "the group has a coordinator", func(context.Context) bool {
			return len(f.series("kafka_consumergroup_members")) == 1
		})

		f.expectSeries("kafka_consumergroup_lag", map[string]float64{"g 0 t": 0, "g 2 t": 0})
		f.expectSeries("kafka_consumergroup_lag_sum", nil)
		f.expectSeries("klamm_consumergroup_unknown_partitions", map[string]float64{"g t": 1})

		report := explain.CheckGroups(f.Context(), f.cl)
		if len(report) != 1 || !report[0].IsUnknown() || !strings.HasPrefix(report[0].Detail, "the lag of group g is unknown") {
			f.Errorf("health says %+v", report)
		}
	})
}

func TestMarkersAndAbortedRecordsAreNoLag(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		producer := f.connect(kgo.TransactionalID("p"))
		begin := func() {
			f.must(producer.BeginTransaction())
			for partition := range int32(3) {
				f.produce(producer, "t", partition, 2)
			}
		}
		end := func(how kgo.TransactionEndTry) {
			f.must(producer.EndTransaction(f.Context(), how))
			time.Sleep(time.Second) // the markers are written after the answer
		}

		begin()
		end(kgo.TryCommit)
		f.commit("g", 2, 2, 2)
		f.expectLag(0)

		begin()
		end(kgo.TryAbort)
		f.expectLag(0)
		f.expectHealth(f.cl)

		begin()
		f.expectLag(6)
		end(kgo.TryCommit)
		f.expectLag(3 * 7)
		f.expectHealth(f.cl, "warning: group g (no members) is stuck")

		// The marker at the committed offset is older than the record after it.
		f.commit("g", 8, 8, 8)
		time.Sleep(time.Minute)
		f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: "t"}).FirstErr())
		if age := f.series("klamm_consumergroup_lag_seconds")["g 0 t"]; age > 5 {
			f.Errorf("a new record after an old marker is %v s old", age)
		}
	})
}

func TestHealthCountsAllGroupsWithOneRequestForEachBroker(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		const many = 250
		f.produce(f.cl, "t", 0, many)
		for i := range many + 1 {
			f.commit(fmt.Sprint("g", i), int64(i))
		}

		var sent requestCounter
		const named = "group g0 (no members), group g1 (no members), group g2 (no members), group g3 (no members), " +
			"group g4 (no members)"
		f.expectHealth(f.connect(kgo.WithHooks(&sent)), "warning: "+named+" and 245 more are stuck")
		if lists, others := sent.lists.Load(), sent.others.Load(); lists != 3 || others != 0 {
			f.Errorf("health has sent %d requests for reports, and %d others", lists, others)
		}

		// Without tagged fields, the brokers behave like Apache Kafka.
		versions := kversion.Stable()
		versions.SetMaxKeyVersion(kmsg.ListGroups.Int16(), 2)
		f.expectHealth(f.connect(kgo.MaxVersions(versions)), "warning: "+named+" and 95 more are stuck; "+
			"examined 101 of 251 groups, because these brokers do not report which are stuck")
	})
}

// requestCounter counts a client's requests, without those for metadata.
type requestCounter struct{ lists, others atomic.Int64 }

func (c *requestCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	switch kmsg.Key(key) {
	case kmsg.Metadata, kmsg.ApiVersions, kmsg.GetTelemetrySubscriptions:
	case kmsg.ListGroups:
		c.lists.Add(1)
	default:
		c.others.Add(1)
	}
}

func TestAMemberIsStuckInOnePartitionWhileItKeepsUpInOthers(t *testing.T) {
	for _, protocol := range []string{"classic", "consumer"} {
		onThreeNodes(t, 3, func(f fixture) {
			options := []kgo.Opt{kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit()}
			if protocol == "consumer" {
				options = append(options, kgo.ServerSideBalancer())
			}
			member := f.connect(options...)
			process := func(partition int32, timestamp time.Time) {
				f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{
					Topic:     "t",
					Partition: partition,
					Timestamp: timestamp,
				}).FirstErr())
				f.must(member.CommitRecords(f.Context(), member.PollFetches(f.Context()).Records()...))
			}

			process(0, time.Now())
			process(1, time.Now())
			time.Sleep(10 * time.Minute)

			// A record with the time of an old event has not waited for long.
			f.produce(f.cl, "t", 0, 1)
			f.expectSeries("klamm_consumergroup_stuck", nil)
			f.must(member.CommitRecords(f.Context(), member.PollFetches(f.Context()).Records()...))
			time.Sleep(10 * time.Minute)
			f.expectHealth(f.cl)

			f.produce(f.cl, "t", 0, 1)
			member.PollFetches(f.Context())
			process(1, time.Now())
			f.expectHealth(f.cl, "warning: group g is stuck")
			f.expectSeries("klamm_consumergroup_stuck", map[string]float64{"g t": 1})
		})
	}
}

func TestAQueueWhoseWorkerHasNeverStartedIsStuckAfterAMinute(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		// The first worker of the cluster creates the topic with the share states, so the second queue finds that.
		for _, name := range []string{"first", "second"} {
			_, err := queues.Create(f.Context(), f.cl, name, queues.Spec{Partitions: 3, Replicas: 3})
			f.must(err)
			f.cluster.InSync(f, name)
			f.must(f.cl.ProduceSync(f.Context(), &kgo.Record{Topic: name, Partition: 1}).FirstErr())
			f.expectHealth(f.cl)

			time.Sleep(stuck.OldRecord + time.Second)
			f.expectHealth(f.cl, "warning: group "+name+" (no members) is stuck")
			if jobs := f.series("klamm_queue_unserved_jobs")[name]; jobs != 1 {
				f.Errorf("%v jobs are unserved", jobs)
			}

			causes, err := explain.Group(f.Context(), f.cl, name)
			if err != nil || causes[0].State != explain.Stuck || !strings.Contains(causes[0].Why, "1 job is waiting") {
				f.Errorf("explain says %+v, %v", causes, err)
			}

			_, err = queues.Pause(f.Context(), f.cl, name, queues.PauseOptions{})
			f.must(err)
			time.Sleep(time.Second)
			f.expectHealth(f.cl)
			_, err = queues.Resume(f.Context(), f.cl, name, queues.PauseOptions{})
			f.must(err)

			_, err = queues.Work(f.Context(), f.connect(sharemember.ClientOption()), name, queues.WorkOptions{
				Parallel: 1,
				Limit:    1,
				Handle:   func(*kgo.Record) (sharemember.Verdict, error) { return sharemember.Accept, nil },
				Note:     f.Logf,
			})
			f.must(err)
			time.Sleep(time.Second)
			f.expectHealth(f.cl)
		}
	})
}

func TestQueuesHaveTheirJobsCountedWithAndWithoutWorkers(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		_, err := queues.Create(f.Context(), f.cl, "q", queues.Spec{Partitions: 3, Replicas: 3})
		f.must(err)
		f.cluster.InSync(f, "q")
		expectJobs := func(waiting, dead float64) {
			f.Helper()
			f.expectSeries("klamm_queue_waiting_jobs", map[string]float64{"q": waiting})
			f.expectSeries("klamm_queue_dead_jobs", map[string]float64{"q": dead})
		}
		expectJobs(0, 0)

		// Delayed jobs arrive in transactions too.
		producer := f.connect(kgo.TransactionalID("p"))
		f.must(producer.BeginTransaction())
		for partition := range int32(3) {
			f.produce(producer, "q", partition, 10)
		}
		f.must(producer.EndTransaction(f.Context(), kgo.TryCommit))
		time.Sleep(time.Second)
		expectJobs(30, 0)

		work := func(jobs int64, verdict sharemember.Verdict) {
			worker := f.connect(sharemember.ClientOption())
			_, err := queues.Work(f.Context(), worker, "q", queues.WorkOptions{
				Parallel: 1,
				Limit:    jobs,
				Handle:   func(*kgo.Record) (sharemember.Verdict, error) { return verdict, nil },
				Note:     f.Logf,
			})
			f.must(err)
			time.Sleep(time.Second)
		}

		work(4, sharemember.Reject)
		expectJobs(26, 4)
		f.expectSeries("klamm_consumergroup_stuck", map[string]float64{"q q": 1})
		f.expectHealth(f.cl, "warning: group q (no members) is stuck", "warning: queue q has 4 dead jobs")
		if lag := f.series("klamm_sharegroup_lag")["q q"]; lag < 26 || lag > 26+3 { // with the markers
			f.Errorf("the lag is %v", lag)
		}

		// The jobs of a paused queue are meant to wait.
		_, err = queues.Pause(f.Context(), f.cl, "q", queues.PauseOptions{})
		f.must(err)
		time.Sleep(time.Second)
		f.expectSeries("klamm_queue_paused", map[string]float64{"q": 1})
		f.expectSeries("klamm_consumergroup_stuck", map[string]float64{})
		f.expectHealth(f.cl, "warning: queue q has 4 dead jobs")
		_, err = queues.Resume(f.Context(), f.cl, "q", queues.PauseOptions{})
		f.must(err)

		// The jobs that stay dead are written again, in a transaction whose marker is no job.
		work(1, sharemember.Reject)
		dead, _, err := queues.ListDead(f.Context(), f.cl, "q", 0)
		f.must(err)
		_, err = queues.Retry(f.Context(), f.cl, "q", queues.SettleOptions{IDs: []string{dead[4].ID}})
		f.must(err)
		time.Sleep(time.Second)
		expectJobs(26, 4)

		work(26, sharemember.Accept)
		expectJobs(0, 4)
		f.expectSeries("klamm_sharegroup_lag", map[string]float64{"q q": 0})
		f.expectSeries("klamm_sharegroup_lag_seconds", map[string]float64{"q q": 0})
		f.expectHealth(f.cl, "warning: queue q has 4 dead jobs")
	})
}

func TestAShareGroupThatKeepsFailingOnARecordIsStuck(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		_, err := queues.Create(f.Context(), f.cl, "q", queues.Spec{Group: map[string]string{queues.KeyAttempts: "10"}})
		f.must(err)
		f.cluster.InSync(f, "q")
		f.produce(f.cl, "q", 0, 1)

		// The worker releases the job twice, and then holds it.
		delivered, done := make(chan struct{}), make(chan struct{})
		var working sync.WaitGroup
		working.Go(func() {
			_, err := queues.Work(f.Context(), f.connect(sharemember.ClientOption()), "q", queues.WorkOptions{
				Parallel: 1,
				Limit:    stuck.ManyDeliveries,
				Note:     f.Logf,
				Handle: func(*kgo.Record) (sharemember.Verdict, error) {
					delivered <- struct{}{}
					<-done
					return sharemember.Release, nil
				},
			})
			if err != nil {
				f.Error(err)
			}
		})

		for delivery := 1; delivery <= stuck.ManyDeliveries; delivery++ {
			<-delivered
			f.expectSeries("klamm_queue_running_jobs", map[string]float64{"q": 1})
			if delivery < stuck.ManyDeliveries {
				f.expectHealth(f.cl)
			} else {
				f.expectHealth(f.cl, "warning: group q is stuck")
			}
			done <- struct{}{}
		}
		working.Wait()
	})
}

func TestAGroupBehindALongTransactionIsNotBlamed(t *testing.T) {
	onThreeNodes(t, 3, func(f fixture) {
		f.produce(f.cl, "t", 0, 1)
		member := f.connect(kgo.ConsumerGroup("g"), kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
		f.must(member.CommitRecords(f.Context(), member.PollFetches(f.Context()).Records()...))

		producer := f.connect(kgo.TransactionalID("p"), kgo.TransactionTimeout(10*time.Minute))
		f.must(producer.BeginTransaction())
		f.produce(producer, "t", 0, 5)
		time.Sleep(5 * time.Minute)

		report, err := groups.AskStuck(f.Context(), f.cl)
		if err != nil || report.Held.Count != 1 {
			f.Errorf("the report is %+v, %v", report, err)
		}
		f.expectLag(5)
		f.expectHealth(f.cl)
	})
}

func TestAReportHasOnlyWhatItsReaderMayDescribe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := fixture{T: t, cluster: testcluster.Start(t, 1,
			"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,REPLICATION:PLAINTEXT",
			"sasl.enabled.mechanisms=PLAIN",
			`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required `+
				`user_admin="secret" user_alice="secret";`,
			"authorizer.class.name="+acl.StandardAuthorizer,
			"super.users=User:admin;User:ANONYMOUS",
			"offsets.topic.num.partitions=1",
		)}
		as := func(user string) *client.Client {
			return f.connect(kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()))
		}
		allow := func(resource *kadm.ACLBuilder) {
			resource.Allow("User:alice").AllowHosts("*").Operations(kadm.OpDescribe).ResourcePatternType(kadm.ACLPatternLiteral)
			_, err := f.cl.Admin.CreateACLs(f.Context(), resource)
			f.must(err)
		}

		f.cl = as("admin")
		_, err := f.cl.Admin.CreateTopic(f.Context(), 1, 1, nil, "t")
		f.must(err)
		f.produce(f.cl, "t", 0, 1)
		f.commit("hers", 0)
		f.commit("other", 0)

		alice := as("alice")
		f.expectHealth(alice)
		f.expectCheck(alice, health.Compaction, "unknown: broker 1 has not reported it: CLUSTER_AUTHORIZATION_FAILED")

		allow(kadm.NewACLs().Groups("hers"))
		f.expectHealth(alice)
		allow(kadm.NewACLs().Clusters())
		f.expectHealth(alice, "unknown: this user may not describe 2 groups in full")
		f.expectCheck(alice, health.Offline, "unknown: none of 0, without 2 topics that this user may not describe")
		f.expectCheck(f.cl, health.Offline, "ok: none of 2")

		allow(kadm.NewACLs().Topics("t"))
		f.expectHealth(alice, "warning: group hers (no members) is stuck; this user may not describe 1 group in full")
	})
}

func TestAnUncleanElectionCountsOnce(t *testing.T) {
	const metric = "kafka_controller_controllerstats_uncleanleaderelections_total"

	synctest.Test(t, func(t *testing.T) {
		f := fixture{T: t, cluster: testcluster.StartWithOneVoter(t, 3, "min.insync.replicas=1")}
		f.cl = f.connect()
		f.cluster.CreateTopic(t, "t", 1, 2)

		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("t", 0, []int32{2, 3})
		_, err := f.cl.Admin.AlterPartitionAssignments(f.Context(), move)
		f.must(err)
		time.Sleep(time.Minute)

		f.cluster.Stop(3)
		f.cluster.Stop(2)
		f.cluster.Start(3)
		f.expectSeries(metric, map[string]float64{"": 0})

		elected, err := f.cl.Admin.ElectLeaders(f.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		f.must(err, elected["t"][0].Err)
		f.expectSeries(metric, map[string]float64{"": 1})
	})
}
