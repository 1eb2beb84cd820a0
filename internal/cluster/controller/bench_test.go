//go:build unix

package controller

import (
	"fmt"
	"maps"
	"syscall"
	"testing"
	"time"

	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// BenchmarkDecisions measures decisions, and their application to the image, as clusters grow. Each run of a decision begins with
// the same image and sessions. log-B is what it writes to the metadata log, and snapshot-B the size of all metadata.
func BenchmarkDecisions(b *testing.B) {
	for _, brokers := range []int32{3, 30, 300} {
		for _, partitions := range []int32{1_000, 10_000, 100_000} {
			b.Run(fmt.Sprintf("brokers=%d/partitions=%d", brokers, partitions), func(b *testing.B) { benchmarkDecisions(b, brokers, partitions) })
		}
	}
}

func benchmarkDecisions(b *testing.B, brokers, partitions int32) {
	c := newCluster(b, 1)
	for id := range brokers {
		c.register(id, 1, -1, true, "")
	}
	c.env.Now = c.env.Now.Add(time.Minute)
	run := func(name string, decide Decision) {
		before := *c.env.Sessions
		var recs []metadata.Record
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			start := cpu()
			for b.Loop() {
				*c.env.Sessions = Sessions{last: maps.Clone(before.last), since: maps.Clone(before.since), lost: maps.Clone(before.lost), disks: maps.Clone(before.disks)}
				var err error
				if recs, _, err = decide(c.img, c.env); err != nil {
					b.Fatal(err)
				}
				if len(recs) == 0 {
					continue
				}
				if _, _, err := c.img.Apply(recs, 1<<40, 1); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(cpu()-start)/float64(b.N), "cpu-ns/op")
			b.ReportMetric(float64(size(recs)), "log-B")
		})
		c.decide(decide)
	}
	upkeep := func(img *metadata.Image, env *Env) ([]metadata.Record, wire.Message, error) {
		recs, _ := Upkeep(img, env)
		return recs, nil, nil
	}
	// As many topics as there are with 100 partitions each.
	q := &wire.CreateTopicsRequest{}
	for i := range partitions / 100 {
		q.Topics = append(q.Topics, wire.CreateTopicsRequestCreatableTopic{Name: fmt.Sprint("topic", i), NumPartitions: 100, ReplicationFactor: 3})
	}
	run("create", createTopics(q, Asker{}))
	b.Run("snapshot", func(b *testing.B) {
		var all []metadata.Record
		for b.Loop() {
			all = all[:0]
			c.img.Snapshot(func(r metadata.Record) { all = append(all, r) })
		}
		b.ReportMetric(float64(size(all)), "snapshot-B")
	})
	run("rest", upkeep)
	heartbeat := &wire.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: c.img.Broker(1).Epoch, CurrentMetadataOffset: 1 << 40}
	b.Run("heartbeat", func(b *testing.B) {
		for b.Loop() {
			if !Idle(c.img.Broker(1), heartbeat) {
				b.Fatal("a heartbeat needs a decision, although all is well")
			}
			c.env.Sessions.Renew(1, heartbeat.BrokerEpoch, c.env.Now)
		}
	})
	run("fence", Observe([]Health{{Broker: 1, Epoch: heartbeat.BrokerEpoch}}))
	// The broker is back and in sync everywhere.
	c.register(1, 2, heartbeat.BrokerEpoch, true, "")
	var back []metadata.Record
	for t := range c.img.Topics() {
		for n, p := range t.Partitions {
			if len(p.ISR) < len(p.Replicas) {
				r := wire.NewPartitionChangeRecord()
				r.TopicId, r.PartitionId, r.Isr = t.ID, int32(n), p.Replicas
				back = append(back, r)
			}
		}
	}
	c.apply(back)
	c.env.Now = c.env.Now.Add(time.Minute)
	run("return", upkeep)
}

// cpu returns the processor time of this process, which depends less on how busy the machine is than the time does.
func cpu() int64 {
	var r syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &r)
	return r.Utime.Nano() + r.Stime.Nano()
}

// size returns how many bytes records take in the metadata log, without the headers of their batches.
func size(recs []metadata.Record) (n int) {
	for _, r := range recs {
		n += len(metadata.AppendRecord(nil, r))
	}
	return n
}
