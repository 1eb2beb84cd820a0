package kafka_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm"
)

var codecs = []kgo.CompressionCodec{
	kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

func TestRecordsArriveOnceAndInOrderWhenRequestsFail(t *testing.T) {
	withBroker(t, modelProtocols, func(c *cluster) {
		faults := []klamm.Fault{
			{API: "Produce", DropAnswer: true},
			{API: "Produce", DropRequest: true},
			{API: "Produce", Error: "NOT_LEADER_OR_FOLLOWER"},
			{API: "Produce", Error: "NOT_ENOUGH_REPLICAS"},
			{API: "Produce", Error: "UNKNOWN_TOPIC_ID"},
			{API: "Produce", Delay: time.Minute},
			{API: "AddPartitionsToTxn", DropAnswer: true},
			{API: "AddPartitionsToTxn", Error: "CONCURRENT_TRANSACTIONS"},
			{API: "EndTxn", DropAnswer: true},
			{API: "EndTxn", Error: "CONCURRENT_TRANSACTIONS"},
			{API: "Metadata", Error: "LEADER_NOT_AVAILABLE"},
		}

		c.compareWithModel(passes()*len(faults), func(step int) (undo func()) {
			fault := faults[step%len(faults)]
			fault.Times = 2
			return c.inject(fault)
		})
	})
}

func TestRecordsArriveOnceAndInOrderWhenNodesFail(t *testing.T) {
	withEach(t, modelProtocols, func(c *cluster) {
		nodes := c.startNodes(3)
		c.compareWithModel(passes()*3, func(step int) (undo func()) {
			id := int32(1 + step%3)
			nodes.PowerOff(id)

			return func() {
				nodes.Start(id)
				nodes.InSync(c, "a")
				nodes.InSync(c, "b")
				if c.protocol.isTransactional() {
					nodes.InSync(c, "__transaction_state")
				}
			}
		})
	})
}

// Random faults hit any of the batches in flight, so that the later ones arrive behind a gap or are repeated.
func TestPipelinedBatchesArriveOnceAndInOrder(t *testing.T) {
	withBroker(t, []protocol{pipelined}, func(c *cluster) {
		c.maxBatchBytes = batchBytes * 3 / 4
		faults := []klamm.Fault{{DropAnswer: true}, {DropRequest: true}, {Error: "NOT_ENOUGH_REPLICAS"}, {Error: "REQUEST_TIMED_OUT"}}
		for i, fault := range faults {
			fault.API = "Produce"
			fault.Probability = 0.04
			fault.Seed = uint64(i)
			c.inject(fault)
		}

		c.compareWithModel(passes()*12, func(int) (undo func()) { return func() {} })
	})
}

// passes returns how often a test goes through its faults.
func passes() int {
	if testing.Short() {
		return 1
	}
	return 3
}

// compareWithModel writes random transactions, each with a fault in its middle. Every fourth one is aborted, or left to the next
// writer, which has another codec. Without transactions, all records count.
func (c *cluster) compareWithModel(steps int, disturb func(step int) (undo func())) {
	rng := rand.New(rand.NewPCG(1, uint64(c.protocol)))
	want := map[place][]string{} // by partition
	writers := []*writer{c.open()}

	for step := range steps {
		w := writers[len(writers)-1]
		records := appendRandom(w, rng)
		undo := disturb(step)
		records = append(records, appendRandom(w, rng)...)

		isLast := step%4 == 3
		if !isLast || !c.protocol.isTransactional() {
			c.must(w.Commit(c.Context()))
			addToModel(want, records)
		} else if rng.IntN(2) == 0 {
			c.must(w.Abort(c.Context()))
		}

		undo()
		if isLast {
			w.Close()
			writers = append(writers, c.openWith(codecs[len(writers)%len(codecs)]))
		}
	}

	records := c.committed("a", "b")
	for _, r := range records {
		at := place{r.Topic, r.Partition, r.Offset}
		if !slices.ContainsFunc(writers, func(w *writer) bool { return w.told[at] == r.Timestamp.UnixMilli() }) {
			c.Fatalf("no writer has reported the record at %v", at)
		}
	}

	got := map[place][]string{}
	addToModel(got, records)
	for at := range want {
		if !slices.Equal(got[at], want[at]) {
			c.Errorf("%v has %d records, which differ from the %d of the model", at, len(got[at]), len(want[at]))
		}
	}
}

func addToModel(model map[place][]string, records []*kgo.Record) {
	for _, r := range records {
		at := place{topic: r.Topic, partition: r.Partition}
		if r.Partition < 0 {
			at.partition = partitionByKey(r, writtenPartitions)
		}

		text := fmt.Sprintf("%d %q %t %q %t %q", r.Timestamp.UnixMilli(), r.Key, r.Key == nil, r.Value, r.Value == nil, r.Headers)
		model[at] = append(model[at], text)
	}
}

// appendRandom appends more than the writer's buffer holds.
func appendRandom(w *writer, rng *rand.Rand) (records []*kgo.Record) {
	part := func() []byte {
		if rng.IntN(8) == 0 {
			return nil
		}
		return bytes.Repeat(fmt.Append(nil, rng.Int32()), rng.IntN(60))
	}

	for range 200 + rng.IntN(100) {
		r := &kgo.Record{
			Topic:     []string{"a", "b"}[rng.IntN(2)],
			Partition: -1,
			Timestamp: time.Now().Add(-time.Duration(rng.Int64N(int64(time.Hour)))),
			Key:       part(),
			Value:     part(),
		}
		if r.Key == nil {
			r.Partition = rng.Int32N(writtenPartitions)
		}
		if rng.IntN(8) == 0 {
			r.Headers = []kgo.RecordHeader{{Key: string(part()), Value: part()}, {Key: "second"}}
		}

		w.Append(w.ctx, w.topics[r.Topic], r)
		records = append(records, r)
	}
	return records
}
