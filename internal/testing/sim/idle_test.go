//go:build synctests

package sim

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// idleCluster runs a test with a cluster that has been idle for so long that its leaders hold their followers' fetches.
func idleCluster(t *testing.T, nodes int, test func(t *testing.T, r *run, m *meter)) {
	synctest.Test(t, func(t *testing.T) {
		r := newPlainRun(1, nodes, int32(2*nodes))
		m := newMeter(r.c)
		defer r.c.Net.Wait()
		defer r.c.Close()
		defer r.load.closeClients()

		if err := r.startAll(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(12 * time.Second) // shortly after the leaders have answered, so that a held fetch has long to wait
		test(t, r, m)
	})
}

// within fails unless f succeeds in time.
func within(t *testing.T, limit time.Duration, what string, f func() error) {
	t.Helper()
	began := time.Now()
	if err := f(); err != nil || time.Since(began) > limit {
		t.Errorf("%s took %v, and may take %v: %v", what, time.Since(began), limit, err)
	}
}

func TestAnIdleClusterSendsFewRequestsAndStaysInSync(t *testing.T) {
	idleCluster(t, 7, func(t *testing.T, r *run, m *meter) {
		mean, highest := m.measure(time.Minute)
		if mean.requests > 8 || highest.requests > 25 {
			t.Errorf("the mean node has %v, and the busiest %v", mean, highest)
		}

		for _, p := range r.topics()[r.load.topic].Partitions {
			if p.LeaderEpoch > 0 || len(p.ISR) < 3 {
				t.Errorf("partition %d has leader epoch %d and the ISR %v", p.Partition, p.LeaderEpoch, p.ISR)
			}
		}
	})
}

func TestNobodyWaitsForAFetchThatIsHeld(t *testing.T) {
	const limit = 400 * time.Millisecond
	for what, do := range map[string]func(r *run) error{
		"a write": func(r *run) error { return r.load.writeToAll() },
		"a write to a new topic": func(r *run) error {
			r.load.topic = "new"
			if err := r.create(r.load.topic, r.load.partitions); err != nil {
				return err
			}
			return r.load.writeToAll()
		},
		"a deletion of records": func(r *run) error {
			var offsets kadm.Offsets
			offsets.Add(kadm.Offset{Topic: r.load.topic, At: 1})
			deleted, err := kadm.NewClient(r.load.client("admin")).DeleteRecords(context.Background(), offsets)
			if err != nil {
				return err
			}
			return deleted.Error()
		},
	} {
		idleCluster(t, 3, func(t *testing.T, r *run, _ *meter) {
			within(t, limit, what, func() error { return do(r) })
		})
	}
}

// The leader has not heard its followers for seconds, but knows that it still leads.
func TestAnIdleLeaderSaysThatAnOffsetIsOutOfRange(t *testing.T) {
	idleCluster(t, 7, func(t *testing.T, r *run, _ *meter) {
		cl := r.load.client("consumer")
		for _, p := range r.topics()[r.load.topic].Partitions {
			asked := kmsg.NewFetchRequestTopicPartition()
			asked.Partition, asked.FetchOffset = p.Partition, 99
			q := kmsg.NewPtrFetchRequest()
			partitions := []kmsg.FetchRequestTopicPartition{asked}
			q.Topics = []kmsg.FetchRequestTopic{{TopicID: r.load.id, Partitions: partitions}}

			a, err := q.RequestWith(t.Context(), cl.Broker(int(p.Leader)))
			if err == nil {
				err = kerr.ErrorForCode(a.Topics[0].Partitions[0].ErrorCode)
			}
			if err != kerr.OffsetOutOfRange {
				t.Errorf("broker %d has answered: %v", p.Leader, err)
			}
		}
	})
}

// Only the fetches of its followers then tell a leader that it is not cut off.
func TestIdleLeadersGoOnWithoutTheVoters(t *testing.T) {
	idleCluster(t, 8, func(t *testing.T, r *run, _ *meter) {
		all, err := voters(t.Context(), r.load.client("admin"))
		if err != nil {
			t.Fatal(err)
		}
		others := []int32{1, 2, 3, 4, 5, 6, 7, 8}
		for _, v := range all {
			others = slices.DeleteFunc(others, func(id int32) bool { return id == v.ReplicaID })
		}
		r.reassign(r.load.topic, 0, others)
		r.recover()

		cl := r.load.client("producer", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		write := func() error { return cl.ProduceSync(t.Context(), &kgo.Record{Topic: r.load.topic}).FirstErr() }
		within(t, time.Second, "the first write", write)
		time.Sleep(12 * time.Second)

		for _, v := range all {
			r.c.Machines[v.ReplicaID-1].Kill()
		}
		for range 4 {
			time.Sleep(9400 * time.Millisecond) // longer than a broker's session
			within(t, 100*time.Millisecond, "a write", write)
		}
	})
}

func TestAnIdleClusterReplacesItsControllerInTime(t *testing.T) {
	for how, c := range map[string]struct {
		fail  func(*Machine)
		limit time.Duration
	}{
		"a kill":          {(*Machine).Kill, 200 * time.Millisecond},
		"a loss of power": {(*Machine).PowerOff, 3 * time.Second},
	} {
		for _, phase := range []time.Duration{50, 450, 950} {
			idleCluster(t, 3, func(t *testing.T, r *run, _ *meter) {
				old := r.controller()
				time.Sleep(phase * time.Millisecond)
				other := r.c.Machines[old.ID%3]
				cl := r.load.client("admin", kgo.SeedBrokers(other.Name+":9092"))

				c.fail(old)
				began := time.Now()
				within(t, c.limit, "fencing the controller after "+how, func() error {
					for ; time.Since(began) < patience; time.Sleep(10 * time.Millisecond) {
						a, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), cl.SeedBrokers()[0])
						if err != nil || len(a.Brokers) == 2 {
							return err
						}
					}
					return context.DeadlineExceeded
				})
				t.Logf("%s: %v", how, time.Since(began))
			})
		}
	}
}

// A resting leader sends few heartbeats, which must not shorten the time for which it may stall.
func TestAnIdleControllerMayStallForAlmostAnElectionTimeout(t *testing.T) {
	idleCluster(t, 3, func(t *testing.T, r *run, _ *meter) {
		m := r.controller()
		for range 20 {
			heartbeatDue := time.Now().Truncate(time.Second).Add(490 * time.Millisecond)
			time.Sleep(3*time.Second + time.Until(heartbeatDue))
			r.c.Net.Pause(m.Name, true)
			time.Sleep(850 * time.Millisecond)
			r.c.Net.Pause(m.Name, false)
		}

		if said := m.Said(); strings.Contains(said, "controller_resigned") {
			t.Errorf("the controller has lost its office:\n%s", said)
		}
	})
}
