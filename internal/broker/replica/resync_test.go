package replica_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
)

// compacted is the configuration of a topic that purges tombstones and markers within seconds.
var compacted = []string{"cleanup.policy=compact", "segment.ms=200", "min.cleanable.dirty.ratio=0", "delete.retention.ms=500",
	"max.message.bytes=3000000"}

// compact runs a cleaner on the broker until its process ends.
func (b *broker) compact() {
	o := commitlog.CleanerOptions{Threads: 1, DedupeBytes: 1 << 16, LoadFactor: .9, Backoff: 200 * time.Millisecond}
	cleaner, err := commitlog.NewCleaner(replica.Dirs(b.set), o, nil)
	must(b.c.t, err)
	ctx, cancel := context.WithCancel(b.life)
	var wg sync.WaitGroup
	wg.Go(func() { _ = cleaner.Run(ctx) })
	b.c.t.Cleanup(func() { cancel(); wg.Wait() })
}

// put appends a record to topic t. An empty value is a tombstone.
func (b *broker) put(o record.BuilderOptions, key, value string) {
	b.c.t.Helper()
	w := record.NewBuilder(b.c.codecs, o)
	var v []byte
	if value != "" {
		v = []byte(value)
	}
	w.Append(time.Now().UnixMilli(), []byte(key), v)
	batch, err := w.Finish()
	must(b.c.t, err)
	e := &replica.Produced{Records: batch}
	must(b.c.t, b.partition("t").Append([]*replica.Produced{e}, replica.AppendOptions{Acks: 1, Internal: true, Epoch: -1, Now: time.Now()}))
	must(b.c.t, e.Entry.Err)
}

var (
	plain         = record.BuilderOptions{}
	transactional = record.BuilderOptions{Transactional: true, Producer: &record.Producer{ID: 7, Sequence: record.NoSequence}}
	megabyte      = strings.Repeat("v", 1<<20)
)

func (b *broker) endTransaction(commit bool) {
	b.c.t.Helper()
	must(b.c.t, b.partition("t").EndTransaction(b.c.t.Context(), replica.Marker{ProducerID: 7, Commit: commit}))
}

// churn writes for long enough that the cleaners purge all that they may.
func (b *broker) churn() {
	for range 20 {
		b.put(plain, "later", "v")
		time.Sleep(250 * time.Millisecond)
	}
}

// keys returns the keys of topic t that are neither deleted nor aborted.
func (b *broker) keys() string {
	b.c.t.Helper()
	p := b.partition("t")
	bounds := p.Log().Bounds()
	if bounds.FirstUnstable >= 0 {
		return fmt.Sprint("a transaction that is open since offset ", bounds.FirstUnstable)
	}
	keys := map[string]bool{}
	for rest := b.raw("t", bounds.End); len(rest) > 0; {
		batch, after, err := record.Next(rest)
		must(b.c.t, err)
		rest = after
		aborted, err := p.Log().Txns().Aborted(batch.BaseOffset(), batch.NextOffset())
		if err != nil {
			b.c.t.Fatal(err)
		}
		if batch.IsControl() || batch.IsTransactional() && len(aborted) > 0 {
			continue
		}
		must(b.c.t, batch.Each(b.c.codecs, 4<<20, func(r record.Record) error {
			if keys[string(r.Key)] = true; r.Value == nil {
				delete(keys, string(r.Key))
			}
			return nil
		}))
	}
	return fmt.Sprint(slices.Sorted(maps.Keys(keys)))
}

// agree waits until all replicas of topic t are in sync, and checks their keys.
func (c *cluster) agree(want string) {
	c.t.Helper()
	leader := c.leader("t")
	end := leader.Log().Bounds().End
	until(c.t, leader, "a full ISR", func() bool { return len(leader.ISR()) == len(c.brokers) })
	for _, b := range c.brokers {
		p := b.partition("t")
		until(c.t, p, "the end of the log", func() bool { return p.HighWatermark() == end })
		if got := b.keys(); got != want {
			c.t.Errorf("broker %d has %s, want %s", b.id, got, want)
		}
	}
}

func TestReplicaThatMissedAPurgeResyncs(t *testing.T) {
	for name, meanwhile := range map[string]func(c *cluster){
		"same leader":  func(*cluster) {},
		"other leader": func(c *cluster) { c.elect(1, 2, 1, 2) },
		"leader restarted": func(c *cluster) {
			c.brokers[1].crash(1, true)
			c.brokers[1].start()
			c.awaitISR(2)
			c.elect(1, 1, 1, 2)
		},
		"leader that only copied the compacted log": func(c *cluster) {
			c.reassign(1)
			c.reassign(all...)
			c.awaitISR(2)
			c.brokers[2].crash(1, false)
			c.brokers[2].start()
			c.awaitISR(2)
			c.elect(1, 2, 1, 2)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.topic("t", 1, 1, all, compacted...)
				leader := c.brokers[1]
				leader.compact()
				c.brokers[2].compact()
				leader.put(plain, "deleted", "v")
				leader.put(transactional, "aborted", "v")
				synctest.Wait()
				c.brokers[3].crash(1, false)
				time.Sleep(time.Hour)
				leader.put(plain, "deleted", "")
				leader.endTransaction(false)
				leader.put(transactional, "committed", "v")
				leader.endTransaction(true)
				leader.churn()
				if leader.partition("t").Log().Compactor().Purged() == 0 {
					t.Fatal("the absent replica keeps the leader from purging")
				}
				meanwhile(c)
				c.brokers[3].start()
				c.agree("[committed later]")
			})
		})
	}
}

func (c *cluster) awaitISR(n int) {
	c.t.Helper()
	leader := c.leader("t")
	until(c.t, leader, "the ISR", func() bool { return len(leader.ISR()) == n })
}

// reassign gives topic t other replicas, of which only broker 1 is in sync.
func (c *cluster) reassign(replicas ...int32) {
	r := wire.NewPartitionChangeRecord()
	r.TopicId, r.PartitionId, r.Leader = id(1), 0, 1
	r.Replicas, r.Isr, r.Directories = replicas, []int32{1}, make([]wire.UUID, len(replicas))
	c.apply(r)
}

func TestReplicaThatMissedNoPurgeKeepsItsLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all, compacted...)
		leader := c.brokers[1]
		leader.compact()
		leader.put(plain, "deleted", "")
		leader.churn()
		c.brokers[3].crash(1, false)
		time.Sleep(time.Hour)
		leader.churn()
		c.brokers[3].start()
		c.agree("[later]")
		if n := c.brokers[3].partition("t").Truncations(); n > 0 {
			t.Errorf("the log was emptied %d times", n)
		}
	})
}

func TestThrottledReplicaGetsTheTombstonesThatItNeeds(t *testing.T) {
	for _, failover := range []bool{false, true} {
		t.Run(fmt.Sprint("failover=", failover), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				c.configure("", "follower.replication.throttled.rate", "50000")
				c.topic("t", 1, 1, []int32{1, 2}, append(compacted, "follower.replication.throttled.replicas=0:3")...)
				leader := c.brokers[1]
				leader.compact()
				c.brokers[2].compact()
				leader.put(plain, "deleted", megabyte)
				leader.put(plain, "stays", megabyte)
				leader.put(plain, "early", "")
				leader.churn()
				c.reassign(all...)
				slow := c.brokers[3].partition("t")
				until(t, slow, "the first record", func() bool { return slow.Log().Bounds().End > 0 })
				c.awaitISR(2)
				leader.put(plain, "deleted", "")
				leader.churn()
				if failover {
					c.elect(1, 2, 1, 2)
				}
				time.Sleep(time.Minute)
				c.agree("[later stays]")
				if n := slow.Truncations(); n > 0 && !failover {
					t.Errorf("the copy started over %d times", n)
				}
			})
		})
	}
}

// The leader's log starts after the offset where the logs diverge, and before the end of the follower's.
func TestReplicaThatDivergesBeforeTheLeadersStartLeavesNoTransactionOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		c.topic("t", 1, 1, all)
		c.brokers[1].put(plain, "expired", "v")
		c.agree("[expired]")
		c.sever(1, true, 2, 3)
		synctest.Wait()
		for range 4 {
			c.brokers[1].put(transactional, "never committed", "v")
		}
		c.brokers[1].crash(1, false)
		leader := c.leader("t")
		id, _ := leader.Leader()
		for _, key := range []string{"expired", "expired", "stays"} {
			c.brokers[id].put(plain, key, "v")
		}
		until(t, leader, "the high watermark", func() bool { return leader.HighWatermark() == 4 })
		_, err := leader.DeleteRecords(t.Context(), 3)
		must(t, err)
		must(t, leader.AwaitStart(t.Context(), 3))
		c.brokers[1].start()
		c.agree("[stays]")
	})
}

// moveSlowly starts to move topic t to the other log directory of the only broker, and returns the source's path.
func (c *cluster) moveSlowly() (from string) {
	b := c.brokers[1]
	c.configure("", "replica.alter.log.dirs.io.max.bytes.per.second", "10000")
	from, to := b.path(0), b.path(1)
	if b.partition("t").Directory()[1] == 1 {
		from, to = to, from
	}
	must(c.t, b.set.Move(b.partition("t"), to))
	synctest.Wait()
	return from
}

func TestMoveBetweenDirectoriesKeepsKeysDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, 2)
		c.topic("t", 1, 1, []int32{1}, compacted...)
		b := c.brokers[1]
		b.compact()
		b.put(plain, "deleted", megabyte)
		b.put(plain, "stays", megabyte)
		from := b.partition("t").Directory()
		c.moveSlowly()
		b.put(plain, "deleted", "")
		b.churn()
		time.Sleep(5 * time.Minute)
		if b.partition("t").Directory() == from {
			t.Fatal("the move has not ended")
		}
		c.agree("[later stays]")
	})
}

func TestMoveBetweenDirectoriesIsThrottledAndCanBeCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClusterWith(t, 1, 2)
		c.topic("t", 1, 1, []int32{1})
		b := c.brokers[1]
		for range 10 {
			b.put(plain, "k", megabyte[:300_000]) // no whole number of them fills a chunk
		}
		p := b.partition("t")
		before := p.Directory()
		from := c.moveSlowly()
		time.Sleep(10 * time.Second)
		if _, _, size, moving := b.set.Moving(p); !moving || size > 1<<20 {
			t.Fatalf("moving is %v, with %d bytes copied", moving, size)
		}
		must(t, b.set.Move(p, from))
		time.Sleep(5 * time.Second)
		for _, d := range replica.Dirs(b.set) {
			if has := d.Has(p.Log().ID()); has != (d.Path() == from) || p.Directory() != before {
				t.Errorf("%s has the partition: %v", d.Path(), has)
			}
		}
	})
}
