package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/testing/sim/history"
)

// load is some clients that write down what they see.
type load struct {
	c          *Cluster
	seed       uint64
	topic      string
	id         [16]byte // the topic's
	partitions int32
	skipped    int64     // the sum of the partitions' start offsets
	producer   []kgo.Opt // for producers only
	padding    int       // the most random bytes after the value of a producer's record
	began      time.Time
	values     atomic.Int64
	acked      atomic.Int64
	clocks     [producers]atomic.Int64 // how far each producer's clock is ahead, in ms
	progress   progress

	mu      sync.Mutex // guards the fields below
	clients []*kgo.Client
	ops     []history.Op
	read    map[int64]bool // values that members of the group have polled
	done    map[int64]bool // values that members of the share group have accepted, perhaps in vain
	counted map[int64]bool // values that instances of the streams group have polled
}

// producers is how many clients produce.
const producers = 3

func (l *load) now() int64 { return int64(time.Since(l.began)) }

// note writes down an operation that ends now.
func (l *load) note(o history.Op) {
	o.End = l.now()
	l.add(o)
}

func (l *load) add(o history.Op) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.ops = append(l.ops, o)
}

func (l *load) key(partition int32) string { return keyOf(l.topic, partition) }

// keyOf returns the name of a partition in a history.
func keyOf(topic string, partition int32) string { return fmt.Sprintf("%s-%d", topic, partition) }

// client returns a client on a host of its own.
func (l *load) client(name string, opts ...kgo.Opt) *kgo.Client {
	cl, err := kgo.NewClient(append(l.options(name), opts...)...)
	if err != nil {
		panic(err) // the options are wrong
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clients = append(slices.DeleteFunc(l.clients, func(o *kgo.Client) bool { return o.Context().Err() != nil }), cl)
	return cl
}

// commands returns a client for the code of Klamm's commands.
func (l *load) commands(name string, opts ...kgo.Opt) *client.Client {
	cl := l.client(name, opts...)
	config, _ := client.NewConfig(nil, nil) // nothing is set, so nothing is invalid
	return &client.Client{Client: cl, Config: config, Admin: kadm.NewClient(cl), Timeout: 10 * time.Second, Now: time.Now}
}

// closeClients ends the calls of all clients. A record that may have been written is sent again without end otherwise, if the cluster
// never recovers.
func (l *load) closeClients() {
	l.mu.Lock()
	open := slices.Clone(l.clients)
	l.mu.Unlock()
	for _, cl := range open {
		cl.Close()
	}
}

// options are what all clients have in common.
func (l *load) options(name string) []kgo.Opt {
	connect := l.c.Net.dialer(name, l.c.Net.boot(name))
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, 2*time.Second) // a machine without power never answers, and requests queue up
		defer cancel()
		return connect(ctx, network, addr)
	}
	return []kgo.Opt{kgo.SeedBrokers(l.c.Servers()...), kgo.Dialer(dial), kgo.ClientID(name),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryBackoffFn(func(n int) time.Duration { return time.Duration(min(n, 10)) * 20 * time.Millisecond }),
		kgo.RequestTimeoutOverhead(5 * time.Second), kgo.RetryTimeout(20 * time.Second)}
}

// produce sends records until ctx ends, and then waits for all answers until patience ends.
func (l *load) produce(ctx, patience context.Context, process int) {
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	cl := l.client(fmt.Sprintf("producer%d", process), append([]kgo.Opt{kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5 * time.Second)}, l.producer...)...)
	defer cl.Close()
	for ctx.Err() == nil {
		value := l.values.Add(1)
		partition := r.Int32N(l.partitions)
		clock := time.Now().Add(time.Duration(l.clocks[process].Load()) * time.Millisecond)
		o := history.Op{Process: process, F: "send", Start: l.now()}
		cl.Produce(patience, &kgo.Record{Topic: l.topic, Partition: partition, Timestamp: clock, Value: l.padded(value, r)}, func(rec *kgo.Record, err error) {
			sent := history.Record{Key: l.key(partition), Offset: -1, Value: value, Time: clock.UnixMilli()}
			if o.Type = history.Info; err == nil {
				o.Type, sent.Offset = history.OK, rec.Offset
				l.acked.Add(1)
				l.progress.note(sent.Key, o.Start)
			}
			o.Send = []history.Record{sent}
			l.note(o)
		})
		// Records come in bursts, because it is cheaper to simulate silence.
		if r.IntN(8) == 0 {
			time.Sleep(time.Duration(r.IntN(3000)) * time.Millisecond)
		}
		time.Sleep(time.Duration(10+r.IntN(60)) * time.Millisecond)
	}
	_ = cl.Flush(patience)
}

// padded returns the bytes of a record that is no copy. Its padding cannot be compressed.
func (l *load) padded(value int64, r *rand.Rand) []byte {
	b := binary.AppendVarint(nil, value)
	if l.padding == 0 {
		return b
	}

	b = binary.AppendVarint(b, 0)
	for range r.IntN(l.padding) {
		b = append(b, byte(r.Uint32()))
	}
	return b
}

func (l *load) polled(f kgo.Fetches) (records []history.Record) {
	f.EachRecord(func(r *kgo.Record) {
		if !r.Attrs.IsControl() {
			records = append(records, recordOf(r))
		}
	})
	return records
}

func recordOf(r *kgo.Record) history.Record {
	v, n := binary.Varint(r.Value)
	from, _ := binary.Varint(r.Value[n:]) // 0 unless it is a copy
	return history.Record{Key: keyOf(r.Topic, r.Partition), Offset: r.Offset, Value: v, From: from, Time: r.Timestamp.UnixMilli()}
}

// without returns how many acknowledged records are not in a set of the load's.
func (l *load) without(set map[int64]bool) (n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range l.ops {
		if o := &l.ops[i]; o.F == "send" && o.Type == history.OK && !set[o.Send[0].Value] {
			n++
		}
	}
	return n
}

func (l *load) start() map[string]map[int32]kgo.Offset {
	all := map[int32]kgo.Offset{}
	for p := range l.partitions {
		all[p] = kgo.NewOffset().AtStart()
	}
	return map[string]map[int32]kgo.Offset{l.topic: all}
}

func (l *load) assigned(process int) {
	o := history.Op{Process: process, F: history.Assign, Type: history.OK, Start: l.now()}
	for p := range l.partitions {
		o.Keys = append(o.Keys, l.key(p))
	}
	l.note(o)
}

// follow reads all partitions as records arrive, until ctx ends.
func (l *load) follow(ctx context.Context, process int) {
	cl := l.client(fmt.Sprintf("consumer%d", process), kgo.ConsumePartitions(l.start()))
	defer cl.Close()
	l.assigned(process)
	for ctx.Err() == nil {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now()}
		if o.Poll = l.polled(cl.PollFetches(ctx)); len(o.Poll) > 0 {
			l.note(o)
		}
	}
}

// group commits offsets of a group, and reads them, until ctx ends.
func (l *load) group(ctx context.Context, process int) {
	cl := l.client(fmt.Sprintf("group%d", process))
	defer cl.Close()
	adm := kadm.NewClient(cl)
	name := fmt.Sprintf("g%d", process)
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for at := int64(1); ctx.Err() == nil; at++ {
		once, cancel := context.WithTimeout(ctx, 10*time.Second)
		o := history.Op{Process: process, F: "commit", Type: history.OK, Start: l.now(), Commits: []history.GroupOffset{{Group: name, Key: l.key(0), Offset: at}}}
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: l.topic, Partition: 0, At: at, LeaderEpoch: -1})
		if err := adm.CommitAllOffsets(once, name, offsets); err != nil {
			o.Type = history.Info
		} else {
			l.progress.note(offsetCommits, o.Start)
		}
		l.note(o)
		_ = l.noteCommitted(once, adm, process)
		cancel()
		time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
	}
}

// noteCommitted adds to the history what the group of a process has committed.
func (l *load) noteCommitted(ctx context.Context, adm *kadm.Client, process int) error {
	name := fmt.Sprintf("g%d", process)
	o := history.Op{Process: process, F: "offsets", Type: history.OK, Start: l.now()}
	offset, err := l.committed(ctx, adm, name, 0)
	if err != nil {
		return err
	}

	o.Committed = []history.GroupOffset{{Group: name, Key: l.key(0), Offset: offset}}
	l.note(o)
	return nil
}

// committed returns what a group has committed in a partition, or -1.
func (l *load) committed(ctx context.Context, adm *kadm.Client, group string, partition int32) (int64, error) {
	all, err := adm.FetchOffsets(ctx, group)
	if err != nil {
		return 0, err
	}
	if o, ok := all.Lookup(l.topic, partition); ok {
		return o.At, o.Err
	}
	return -1, nil
}

// watch asks for the ends of the partitions and for offsets by time, until ctx ends.
func (l *load) watch(ctx context.Context, process int) {
	cl := l.client(fmt.Sprintf("watcher%d", process))
	defer cl.Close()
	r := rand.New(rand.NewPCG(l.seed, uint64(process)))
	for ctx.Err() == nil {
		once, cancel := context.WithTimeout(ctx, 10*time.Second)
		o := history.Op{Process: process, F: "watch", Type: history.OK, Start: l.now()}
		if ends, err := kadm.NewClient(cl).ListEndOffsets(once, l.topic); err == nil {
			ends.Each(func(e kadm.ListedOffset) {
				if e.Err == nil {
					o.Bounds = append(o.Bounds, history.Bounds{Key: l.key(e.Partition), LeaderEpoch: e.LeaderEpoch, High: e.Offset, Stable: e.Offset})
				}
			})
			l.note(o)
		}
		o = history.Op{Process: process, F: "lookup", Type: history.OK, Start: l.now()}
		at := time.Now().Add(time.Duration(r.IntN(7200)-3600) * time.Second).UnixMilli()
		if found, err := kadm.NewClient(cl).ListOffsetsAfterMilli(once, at, l.topic); err == nil {
			found.Each(func(e kadm.ListedOffset) {
				if e.Err != nil {
					return
				}
				if e.Timestamp < 0 { // none was found, and this is the end
					e.Offset = -1
				}
				o.Lookups = append(o.Lookups, history.Lookup{Key: l.key(e.Partition), Time: at, Offset: e.Offset})
			})
			l.note(o)
		}
		cancel()
		time.Sleep(time.Duration(r.IntN(2000)) * time.Millisecond)
	}
}

// readAll reads everything that is there.
func (l *load) readAll(ctx context.Context, process int) error {
	cl := l.client("reader", kgo.ConsumePartitions(l.start()))
	defer cl.Close()
	ends, err := kadm.NewClient(cl).ListEndOffsets(ctx, l.topic)
	if err == nil {
		err = ends.Error()
	}
	if err != nil {
		return fmt.Errorf("the ends of the partitions: %w", err)
	}
	left := -l.skipped
	ends.Each(func(e kadm.ListedOffset) { left += e.Offset })
	l.assigned(process)
	for left > 0 {
		o := history.Op{Process: process, F: "poll", Type: history.OK, Start: l.now(), Final: true}
		f := cl.PollFetches(ctx)
		if ctx.Err() != nil {
			return fmt.Errorf("%d records cannot be read: %w", left, ctx.Err())
		}
		o.Poll = l.polled(f)
		left -= int64(len(o.Poll))
		l.note(o)
	}
	return nil
}

// inSync reports which partition is moving or has a replica that is not in sync, or which voter is missing or behind. An empty
// string means that everything is well.
func (l *load) inSync(ctx context.Context, cl *kgo.Client) string {
	once, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	topics, err := kadm.NewClient(cl).ListTopicsWithInternal(once)
	if err != nil {
		return "no metadata: " + err.Error()
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Err != nil || p.Leader < 0 || len(p.ISR) < len(p.Replicas) {
				return fmt.Sprintf("%s-%d has the leader %d and the ISR %v of %v: %v", t.Topic, p.Partition, p.Leader, p.ISR, p.Replicas, p.Err)
			}
		}
	}
	moves, err := kadm.NewClient(cl).ListPartitionReassignments(once, topics.TopicsSet())
	if err != nil {
		return "nobody lists the moves: " + err.Error()
	}
	if pending := moves.Sorted(); len(pending) > 0 {
		return fmt.Sprintf("%s-%d is still moving: %+v", pending[0].Topic, pending[0].Partition, pending[0])
	}
	all, err := voters(once, cl)
	if err != nil {
		return "nobody describes the quorum: " + err.Error()
	}
	end := int64(0)
	for _, v := range all {
		end = max(end, v.LogEndOffset)
	}
	for _, v := range all {
		if len(all) < 3 || v.LogEndOffset < end-10 {
			return fmt.Sprintf("the metadata log ends at %d, and of its %d voters, node %d has it up to %d", end, len(all), v.ReplicaID, v.LogEndOffset)
		}
	}
	return ""
}

// voters returns the nodes that vote, with the directories that they vote with.
func voters(ctx context.Context, cl *kgo.Client) ([]kmsg.DescribeQuorumResponseTopicPartitionReplicaState, error) {
	q, err := describeQuorum(ctx, cl)
	if err != nil {
		return nil, err
	}
	return q.CurrentVoters, nil
}

// describeQuorum returns the state of the metadata log.
func describeQuorum(ctx context.Context, cl *kgo.Client) (*kmsg.DescribeQuorumResponseTopicPartition, error) {
	q, topic := kmsg.NewPtrDescribeQuorumRequest(), kmsg.NewDescribeQuorumRequestTopic()
	topic.Topic, topic.Partitions = "__cluster_metadata", []kmsg.DescribeQuorumRequestTopicPartition{kmsg.NewDescribeQuorumRequestTopicPartition()}
	q.Topics = append(q.Topics, topic)
	a, err := q.RequestWith(ctx, cl)
	switch {
	case err != nil:
		return nil, err
	case a.ErrorCode != 0:
		return nil, kerr.ErrorForCode(a.ErrorCode)
	case len(a.Topics) != 1 || len(a.Topics[0].Partitions) != 1:
		return nil, errors.New("the response is not about the metadata log")
	}
	p := &a.Topics[0].Partitions[0]
	return p, kerr.ErrorForCode(p.ErrorCode)
}
