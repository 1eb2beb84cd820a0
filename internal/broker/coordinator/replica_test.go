package coordinator

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/klamm/klamm/internal/broker/replica"
	"github.com/klamm/klamm/internal/foundation/code"
	"github.com/klamm/klamm/internal/protocol/metadata"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/protocol/wire"
	"github.com/klamm/klamm/internal/storage/commitlog"
	"github.com/klamm/klamm/internal/storage/disk"
)

// onDisk runs f beside a coordinator whose one partition lies in a log directory of d.
func onDisk(t *testing.T, d *disk.Mem, f func(c *cluster, p *replica.Partition)) {
	logger := slog.New(slog.DiscardHandler)
	const path = "/data"
	if _, err := commitlog.ReadMeta(d, path); err != nil {
		if err := commitlog.InitDir(d, path, commitlog.Meta{ClusterID: "c", NodeID: self, DirectoryID: commitlog.NewDirectoryID()}); err != nil {
			t.Fatal(err)
		}
	}
	dir, err := commitlog.OpenDir(d, path, commitlog.DirOptions{Logger: logger, MinFree: -1, BallastBytes: -1})
	if err != nil {
		t.Fatal(err)
	}
	set := replica.New(replica.Config{
		NodeID: self, Dirs: []*commitlog.Dir{dir}, Codecs: record.NewCodecs(1), MaxLag: time.Minute, Logger: logger, Registerer: prometheus.NewRegistry(),
		TopicOptions: func(*metadata.Image, string) (commitlog.Options, error) {
			return commitlog.Options{SegmentBytes: 32 << 10, Compact: true, FlushBeforeAck: true, IndexIntervalBytes: 4096}, nil
		},
	})
	c := &cluster{t: t, image: metadata.New("c"), reg: prometheus.NewRegistry()}
	c.g = NewGroups(options(), Config{
		NodeID: self, Partitions: 50, Registerer: c.reg, Source: Replicas(set, OffsetsTopic),
		Codecs: record.NewCodecs(1), Logger: logger,
	})
	ctx, cancel := context.WithCancel(t.Context())
	stopped := make(chan error, 2)
	go func() { stopped <- dir.Run(ctx) }()
	go func() { stopped <- c.g.Run(ctx) }()
	image, delta, err := c.image.Apply([]metadata.Record{
		&wire.TopicRecord{Name: OffsetsTopic, TopicId: topicID},
		&wire.PartitionRecord{PartitionId: 0, TopicId: topicID, Replicas: []int32{self}, Isr: []int32{self}, Leader: self, LeaderEpoch: 1},
	}, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	set.Observe(delta, image)
	c.g.Observe(delta, image)
	p, err := set.Partition(OffsetsTopic, 0)
	if err != nil {
		t.Fatal(err)
	}
	f(c, p)
	cancel()
	<-stopped
	<-stopped
}

// eventually calls d until the shard is loaded.
func (c *cluster) eventually(groupID, topic string, partition int32) int64 {
	for deadline := time.Now().Add(2 * time.Minute); ; {
		body, err := c.g.Call(c.t.Context(), groupID, fetch(groupID, topic, partition))
		if err == nil {
			return body.(*wire.OffsetFetchResponseOffsetFetchResponseGroup).Topics[0].Partitions[0].CommittedOffset
		}
		if code.Of(err) != code.CoordinatorLoadInProgress || time.Now().After(deadline) {
			c.t.Fatal(err)
		}
	}
}

func TestAcknowledgedOffsetsSurviveAPowerFailure(t *testing.T) {
	d := disk.NewMem(1)
	states := []*disk.Mem{d}
	acked := map[string]int64{}
	onDisk(t, d, func(c *cluster, p *replica.Partition) {
		for i := range int64(4000) {
			id := fmt.Sprint("g", i%13)
			c.call(id, commit(id, "t", int32(i%5), i))
			acked[fmt.Sprint(id, " ", i%5)] = i
		}
		for seed := range uint64(6) {
			crashed := d.Clone(seed)
			crashed.Crash()
			states = append(states, crashed)
		}
	})
	for _, state := range states {
		onDisk(t, state, func(c *cluster, _ *replica.Partition) {
			for key, want := range acked {
				var id string
				var partition int32
				fmt.Sscan(key, &id, &partition)
				if got := c.eventually(id, "t", partition); got != want {
					t.Errorf("%s: %d is committed, %d was acknowledged", key, got, want)
				}
			}
		})
	}
}

func TestDamageOnDiskCostsOneCommitOnceTheLossIsAccepted(t *testing.T) {
	d := disk.NewMem(1)
	var killed *disk.Mem
	var file string
	var size int64
	onDisk(t, d, func(c *cluster, p *replica.Partition) {
		for i := range int64(10) {
			if i == 5 {
				size = p.Log().Size()
			}
			c.call("g", commit("g", "t", int32(i), i))
		}
		killed, file = d.Clone(1), p.Log().Segments()[0].Path
	})
	f, err := killed.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := f.WriteAt([]byte{0xee}, size+80); err != nil {
		t.Fatal(err)
	}
	// Otherwise the write-ahead log repairs it.
	if err := killed.Rename("data/klamm.wal", "data/lost"); err != nil && !errors.Is(err, fs.ErrNotExist) {
		t.Fatal(err)
	}
	onDisk(t, killed, func(c *cluster, p *replica.Partition) {
		if len(p.Log().Damage()) != 1 {
			t.Fatal(p.Log().Damage())
		}

		log := &onReplica{p: p}
		if err := log.Read(5, 1000, nil); !errors.Is(err, errDamaged) {
			t.Fatalf("before the loss is accepted, a load gets %v", err)
		}
		if _, err := c.g.Call(t.Context(), "g", fetch("g", "t", 0)); code.Of(err) != code.CoordinatorLoadInProgress {
			t.Fatalf("before the loss is accepted, a client gets %v", err)
		}

		accepting := p.Log().Options()
		accepting.UncleanLeaderElection = true
		p.Log().SetOptions(accepting)

		for i := range int64(10) {
			want := i
			if i == 5 {
				want = -1
			}
			if got := c.eventually("g", "t", int32(i)); got != want {
				t.Errorf("partition %d: %d is committed, want %d", i, got, want)
			}
		}

		// The snapshot is replicated before the first commit is answered, and the start moves before the second one is taken.
		c.call("g", commit("g", "t", 10, 10))
		c.call("g", commit("g", "t", 11, 11))
		c.call("g", commit("g", "t", 12, 12))
		if left := p.Log().Damage(); len(left) > 0 {
			t.Errorf("the log still has %v", left)
		}
		killed = killed.Clone(2)
	})

	onDisk(t, killed, func(c *cluster, _ *replica.Partition) {
		for _, i := range []int64{0, 4, 6, 12} {
			if got := c.eventually("g", "t", int32(i)); got != i {
				t.Errorf("after a restart, partition %d has %d", i, got)
			}
		}
	})
}
