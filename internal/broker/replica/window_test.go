package replica_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
)

const testWindow = time.Minute

// windowed is the topic t with a window of a minute, on three brokers.
type windowed struct {
	*cluster
	skew time.Duration // of the timestamps that the records get
}

func newWindowed(t *testing.T, partitions int, configs ...string) *windowed {
	c := &windowed{cluster: newCluster(t, 3)}
	configs = append([]string{"message.timestamp.type=LogAppendTime", dedup.KeyWindow + "=60000"}, configs...)
	c.topic("t", 1, partitions, []int32{1, 2, 3}, configs...)
	synctest.Wait()
	return c
}

func (c *windowed) set(key, value string) {
	c.apply(&wire.ConfigRecord{ResourceType: metadata.TopicResource, ResourceName: "t", Name: key, Value: &value})
	synctest.Wait()
}

// cutFollowers keeps the other brokers from reaching broker 1.
func (c *windowed) cutFollowers() {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.cut[[2]int32{2, 1}] = true
	c.cut[[2]int32{3, 1}] = true
}

func (c *windowed) reconnect() {
	c.mu.Lock()
	defer c.mu.Unlock()

	clear(c.cut)
}

// moveTo elects a leader once all replicas have everything, and waits until it has read its window.
func (c *windowed) moveTo(leader int32) {
	time.Sleep(2 * time.Second)
	c.elect(1, leader, 1, 2, 3)
	synctest.Wait()
}

// entry returns a batch without keys. Each record has its id as the value. "-" has none, and one that ends in "!" is exempt.
func (c *windowed) entry(o record.BuilderOptions, ids ...string) *replica.Produced {
	w := record.NewBuilder(c.codecs, o)
	for _, id := range ids {
		var headers []record.Header
		if id != "-" {
			headers = append(headers, record.Header{Key: []byte(queue.HeaderID), Value: []byte(strings.TrimSuffix(id, "!"))})
		}
		if strings.HasSuffix(id, "!") {
			headers = append(headers, record.Header{Key: []byte(queue.OriginHeader("t")), Value: []byte("t:0:0:0")})
		}
		w.Append(1, nil, []byte(id), headers...)
	}

	batch, err := w.Finish()
	must(c.t, err)
	return &replica.Produced{Records: bytes.Clone(batch)}
}

func (c *windowed) try(entries ...*replica.Produced) error {
	return c.leader("t").Append(entries, replica.AppendOptions{Acks: -1, Epoch: -1, Now: time.Now().Add(c.skew)})
}

// add appends one batch of a producer without idempotence.
func (c *windowed) add(ids ...string) *replica.Produced {
	c.t.Helper()
	e := c.entry(record.BuilderOptions{}, ids...)
	must(c.t, c.try(e))
	must(c.t, e.Entry.Err)
	return e
}

func (c *windowed) stored() []string {
	p := c.leader("t")
	leader, _ := p.Leader()
	return c.brokers[leader].values("t", p.Log().Bounds().End)
}

func (c *windowed) expect(values string) {
	c.t.Helper()
	if got := strings.Join(c.stored(), " "); got != values {
		c.t.Fatalf("the log has %q, want %q", got, values)
	}
}

// expectMetrics compares a broker's metrics of deduplication, without their prefix.
func (c *windowed) expectMetrics(broker int32, want string) {
	c.t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(replica.WindowMetrics(c.brokers[broker].set))
	families, err := registry.Gather()
	must(c.t, err)

	var values []string
	for _, f := range families {
		value := f.Metric[0].GetCounter().GetValue() + f.Metric[0].GetGauge().GetValue()
		values = append(values, fmt.Sprint(strings.TrimPrefix(f.GetName(), "klamm_dedup_"), "=", value))
	}
	if got := strings.Join(values, " "); got != want {
		c.t.Errorf("broker %d has the metrics %q, want %q", broker, got, want)
	}
}

// windowModel says what a partition with a window stores.
type windowModel struct {
	accepted map[string]time.Time
	values   []string
	dropped  int64
}

func (m *windowModel) add(ids []string) {
	for _, id := range ids {
		if id != "-" && !strings.HasSuffix(id, "!") {
			if at, ok := m.accepted[id]; ok && time.Now().UnixMilli()-at.UnixMilli() < testWindow.Milliseconds() {
				m.dropped++
				continue
			}
			m.accepted[id] = time.Now()
		}
		m.values = append(m.values, id)
	}
}

func TestAPartitionStoresEachIDOncePerWindow(t *testing.T) {
	for seed := range uint64(6) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { compareWithWindowModel(t, seed) })
		})
	}
}

// compareWithWindowModel appends runs of batches, of which some are sent again and some refused, while time passes and
// leaders change.
func compareWithWindowModel(t *testing.T, seed uint64) {
	c := newWindowed(t, 1)
	random := rand.New(rand.NewPCG(seed, 0))
	m := windowModel{accepted: map[string]time.Time{}}
	producer := record.Producer{ID: 7}
	var last func() *replica.Produced // the idempotent producer's latest batch

	for range 120 {
		var entries []*replica.Produced
		refused := map[int]bool{}
		for i := range 1 + random.IntN(4) {
			var ids []string
			for range 1 + random.IntN(4) {
				id := strconv.Itoa(random.IntN(60))
				ids = append(ids, []string{id, id, id, id, id + "!", "-"}[random.IntN(6)])
			}

			o := record.BuilderOptions{Codec: []record.Codec{record.None, record.Snappy}[random.IntN(2)]}
			switch kind := random.IntN(8); {
			case kind == 0 && last != nil:
				entries = append(entries, last())
				continue
			case kind == 1 && last != nil:
				o.Producer = &record.Producer{ID: producer.ID, Sequence: producer.Sequence + 100}
				refused[i] = true
			case kind < 5:
				o.Producer = new(producer)
				producer.Sequence += int32(len(ids))
				last = func() *replica.Produced { return c.entry(o, ids...) }
				m.add(ids)
			default:
				m.add(ids)
			}
			entries = append(entries, c.entry(o, ids...))
		}

		must(t, c.try(entries...))
		for i, e := range entries {
			if (e.Entry.Err != nil) != refused[i] {
				t.Fatalf("batch %d: got the error %v, and should be refused: %t", i, e.Entry.Err, refused[i])
			}
		}

		time.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
		if random.IntN(8) == 0 {
			c.moveTo(1 + random.Int32N(3))
		}
	}

	time.Sleep(5 * time.Second)
	var dropped int64
	for _, b := range c.brokers {
		p := b.partition("t")
		dropped += p.Stats().Duplicates.Load()
		if got := b.values("t", p.Log().Bounds().End); !slices.Equal(got, m.values) {
			t.Fatalf("broker %d has\n%v, want\n%v", b.id, got, m.values)
		}
		if purged := p.Log().Compactor().Purged(); purged != 0 {
			t.Errorf("broker %d takes the gaps before offset %d for purges", b.id, purged)
		}
	}
	if dropped != m.dropped || dropped == 0 {
		t.Errorf("%d duplicates were counted, want %d", dropped, m.dropped)
	}
}

func TestADuplicateGetsTheOffsetOfItsOriginalOrOneWithoutARecord(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a", "b", "c")

		for _, step := range []struct {
			ids       []string
			producer  *record.Producer
			base, end int64
		}{
			{ids: []string{"b", "c"}, base: 1, end: 3},
			{ids: []string{"b"}, producer: &record.Producer{ID: 1}, base: 1, end: 4},
			{ids: []string{"c", "a"}, base: 4, end: 6},
			{ids: []string{"a", "d"}, base: 6, end: 8},
		} {
			e := c.entry(record.BuilderOptions{Producer: step.producer}, step.ids...)
			must(t, c.try(e))
			if end := c.leader("t").Log().Bounds().End; e.Entry.BaseOffset != step.base || end != step.end {
				t.Errorf("%v got offset %d, and the log ends at %d; want %d and %d",
					step.ids, e.Entry.BaseOffset, end, step.base, step.end)
			}
		}
	})
}

func TestADuplicateWaitsForItsOriginalAndALostOneLeavesNoID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a")
		time.Sleep(time.Second)

		c.cutFollowers()
		c.add("b")
		duplicate := c.add("b")
		time.Sleep(time.Second)
		if c.leader("t").Committed(-1, duplicate.Entry.LastOffset) {
			t.Fatal("a duplicate is acknowledged although no follower has its original")
		}

		// The election comes before the leader gives up on its followers, and commits the record alone.
		c.elect(1, 2, 1, 2, 3)
		synctest.Wait()

		c.reconnect()
		c.add("c")

		c.moveTo(1)
		c.add("a", "b", "c")
		c.expect("a c b")
	})
}

func TestAFailedAppendLeavesNoID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1, "min.insync.replicas=2")

		// Followers that can fetch would join the in-sync replicas again at once.
		c.cutFollowers()
		time.Sleep(time.Second)
		c.shrink(1, 1)
		if err := c.try(c.entry(record.BuilderOptions{}, "a")); !errors.Is(err, code.NotEnoughReplicas) {
			t.Fatalf("got %v", err)
		}

		c.reconnect()
		c.shrink(1, 1, 2, 3)
		c.add("a")
		c.expect("a")
	})
}

func TestALeaderRefusesIDsUntilItHasReadItsWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a")

		resume := replica.PauseLoads(c.brokers[2].set)
		c.moveTo(2)
		if err := c.try(c.entry(record.BuilderOptions{}, "a")); !errors.Is(err, code.NotEnoughReplicas) {
			t.Fatalf("got %v", err)
		}
		if _, err := c.leader("t").DeleteRecords(context.Background(), 1); err == nil {
			t.Fatal("the leader deletes records whose ids it has not read")
		}
		c.add("-")
		c.expectMetrics(1, "")
		c.expectMetrics(2, "dropped_records_total=0 early_evictions_total=0 ids=0 loading_partitions=1")

		resume()
		synctest.Wait()
		c.add("a", "b")
		c.expect("a - b")
		c.expectMetrics(2, "dropped_records_total=1 early_evictions_total=0 ids=2 loading_partitions=0")

		time.Sleep(2 * testWindow) // an idle partition releases its ids too
		c.expectMetrics(2, "dropped_records_total=1 early_evictions_total=0 ids=0 loading_partitions=0")
	})
}

func TestTheWindowIsReadWhenItIsTurnedOnWidenedOrPromoted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1, dedup.KeyWindow+"=0")
		c.add("a", "a")

		c.set(dedup.KeyWindow, "60000")
		c.add("a", "b")
		c.expect("a a b")

		time.Sleep(2 * time.Minute)
		c.set(dedup.KeyWindow, "600000")
		c.add("a", "b", "c")
		c.expect("a a b c")

		c.set(mirroring.KeyName, "m")
		c.set(mirroring.KeyName, "")
		c.add("a", "c")
		c.expect("a a b c")

		c.set(dedup.KeyWindow, "60000")
		c.add("a", "c")
		c.expect("a a b c a")

		c.set(dedup.KeyWindow, "0")
		c.add("a")
		c.expect("a a b c a a")
	})
}

func TestARestartedLeaderKnowsIDsAndSequenceNumbers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a", "b")
		must(t, c.try(c.entry(record.BuilderOptions{Producer: &record.Producer{ID: 1}}, "b", "a")))
		time.Sleep(time.Second)

		c.brokers[1].crash(1, false)
		c.brokers[1].start()
		time.Sleep(5 * time.Second)
		c.moveTo(1)

		late := c.entry(record.BuilderOptions{Producer: &record.Producer{ID: 1, Sequence: 3}}, "d")
		next := c.entry(record.BuilderOptions{Producer: &record.Producer{ID: 1, Sequence: 2}}, "a", "c")
		must(t, c.try(late, next))
		if !errors.Is(late.Entry.Err, code.OutOfOrderSequenceNumber) || next.Entry.Err != nil {
			t.Fatalf("got %v and %v", late.Entry.Err, next.Entry.Err)
		}
		if purged := c.leader("t").Log().Compactor().Purged(); purged != 0 {
			t.Errorf("recovery takes the gaps before offset %d for purges", purged)
		}
		c.expect("a b c")
	})
}

func TestAClockThatJumpsDoesNotChangeTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a")
		c.skew = 24 * time.Hour
		c.add("a", "ahead")
		c.skew = -24 * time.Hour
		c.add("a", "ahead", "behind")
		c.skew = 0
		c.add("a", "ahead", "behind", "b")

		c.moveTo(2)
		c.add("a", "ahead", "behind", "b")
		c.expect("a ahead behind b")

		// A timestamp in the future keeps neither the later ids, nor its own for longer than a window of this leader.
		time.Sleep(testWindow)
		c.moveTo(3)
		c.add("b")
		time.Sleep(testWindow)
		c.add("ahead")
		c.expect("a ahead behind b b ahead")
	})
}

func TestDeleteRecordsKeepsTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("old")
		time.Sleep(testWindow)
		c.add("-", "new", "-")
		time.Sleep(time.Second)

		if _, err := c.leader("t").DeleteRecords(context.Background(), -1); !errors.Is(err, code.PolicyViolation) {
			t.Fatalf("got %v", err)
		}
		if start := c.leader("t").Start(); start != 2 {
			t.Fatalf("the log starts at %d, want 2", start)
		}

		c.moveTo(2)
		if e := c.add("new"); e.Dropped != 1 {
			t.Fatal("the new leader accepts the id again")
		}

		time.Sleep(testWindow)
		if start, err := c.leader("t").DeleteRecords(context.Background(), -1); start != 4 || err != nil {
			t.Fatalf("after the window, got %d and %v", start, err)
		}
	})
}

func TestLaterDefaultsOfTheBrokersDoNotRemoveTheWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		for key, value := range map[string]string{
			"log.cleanup.policy": "compact,delete", "log.retention.bytes": "1", "log.retention.ms": "1000",
		} {
			c.apply(&wire.ConfigRecord{ResourceType: metadata.BrokerResource, Name: key, Value: &value})
		}

		if o := c.leader("t").Options(); o.Compact || o.RetentionBytes != -1 || o.RetentionMs != testWindow.Milliseconds() {
			t.Errorf("the log has compaction %t, retention.bytes=%d and retention.ms=%d", o.Compact, o.RetentionBytes, o.RetentionMs)
		}
	})
}

func TestBeyondTheLimitTheOldestIDsAreEvictedAndCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1, dedup.KeyMaxIDs+"=2")
		c.add("a", "b", "c")
		c.add(slices.Repeat([]string{"-"}, 50)...) // so that a new leader has to go further back
		c.expectMetrics(1, "dropped_records_total=0 early_evictions_total=1 ids=2 loading_partitions=0")
		if !strings.Contains(c.brokers[1].log.String(), "dedup_evicted_early") {
			t.Error("the eviction was not logged")
		}

		c.moveTo(2)
		if e := c.add("b", "c", "a"); e.Dropped != 2 {
			t.Errorf("%d records were dropped, want 2", e.Dropped)
		}
	})
}

func TestABusyPartitionGivesUpIDsWhenTheNodeHasTooMany(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.topic("busy", 2, 1, []int32{1}, "message.timestamp.type=LogAppendTime", dedup.KeyWindow+"=60000")
		synctest.Wait()
		replica.LimitIDs(c.brokers[1].set, 10)
		c.add("a", "b")

		busy := c.leader("busy")
		for i := range 100 {
			entries := []*replica.Produced{c.entry(record.BuilderOptions{}, strconv.Itoa(i))}
			must(t, busy.Append(entries, replica.AppendOptions{Acks: 1, Epoch: -1, Now: time.Now()}))
		}

		if n := busy.Stats().EarlyEvictions.Load(); n != 92 {
			t.Errorf("the busy topic has evicted %d ids, want 92", n)
		}
		c.add("a", "b")
		c.expect("a b")
	})
}

func TestTransactionalBatchesAreNeitherCheckedNorRemembered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 1)
		c.add("a")

		e := c.entry(record.BuilderOptions{Producer: &record.Producer{ID: 1}, Transactional: true}, "a", "b", "c")
		must(t, c.try(e))
		must(t, e.Entry.Err)
		c.add("b")

		c.moveTo(2)
		c.add("c")
		c.expect("a a b c b c")
	})
}

func TestARecordWithoutAKeyIsRefusedInAnotherPartitionThanItsIDs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newWindowed(t, 2)
		var home [2]string
		for i := range 20 {
			id := strconv.Itoa(i)
			home[dedup.Partition([]byte(id), 2)] = id
		}

		e := c.entry(record.BuilderOptions{}, home[0], home[1])
		must(t, c.try(e))
		if !errors.Is(e.Entry.Err, code.InvalidRecord) || len(e.RecordErrors) != 1 || e.RecordErrors[0].Index != 1 ||
			!strings.Contains(e.Entry.Err.Error(), "belongs in partition 1") {
			t.Fatalf("got %v and %v", e.Entry.Err, e.RecordErrors)
		}

		c.add(home[0], home[1]+"!", "-")
		c.expect(home[0] + " " + home[1] + "! -")
	})
}
