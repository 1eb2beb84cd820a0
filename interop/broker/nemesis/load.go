//go:build linux

package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	partitions = 4 // of each topic
	producers  = 2 // for each topic
	members    = 2 // of the group
	valueSize  = 100
	loader     = "load"  // user of the clients that log in, and their password
	outsider   = 1 << 20 // producer number of records that do not belong to the load
)

func allPartitions() (all []int32) {
	for p := range int32(partitions) {
		all = append(all, p)
	}
	return all
}

// value names a record by its producer, partition and place in their order.
func value(producer, partition, seq int) []byte {
	v := make([]byte, valueSize)
	binary.BigEndian.PutUint32(v, uint32(producer))
	binary.BigEndian.PutUint32(v[4:], uint32(partition))
	binary.BigEndian.PutUint64(v[8:], uint64(seq))
	for i := 16; i < valueSize; i++ {
		v[i] = byte(seq + i)
	}
	return v
}

// keyOf returns a key that no other record has, so that compaction rewrites the log and removes nothing.
func keyOf(value []byte) []byte { return value[:16] }

func parseValue(v []byte) (producer, partition, seq int, ok bool) {
	if len(v) != valueSize {
		return 0, 0, 0, false
	}
	seq = int(binary.BigEndian.Uint64(v[8:]))
	for i := 16; i < valueSize; i++ {
		if v[i] != byte(seq+i) {
			return 0, 0, 0, false
		}
	}
	return int(binary.BigEndian.Uint32(v)), int(binary.BigEndian.Uint32(v[4:])), seq, true
}

// load is steady idempotent producers and a consumer group for a few topics. They live through all faults.
type load struct {
	addrs   []string
	topics  []string
	ledgers []*ledger // by topic
	group   *group
	begun   time.Time
	stop    context.CancelFunc
	cancel  context.CancelFunc
	sending sync.WaitGroup
	reading sync.WaitGroup
	log     io.Writer // what the producers met, and when the faults began and ended

	mu   sync.Mutex // guards errs
	errs []error
}

// ledger is what the producers of one topic sent and were told.
type ledger struct {
	topic string

	mu      sync.Mutex // guards what follows
	offsets [producers][partitions][]int64
	last    [partitions]time.Time     // of the last acknowledgement
	gap     [partitions]time.Duration // the longest time between two, since watch
	gapEnd  [partitions]time.Time     // when it ended
	acked   int
	reset   int // times a client found that the cluster forgot what it had acknowledged
}

func (l *ledger) next(producer, partition int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	o := &l.offsets[producer][partition]
	*o = append(*o, -1)
	return len(*o) - 1
}

func (l *ledger) acknowledge(producer, partition, seq int, offset int64) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	l.offsets[producer][partition][seq] = offset
	l.acked++
	if gap := now.Sub(l.last[partition]); gap > l.gap[partition] {
		l.gap[partition], l.gapEnd[partition] = gap, now
	}
	l.last[partition] = now
}

// startLoad begins to produce and consume. The producers write to log what they met. login has the options of every
// second client.
func startLoad(
	ctx context.Context, addrs []string, login []kgo.Opt, log io.Writer, group string, topics ...string,
) (*load, error) {
	if login == nil {
		login = []kgo.Opt{kgo.SeedBrokers(addrs...)}
	}
	usual := [2][]kgo.Opt{dial(addrs...), append(dial(addrs...), login...)}
	l := &load{addrs: addrs, topics: topics, begun: time.Now(), log: log}
	ctx, l.cancel = context.WithCancel(ctx)
	var stop context.Context
	stop, l.stop = context.WithCancel(ctx)
	l.group = newGroup(group, topics)
	for i := range members {
		client, err := kgo.NewClient(slices.Concat(usual[i%2], l.group.options())...)
		if err != nil {
			l.close()
			return nil, err
		}
		l.reading.Go(func() { l.group.run(ctx, client) })
	}
	for _, t := range topics {
		led := &ledger{topic: t}
		l.ledgers = append(l.ledgers, led)
		for p := range producers {
			client, err := kgo.NewClient(append(slices.Clone(usual[p%2]),
				kgo.DefaultProduceTopic(t), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerLinger(0),
				kgo.MaxBufferedRecords(1<<20), kgo.ProducerBatchCompression(kgo.NoCompression()),
				kgo.ProduceRequestTimeout(time.Second),
				kgo.RecordRetries(1<<30), kgo.UnknownTopicRetries(-1),
				kgo.WithLogger(kgo.BasicLogger(log, kgo.LogLevelInfo, func() string {
					return fmt.Sprintf("%s producer %d of %s ", time.Now().UTC().Format(clock), p, t)
				})),
				kgo.ProducerOnDataLossDetected(func(string, int32) {
					led.mu.Lock()
					defer led.mu.Unlock()
					led.reset++
				}))...)
			if err != nil {
				l.close()
				return nil, err
			}
			l.sending.Go(func() { l.send(ctx, stop, client, led, p) })
		}
	}
	return l, nil
}

// clock is how the log tells the time, like the logs of the nodes.
const clock = "15:04:05.000"

func (l *load) note(format string, args ...any) {
	fmt.Fprintf(l.log, time.Now().UTC().Format(clock)+" "+format+"\n", args...)
}

func (l *load) fail(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.errs = append(l.errs, err)
}

// send produces a record every two milliseconds until stop, and then waits until all are acknowledged.
func (l *load) send(ctx, stop context.Context, client *kgo.Client, led *ledger, producer int) {
	defer client.Close()
	ticks := time.NewTicker(2 * time.Millisecond)
	defer ticks.Stop()
	for n := 0; stop.Err() == nil; n++ {
		<-ticks.C
		partition := n % partitions
		seq := led.next(producer, partition)
		v := value(producer, partition, seq)
		client.Produce(ctx, &kgo.Record{Partition: int32(partition), Key: keyOf(v), Value: v}, func(r *kgo.Record, err error) {
			if err == nil {
				led.acknowledge(producer, partition, seq, r.Offset)
			} else if ctx.Err() == nil {
				l.fail(fmt.Errorf("producer %d: record %d of %s-%d was refused: %w", producer, seq, led.topic, partition, err))
			}
		})
	}
	if err := client.Flush(ctx); err != nil {
		l.fail(fmt.Errorf("producer %d of %s did not get all answers: %w", producer, led.topic, err))
	}
}

// watch forgets the gaps so far.
func (l *load) watch() {
	now := time.Now()
	for _, led := range l.ledgers {
		led.mu.Lock()
		for p := range partitions {
			led.gap[p], led.last[p] = 0, now
		}
		led.mu.Unlock()
	}
}

// longestGap is the longest time without an acknowledgement of the worst partition since watch.
func (l *load) longestGap() (longest time.Duration) {
	for _, led := range l.ledgers {
		led.mu.Lock()
		for p := range partitions {
			l.note("%s-%d acknowledged nothing for %s until %s", led.topic, p, milliseconds(led.gap[p]),
				led.gapEnd[p].UTC().Format(clock))
			longest = max(longest, led.gap[p])
		}
		led.mu.Unlock()
	}
	return longest
}

// awaitAll returns when each partition has acknowledged something after t.
func (l *load) awaitAll(ctx context.Context, t time.Time, limit time.Duration) error {
	return retry(ctx, limit, func(context.Context) error {
		for _, led := range l.ledgers {
			led.mu.Lock()
			last := led.last
			led.mu.Unlock()
			for p := range last {
				if !last[p].After(t) {
					return fmt.Errorf("%s-%d has acknowledged nothing since %v", led.topic, p, last[p].Format("15:04:05.000"))
				}
			}
		}
		return nil
	})
}

// finish stops the producers and waits until everything is acknowledged.
func (l *load) finish(ctx context.Context) error {
	l.stop()
	sent := make(chan struct{})
	go func() { l.sending.Wait(); close(sent) }()
	select {
	case <-sent:
	case <-ctx.Done():
		l.cancel()
		<-sent
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(l.errs[:min(3, len(l.errs))]...)
}

func (l *load) close() {
	l.cancel()
	l.sending.Wait()
	l.reading.Wait()
}

// freshClient returns how long it takes until a client that starts now, or later, gets a record acknowledged by one
// partition. Old clients may wait for answers from a node that is gone, so only new ones show when the cluster works
// again.
func (l *load) freshClient(ctx context.Context, topic string, partition int32) (time.Duration, error) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	found := make(chan time.Duration, 1)
	var tries sync.WaitGroup
	defer tries.Wait()
	for {
		tries.Go(func() {
			try, cancelTry := context.WithTimeout(ctx, time.Second)
			defer cancelTry()
			client, err := kgo.NewClient(append(dial(l.addrs...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
				kgo.ProducerLinger(0), kgo.ProduceRequestTimeout(time.Second))...)
			if err != nil {
				return
			}
			defer client.Close()
			v := value(outsider, int(partition), rand.Int())
			record := &kgo.Record{Topic: topic, Partition: partition, Key: keyOf(v), Value: v}
			if client.ProduceSync(try, record).FirstErr() == nil {
				select {
				case found <- time.Since(begun):
				default:
				}
			}
		})
		select {
		case d := <-found:
			cancel()
			return d, nil
		case <-time.After(100 * time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("no fresh client could write to %s-%d for %v", topic, partition,
				time.Since(begun).Round(time.Second))
		}
	}
}

// group is consumers that must be given every record of all topics, in order.
type group struct {
	name   string
	topics []string

	mu   sync.Mutex // guards what follows
	ends map[string]*[partitions]int64
	gaps []string
}

func newGroup(name string, topics []string) *group {
	g := &group{name: name, topics: topics, ends: map[string]*[partitions]int64{}}
	for _, t := range topics {
		g.ends[t] = new([partitions]int64)
	}
	return g
}

func (g *group) options() []kgo.Opt {
	return []kgo.Opt{kgo.ConsumeTopics(g.topics...), kgo.ConsumerGroup(g.name), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.SessionTimeout(6 * time.Second), kgo.HeartbeatInterval(300 * time.Millisecond),
		kgo.AutoCommitInterval(200 * time.Millisecond),
		kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.BlockRebalanceOnPoll()} // what was polled is booked before another member may go on from there
}

// run books what one member is given: it may be given a record again, but must never skip one.
func (g *group) run(ctx context.Context, client *kgo.Client) {
	defer client.CloseAllowingRebalance()
	for ctx.Err() == nil {
		fetches := client.PollFetches(ctx)
		g.mu.Lock()
		fetches.EachPartition(func(p kgo.FetchTopicPartition) {
			ends := g.ends[p.Topic]
			if ends == nil { // an error of the client itself has no topic
				return
			}
			end := &ends[p.Partition]
			for _, r := range p.Records {
				if r.Offset > *end {
					g.gaps = append(g.gaps, fmt.Sprintf("%s-%d: offset %d came after %d", p.Topic, p.Partition, r.Offset, *end-1))
				}
				*end = max(*end, r.Offset+1)
			}
		})
		g.mu.Unlock()
		client.AllowRebalance()
	}
}

// await returns when the group was given everything up to ends.
func (g *group) await(ctx context.Context, topic string, ends []int64) error {
	return retry(ctx, time.Minute, func(context.Context) error {
		g.mu.Lock()
		defer g.mu.Unlock()
		if len(g.gaps) > 0 {
			return errors.New("the group skipped records: " + g.gaps[0])
		}
		if at := g.ends[topic][:]; !slices.Equal(at, ends) {
			return fmt.Errorf("the group was given %s up to %v, of %v", topic, at, ends)
		}
		return nil
	})
}
