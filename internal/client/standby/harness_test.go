package standby_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/standby"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/testing/testcluster"
)

const (
	topic  = "orders"
	mirror = "west"

	isMirror  = mirroring.KeyName + "=" + mirror
	isStandby = mirroring.KeyStandby + "=true"
)

// compacted are the configs of a topic in which every batch has its own segment, and is cleaned at once.
var compacted = []string{"cleanup.policy=compact", "segment.ms=1", "min.cleanable.dirty.ratio=0"}

// world is a cluster in virtual time. Node 1 is its only voter, so that any of the others can be down.
type world struct {
	*testcluster.Cluster
	t  *testing.T
	cl *client.Client
}

func run(t *testing.T, nodes int, test func(w *world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := testcluster.StartWithOneVoter(t, nodes, "log.cleaner.backoff.ms=500", "transaction.state.log.num.partitions=1",
			"offsets.topic.num.partitions=1")
		cl := c.Client(t, kgo.MetadataMinAge(10*time.Millisecond))
		test(&world{Cluster: c, t: t, cl: &client.Client{Client: cl, Admin: kadm.NewClient(cl)}})
	})
}

func (w *world) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// create creates the topic with one partition. The first replica leads it.
func (w *world) create(replicas []int32, configs ...string) {
	w.t.Helper()
	asked := kmsg.CreateTopicsRequestTopic{
		Topic: topic, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
	}
	for _, c := range append([]string{"min.insync.replicas=1"}, configs...) {
		key, value, _ := strings.Cut(c, "=")
		asked.Configs = append(asked.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}

	q := kmsg.NewPtrCreateTopicsRequest()
	q.Topics = []kmsg.CreateTopicsRequestTopic{asked}
	a, err := q.RequestWith(w.t.Context(), w.cl)
	w.must(err)
	w.must(kerr.ErrorForCode(a.Topics[0].ErrorCode))
	w.InSync(w.t, topic)
}

// set changes keys of the topic, or removes those without a value.
func (w *world) set(configs ...string) {
	w.t.Helper()
	var changes []kadm.AlterConfig
	for _, c := range configs {
		if key, value, ok := strings.Cut(c, "="); ok {
			changes = append(changes, kadm.AlterConfig{Name: key, Value: &value})
		} else {
			changes = append(changes, kadm.AlterConfig{Name: key, Op: kadm.DeleteConfig})
		}
	}

	answers, err := w.cl.Admin.AlterTopicConfigs(w.t.Context(), changes, topic)
	w.must(err)
	w.must(answers[0].Err)
	w.idle()
}

// idle lets the metadata spread, and the cleaners do what they can.
func (w *world) idle() { time.Sleep(10 * time.Second) }

func (w *world) try(a mirroring.Append, batches ...[]byte) error {
	w.t.Helper()
	a.Mirror = mirror
	return w.AppendMirrored(w.t, w.cl.Client, topic, a, batches...)
}

// append sends the batches one by one, so that each can begin a segment.
func (w *world) append(end int64, batches ...[]byte) {
	w.t.Helper()
	for _, b := range batches {
		w.must(w.try(mirroring.Append{End: end}, b))
		end = record.Batch(b).NextOffset()
	}
}

func (w *world) raiseFloor(end, floor int64) {
	w.t.Helper()
	w.must(w.try(mirroring.Append{End: end, Floor: floor, HasFloor: true}))
	w.idle()
}

// keyed returns a batch with one record, whose timestamp begins a new segment in a compacted topic.
func keyed(producer, offset int64, key string) []byte {
	o := record.BuilderOptions{BaseOffset: offset}
	if producer >= 0 {
		o.Producer, o.Transactional = &record.Producer{ID: producer, Epoch: 3}, true
	}

	time.Sleep(10 * time.Millisecond)
	b := record.NewBuilder(nil, o)
	b.AppendRecord(record.Record{Offset: offset, Timestamp: time.Now().UnixMilli(), Key: []byte(key), Value: []byte("v")})
	batch, _ := b.Finish() // only codecs fail
	return batch
}

// plain returns a batch for each offset from one up to another. Their keys are the same.
func plain(from, to int64, key string) (batches [][]byte) {
	for offset := from; offset < to; offset++ {
		batches = append(batches, keyed(-1, offset, key))
	}
	return batches
}

func at(end int64) standby.Target { return standby.Target{Topic: topic, End: end} }

func (w *world) truncate(id string, end int64) {
	w.t.Helper()
	refused, err := standby.Truncate(w.t.Context(), w.cl, mirror, id, []standby.Target{at(end)})
	w.must(cmp.Or(err, refused[at(end)]))
}

// refuses expects Check and Truncate to refuse a target.
func (w *world) refuses(target standby.Target, passed bool, reason string) {
	w.t.Helper()
	checked, err := standby.Check(w.t.Context(), w.cl, mirror, []standby.Target{target})
	w.must(err)
	truncated, err := standby.Truncate(w.t.Context(), w.cl, mirror, "refused", []standby.Target{target})
	w.must(err)

	for _, err := range []error{checked[target], truncated[target]} {
		if err == nil || errors.Is(err, standby.ErrPassed) != passed || !strings.Contains(err.Error(), reason) {
			w.t.Errorf("%+v: got %v, want %q and passed=%t", target, err, reason, passed)
		}
	}
}

// read describes a replica as a consumer of committed records sees it: those records, and the start, last stable offset and
// high watermark.
func (w *world) read(ctx context.Context, broker int32) (string, error) {
	known, err := w.cl.Admin.ListTopics(ctx, topic)
	if err != nil {
		return "", err
	}
	starts, err := w.cl.Admin.ListStartOffsets(ctx, topic)
	if err = cmp.Or(err, starts.Error()); err != nil {
		return "", err
	}

	var got []string
	for offset := starts[topic][0].Offset; ; {
		part := kmsg.NewFetchRequestTopicPartition()
		part.FetchOffset, part.PartitionMaxBytes = offset, 1<<20
		q := kmsg.NewPtrFetchRequest()
		q.IsolationLevel = 1
		q.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic, TopicID: known[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{part}},
		}

		a, err := q.RequestWith(ctx, w.cl.Broker(int(broker)))
		if err != nil {
			return "", err
		}

		d := &a.Topics[0].Partitions[0]
		fetched, next := kgo.ProcessFetchPartition(
			kgo.ProcessFetchPartitionOpts{Offset: offset, IsolationLevel: kgo.ReadCommitted()}, d, kgo.DefaultDecompressor(), nil)
		if fetched.Err != nil {
			return "", fetched.Err
		}
		for _, r := range fetched.Records {
			got = append(got, fmt.Sprintf("%d%s", r.Offset, r.Key))
		}
		if next == offset {
			return fmt.Sprintf("%v %d/%d/%d", got, d.LogStartOffset, d.LastStableOffset, d.HighWatermark), nil
		}
		offset = next
	}
}

// expect waits until some replicas are as read describes them.
func (w *world) expect(want string, brokers ...int32) {
	w.t.Helper()
	for _, broker := range brokers {
		got, err := w.read(w.t.Context(), broker)
		for range 600 {
			if got == want {
				break
			}
			time.Sleep(100 * time.Millisecond)
			got, err = w.read(w.t.Context(), broker)
		}
		if got != want {
			w.t.Fatalf("broker %d has %s (%v), want %s", broker, got, err, want)
		}
	}
}

// quiet fails if a node has logged an event that a correct truncation never causes.
func (w *world) quiet() {
	w.t.Helper()
	for id, n := range w.Nodes {
		logged := func(event string) bool { return strings.Contains(n.Log.String(), event) }
		events := []string{"replica_truncation_refused", "failover_truncation_incomplete", "leadership_failed"}
		if i := slices.IndexFunc(events, logged); i >= 0 {
			w.t.Errorf("node %d has logged %s", id, events[i])
		}
	}
}

func (w *world) fails(err error, reason string) {
	w.t.Helper()
	if err == nil || !strings.Contains(err.Error(), reason) {
		w.t.Errorf("got %v, want an error with %q", err, reason)
	}
}
