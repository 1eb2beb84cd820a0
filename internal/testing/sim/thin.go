package sim

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// thinTopic is durable, and has min.insync.replicas=1. Its partitions begin with one, two and three replicas.
	thinTopic      = "thin"
	thinPartitions = 3
	// expiringTopic keeps its records for less time than a fault takes.
	expiringTopic = "expiring"
)

// thin is what a client has written to the thin topic. A record there may have a single copy, so some faults may lose it. The
// methods that other faults call do nothing on a nil *thin.
type thin struct {
	mu         sync.Mutex // guards partitions
	partitions [thinPartitions]thinPartition
}

type thinPartition struct {
	acked []thinRecord
	// excused is the time up to which records may be lost. It is math.MaxInt64 from the loss of what may have been the only copy,
	// until all replicas are in sync again.
	excused int64
	// moving says that a move was asked for since all replicas were last in sync.
	moving bool
}

// thinRecord is an acknowledged record, and when it was sent.
type thinRecord struct{ sent, offset, value int64 }

// write produces to the thin and the expiring topic until ctx ends, and then waits for all answers until patience ends.
func (t *thin) write(ctx, patience context.Context, l *load) {
	r := rand.New(rand.NewPCG(l.seed, 170))
	cl := l.client("thinproducer", kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(5*time.Second))
	defer cl.Close()
	for ctx.Err() == nil {
		value, sent := l.values.Add(1), l.now()
		record := &kgo.Record{Topic: thinTopic, Partition: r.Int32N(thinPartitions), Value: binary.AppendVarint(nil, value)}
		cl.Produce(patience, record, func(record *kgo.Record, err error) {
			if err != nil {
				return
			}
			l.progress.note(keyOf(thinTopic, record.Partition), sent)
			t.mu.Lock()
			defer t.mu.Unlock()
			p := &t.partitions[record.Partition]
			p.acked = append(p.acked, thinRecord{sent, record.Offset, value})
		})
		if r.IntN(3) == 0 {
			cl.Produce(patience, &kgo.Record{Topic: expiringTopic, Value: binary.AppendVarint(nil, value)}, nil)
		}
		time.Sleep(time.Duration(50+r.IntN(500)) * time.Millisecond)
	}
	_ = cl.Flush(patience)
}

// moved notes that a partition may get other replicas at any moment.
func (t *thin) moved(partition int32) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.partitions[partition].moving = true
}

// lose notes that a broker loses its data. inSync has the partitions whose replicas are all in sync.
func (t *thin) lose(broker int32, inSync kadm.PartitionDetails) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.partitions {
		p := &t.partitions[i]
		if d, ok := inSync[int32(i)]; !ok || p.moving || slices.Equal(d.Replicas, []int32{broker}) {
			p.excused = math.MaxInt64
		}
	}
}

// atRisk returns the partitions that may have lost their only up-to-date replica since all were last in sync.
func (t *thin) atRisk() (partitions []int32) {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.partitions {
		if t.partitions[i].excused == math.MaxInt64 {
			partitions = append(partitions, int32(i))
		}
	}
	return partitions
}

// healed notes that all replicas are in sync, so that nothing sent from now on may be lost.
func (t *thin) healed(now int64) {
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for i := range t.partitions {
		p := &t.partitions[i]
		p.excused, p.moving = min(p.excused, now), false
	}
}

// check returns an error unless a partition has each record that it must have, once and at its offset.
func (t *thin) check(partition int32, records []*kgo.Record) error {
	offsets := map[int64][]int64{} // by value
	for _, record := range records {
		value, _ := binary.Varint(record.Value)
		offsets[value] = append(offsets[value], record.Offset)
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	p := &t.partitions[partition]
	for _, want := range p.acked {
		if found := offsets[want.value]; want.sent > p.excused && !slices.Equal(found, []int64{want.offset}) {
			return fmt.Errorf("thin-lost: %s acknowledged the value %d, sent at %s, with offset %d, and has it at the offsets %v",
				keyOf(thinTopic, partition), want.value, time.Duration(want.sent), want.offset, found)
		}
	}
	return nil
}
