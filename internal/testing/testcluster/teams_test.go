package testcluster_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/quotas"
	"github.com/klamm/klamm/internal/client/teams"
	"github.com/klamm/klamm/internal/security/team"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	// teamBrokers is how many brokers a teamCluster has, and teamController the id of its only controller.
	teamBrokers, teamController = 3, 4
	// teamTopic has a partition that each broker leads: partition n on broker n+1.
	teamTopic = "payments.orders"
	// teamRate is the limit of rates in the tests, and teamRecord the size of their records.
	teamRate, teamRecord = 100_000, 5_000
)

// teamCluster is a cluster in a bubble with the team payments.
type teamCluster struct {
	*testcluster.Cluster
	t       *testing.T
	admin   *client.Client
	limits  *team.Limits
	reports atomic.Int64
}

func startTeamCluster(t *testing.T, limits team.Limits, overrides ...string) *teamCluster {
	c := &teamCluster{Cluster: testcluster.New(t, 0), t: t}
	common := []string{
		fmt.Sprintf("controller.quorum.bootstrap.servers=node%d:9093", teamController),
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT,REPLICATION:PLAINTEXT",
		"sasl.enabled.mechanisms=PLAIN",
		`listener.name.plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
			`user_admin="secret" user_payments="secret";`,
		"errors.deadletterqueue.topic.name.prefix=",
		"offsets.topic.num.partitions=1",
		"share.coordinator.state.topic.num.partitions=1",
	}
	common = append(common, overrides...)

	for id := range int32(teamBrokers) {
		n := c.Add(id+1, common...)
		n.Config = append(n.Config, "process.roles=broker",
			fmt.Sprintf("listeners=PLAINTEXT://node%d:9092,REPLICATION://node%d:9094", n.ID, n.ID))
		n.Dial = func(_ context.Context, _ string, connect func() (net.Conn, error)) (net.Conn, error) {
			conn, err := connect()
			if err != nil {
				return nil, err
			}
			return countReports{conn, &c.reports}, nil
		}
	}
	controller := c.Add(teamController, common...)
	controller.Config = append(controller.Config, "process.roles=controller",
		fmt.Sprintf("listeners=CONTROLLER://node%d:9093", teamController))
	c.Start()

	cl := c.as("admin")
	c.admin = &client.Client{Client: cl, Admin: kadm.NewClient(cl)}
	c.limit(limits)

	c.addTopic(teamTopic, [][]int32{{1, 2}, {2, 3}, {3, 1}})
	return c
}

// addTopic creates a topic with these replicas for each partition.
func (c *teamCluster) addTopic(name string, partitions [][]int32) {
	c.t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for n, replicas := range partitions {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(n), Replicas: replicas}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}

	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = append(q.Topics, topic)
	if a, err := q.RequestWith(c.t.Context(), c.admin); err != nil || a.Topics[0].ErrorCode != 0 {
		c.t.Fatal(a, err)
	}
	time.Sleep(time.Second)
}

// as returns a client that logs in as a user, and writes each record to the partition that it names.
func (c *teamCluster) as(user string, opts ...kgo.Opt) *kgo.Client {
	return c.with(kgo.SASL(plain.Auth{User: user, Pass: "secret"}.AsMechanism()), opts...)
}

// with is like as, for any login.
func (c *teamCluster) with(login kgo.Opt, opts ...kgo.Opt) *kgo.Client {
	return c.Client(c.t, append([]kgo.Opt{
		kgo.SeedBrokers("node1:9092", "node2:9092", "node3:9092"),
		login,
		kgo.DefaultProduceTopic(teamTopic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerLinger(0),
	}, opts...)...)
}

// limit gives the team other limits.
func (c *teamCluster) limit(next team.Limits) {
	c.t.Helper()
	if err := quotas.Apply(c.t.Context(), c.admin, teams.Change("payments", c.limits, &next)); err != nil {
		c.t.Fatal(err)
	}
	c.limits = &next
}

// loseController stops the only controller. If it were killed, it could still fence the brokers while its connections close.
func (c *teamCluster) loseController() { c.Stop(teamController) }

// usage returns what the team itself is told that it uses.
func (c *teamCluster) usage() team.Usage {
	c.t.Helper()
	status, err := teams.Ask(c.t.Context(), &client.Client{Client: c.as("payments")})
	if err != nil {
		c.t.Fatal(err)
	}
	return status.Teams[0].Usage
}

// write writes one record of so many bytes.
func write(ctx context.Context, cl *kgo.Client, partition int32, bytes int) error {
	return cl.ProduceSync(ctx, &kgo.Record{Partition: partition, Value: make([]byte, bytes)}).FirstErr()
}

// greedy is the demand of a client that takes all it can get.
const greedy = 10 * teamRate

// pattern returns the bytes per second that a partition's client wants, some time into a phase.
type pattern func(partition int, at time.Duration) float64

func steady(demands ...float64) pattern {
	return func(partition int, _ time.Duration) float64 { return demands[partition] }
}

// wandering moves all demand to the next broker after each period.
func wandering(period time.Duration) pattern {
	return func(partition int, at time.Duration) float64 {
		if int(at/period)%teamBrokers == partition {
			return greedy
		}
		return 0
	}
}

// traffic has one client for each partition. A call moves some bytes, and returns how many.
type traffic [teamBrokers]func(ctx context.Context) int

func (c *teamCluster) producers() (all traffic) {
	for n := range all {
		cl := c.as("payments")
		all[n] = func(context.Context) int {
			if err := write(c.t.Context(), cl, int32(n), teamRecord); err != nil {
				c.t.Error(err)
			}
			return teamRecord
		}
	}
	return all
}

// run follows a pattern for a while, and returns the bytes per second of each client and of all.
func (all traffic) run(demand pattern, length time.Duration) (rates [teamBrokers]float64, total float64) {
	ctx, cancel := context.WithTimeout(context.Background(), length)
	defer cancel()
	began := time.Now()

	var clients sync.WaitGroup
	for n, move := range all {
		clients.Go(func() {
			for ctx.Err() == nil {
				next := time.Now().Add(50 * time.Millisecond)
				if wanted := demand(n, time.Since(began)); wanted > 0 {
					before := time.Now()
					bytes := float64(move(ctx))
					rates[n] += bytes / length.Seconds()
					next = before.Add(time.Duration(bytes / wanted * float64(time.Second)))
				}
				time.Sleep(time.Until(next))
			}
		})
	}
	clients.Wait()

	for _, r := range rates {
		total += r
	}
	return rates, total
}

func expectRate(t *testing.T, what string, got, want float64) {
	t.Helper()
	t.Logf("%s: %.1f %% of %.0f B/s", what, 100*got/want, want)
	if math.Abs(got-want) > 0.15*want {
		t.Errorf("%s: %.0f B/s, want %.0f within 15 %%", what, got, want)
	}
}

// expectRates runs traffic through all patterns, without a pause between them.
func expectRates(t *testing.T, all traffic) {
	for _, phase := range []struct {
		name   string
		demand pattern
	}{
		{"even, from a standstill", steady(greedy, greedy, greedy)},
		{"all on one broker", steady(greedy, 0, 0)},
		{"all on another", steady(0, 0, greedy)},
		{"skewed", steady(teamRate/10, greedy, teamRate/5)},
		{"moving every 3 s", wandering(3 * time.Second)},
		{"moving every 700 ms", wandering(700 * time.Millisecond)},
	} {
		_, total := all.run(phase.demand, 20*time.Second)
		expectRate(t, phase.name, total, teamRate)
	}
}

func TestATeamProducesAtItsRateHoweverItsTrafficIsSpread(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Produce: teamRate})
		all := c.producers()
		expectRates(t, all)

		rates, _ := all.run(steady(teamRate/10, greedy, teamRate/5), 10*time.Second)
		expectRate(t, "a modest client beside a greedy one", rates[0], teamRate/10)
		expectRate(t, "the rate that is described", float64(*c.usage().Produce), teamRate)

		c.limit(team.Limits{Produce: 2 * teamRate})
		_, total := all.run(steady(greedy, greedy, 0), 10*time.Second)
		expectRate(t, "a higher limit", total, 2*teamRate)

		c.limit(team.Limits{})
		_, total = all.run(steady(greedy, 0, 0), time.Second)
		expectRate(t, "no limit", total, greedy)
	})
}

// fill writes so many bytes to each partition, as a user without limits.
func (c *teamCluster) fill(bytes int) {
	for n := range int32(teamBrokers) {
		for range bytes / teamRecord {
			if err := write(c.t.Context(), c.admin.Client, n, teamRecord); err != nil {
				c.t.Fatal(err)
			}
		}
	}
}

func poll(ctx context.Context, cl *kgo.Client) (bytes int) {
	cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) { bytes += len(r.Value) })
	return bytes
}

func TestATeamConsumesAtItsRateHoweverItsTrafficIsSpread(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Consume: teamRate})
		c.fill(60 * teamRate)

		var all traffic
		for n := range all {
			from := map[string]map[int32]kgo.Offset{teamTopic: {int32(n): kgo.NewOffset().AtStart()}}
			cl := c.as("payments", kgo.ConsumePartitions(from), kgo.FetchMaxPartitionBytes(4*teamRecord))
			all[n] = func(ctx context.Context) int { return poll(ctx, cl) }
		}
		expectRates(t, all)
	})
}

func TestShareFetchesCountAgainstATeamsRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Consume: teamRate})
		cl := c.as("payments", kgo.ShareGroup("payments.workers"), kgo.ConsumeTopics(teamTopic))
		var bytes atomic.Int64
		ctx, cancel := context.WithCancel(t.Context())
		var polling sync.WaitGroup
		polling.Go(func() {
			for ctx.Err() == nil {
				bytes.Add(int64(poll(ctx, cl)))
			}
		})

		time.Sleep(15 * time.Second) // the group starts at the end of each partition
		c.fill(20 * teamRate)
		time.Sleep(30 * time.Second)
		cancel()
		polling.Wait()
		expectRate(t, "a share group", float64(bytes.Load())/30, teamRate)
	})
}

func TestBrokersKeepTheirSharesOfATeamsRateWithoutAController(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Produce: teamRate})
		all, skewed := c.producers(), steady(teamRate/10, greedy, teamRate/10)
		all.run(skewed, 15*time.Second)

		// A pause in the traffic does not cost a broker its share, before the outage or during it.
		time.Sleep(2 * time.Second)
		c.loseController()
		all.run(skewed, 3*time.Second)
		time.Sleep(15 * time.Second)
		_, total := all.run(skewed, 20*time.Second)
		expectRate(t, "without a controller", total, teamRate)
		if log := c.Nodes[2].Log.String(); strings.Count(log, "team_report_failed") != 1 {
			t.Error("the broker does not say once that its reports fail")
		}

		c.Start(teamController)
		all.run(skewed, 5*time.Second)
		_, total = all.run(steady(greedy, 0, 0), 20*time.Second)
		expectRate(t, "on another broker, with the controller back", total, teamRate)
	})
}

func TestATeamPastItsStorageCanReadAndDeleteButNotWrite(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const storage = 1_000_000
		c := startTeamCluster(t, team.Limits{Storage: storage})
		ctx, cl := t.Context(), c.as("payments")

		// No broker holds enough to reach the limit alone, and each record has two replicas.
		written := 0
		var err error
		for n := int32(0); err == nil && written < storage; n++ {
			if err = write(ctx, cl, n%teamBrokers, teamRecord); err == nil {
				written += teamRecord
			}
			time.Sleep(100 * time.Millisecond)
		}
		if !errors.Is(err, kerr.PolicyViolation) || 2*written < storage*0.95 || 2*written > storage*1.15 {
			t.Fatalf("after %d bytes with two replicas each: %v", written, err)
		}
		if stored := *c.usage().Storage; stored < storage {
			t.Errorf("the team is said to store %d bytes", stored)
		}

		expectWrites := func(when string, want error) {
			t.Helper()
			time.Sleep(2 * idleTeamCheck)
			for n := range int32(teamBrokers) {
				if err := write(ctx, cl, n, 1); !errors.Is(err, want) {
					t.Fatalf("%s, writing to partition %d: %v, want %v", when, n, err, want)
				}
			}
		}
		c.loseController()
		expectWrites("without a controller", kerr.PolicyViolation)
		c.Start(teamController)
		expectWrites("with a new controller", kerr.PolicyViolation)
		c.Stop(1)
		expectWrites("with other leaders", kerr.PolicyViolation)
		c.Start(1)

		reader := c.as("payments", kgo.ConsumeTopics(teamTopic))
		limited, cancel := context.WithTimeout(ctx, time.Minute)
		defer cancel()
		read := 0
		for read < written && limited.Err() == nil {
			read += poll(limited, reader)
		}
		if read != written {
			t.Errorf("read %d of %d bytes", read, written)
		}

		c.limit(team.Limits{Storage: 2 * storage})
		expectWrites("with a higher limit", nil)
		c.limit(team.Limits{Storage: storage})
		expectWrites("with the old limit", kerr.PolicyViolation)

		var ends kadm.Offsets
		ends.AddOffset(teamTopic, 1, -1, -1)
		if done, err := kadm.NewClient(cl).DeleteRecords(ctx, ends); err != nil || done.Error() != nil {
			t.Fatal(done, err)
		}
		expectWrites("after deleting records", nil)

		// Another user fills another topic of the team, on one broker.
		c.addTopic("payments.large", [][]int32{{3}})
		large := &kgo.Record{Topic: "payments.large", Value: make([]byte, storage/2)}
		if err := c.admin.ProduceSync(ctx, large).FirstErr(); err != nil {
			t.Fatal(err)
		}
		expectWrites("on brokers that were idle", kerr.PolicyViolation)
		if _, err := kadm.NewClient(cl).DeleteTopic(ctx, "payments.large"); err != nil {
			t.Fatal(err)
		}
		expectWrites("after deleting a topic", nil)
	})
}

func TestDeadLettersAreWrittenAlthoughTheirTeamIsOutOfStorage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Storage: teamRecord})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		const group, letters = "payments.workers", "payments.dead"
		configs := map[string]*string{"errors.deadletterqueue.group.enable": new("true")}
		if _, err := c.admin.Admin.CreateTopic(ctx, 1, 1, configs, letters); err != nil {
			t.Fatal(err)
		}
		q := kmsg.NewPtrIncrementalAlterConfigsRequest()
		q.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeGroupConfig,
			ResourceName: group,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
				{Name: "errors.deadletterqueue.topic.name", Value: new(letters)},
				{Name: "share.auto.offset.reset", Value: new("earliest")},
			},
		}}
		if a, err := q.RequestWith(ctx, c.admin); err != nil || a.Resources[0].ErrorCode != 0 {
			t.Fatal(a, err)
		}

		cl := c.as("payments")
		if err := write(ctx, cl, 0, teamRecord); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		if err := cl.ProduceSync(ctx, &kgo.Record{Topic: letters}).FirstErr(); !errors.Is(err, kerr.PolicyViolation) {
			t.Fatalf("the team is not full: %v", err)
		}

		worker := c.as("payments", kgo.ShareGroup(group), kgo.ConsumeTopics(teamTopic))
		worker.PollFetches(ctx).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckReject) })
		if err := worker.FlushAcks(ctx); err != nil {
			t.Fatal(err)
		}
		if n := c.as("payments", kgo.ConsumeTopics(letters)).PollFetches(ctx).NumRecords(); n != 1 {
			t.Errorf("%d dead letters, want 1", n)
		}
	})
}

func TestIdleTeamsAreNearlySilent(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startTeamCluster(t, team.Limits{Produce: teamRate, Storage: 10 * teamRecord})
		cl := c.as("payments", kgo.ConsumeTopics(teamTopic))
		if err := write(t.Context(), cl, 0, 5*teamRecord); err != nil {
			t.Fatal(err)
		}
		reports := func(during time.Duration) int64 {
			time.Sleep(idleTeamCheck)
			before := c.reports.Load()
			ctx, cancel := context.WithTimeout(t.Context(), during)
			defer cancel()
			for ctx.Err() == nil {
				poll(ctx, cl) // it waits for records
			}
			return c.reports.Load() - before
		}

		poll(t.Context(), cl)
		if n := reports(65 * time.Second); n < teamBrokers || n > 2*teamBrokers {
			t.Errorf("%d reports in a minute from %d brokers on a team that is full and idle, want one from each", n, teamBrokers)
		}

		if err := quotas.Apply(t.Context(), c.admin, teams.Change("payments", c.limits, nil)); err != nil {
			t.Fatal(err)
		}
		if n := reports(65 * time.Second); n != 0 {
			t.Errorf("%d reports without teams", n)
		}
	})
}

// countReports counts the reports on teams that a node sends.
type countReports struct {
	net.Conn
	reports *atomic.Int64
}

func (c countReports) Write(b []byte) (int, error) {
	const header = "\x03\xed\x00\x00" // of the request in an envelope: key 1005, version 0
	if len(b) > 6 && b[5] == byte(kmsg.Envelope) && strings.Contains(string(b), header) {
		c.reports.Add(1)
	}
	return c.Conn.Write(b)
}

// idleTeamCheck is how long a broker may take to notice that an idle team's logs have shrunk.
const idleTeamCheck = 4 * time.Second
