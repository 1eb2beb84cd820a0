//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/client/restore"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

// shape is the content of a cluster: one untiered topic.
type shape struct {
	partitions int32
	bytes      int64
}

// restoreCosts is what a shape costs. Times are in seconds, and memory is the growth of a node's peak in MB.
type restoreCosts struct {
	create, createMemory samples
	restore, memory      samples
	plain                samples
	// first and next are the kB of the first point, and of one after a single record.
	first, next samples
}

// measureRestores compares a restore with plain GETs, and with one of a tenth of the data or of the partitions.
func (b *bench) measureRestores(ctx context.Context) error {
	size := 2 * *megabytes << 20
	shapes := []shape{{4, size}, {4, size / 10}, {2000, 2000 * recordBytes}, {200, 200 * recordBytes}}
	costs := make([]restoreCosts, len(shapes))
	for i, s := range shapes {
		if err := b.measureShape(ctx, s, &costs[i]); err != nil {
			return fmt.Errorf("%d bytes in %d partitions: %w", s.bytes, s.partitions, err)
		}
	}

	speed := func(seconds samples) samples { return samples{float64(size) / 1e6 / seconds.median()} }
	row("a restore", "%.0f MB/s", speed(costs[0].restore), "plain GETs, written to the same disk", speed(costs[0].plain),
		"at least 0.7")
	for i, what := range map[int]string{0: fmt.Sprintf("%d MiB", size>>20), 2: "2,000 partitions"} {
		all, tenth := &costs[i], &costs[i+1]
		row("the first point of "+what, "%.2f s", all.create, "a tenth", tenth.create, "at most 10")
		row("its memory", "%.0f MB", all.createMemory, "a tenth", tenth.createMemory, "about 1")
		row("a restore of "+what, "%.2f s", all.restore, "a tenth", tenth.restore, "at most 10")
		row("its memory", "%.0f MB", all.memory, "a tenth", tenth.memory, "about 1")
		row("a point of "+what+" after one record", "%.0f kB", all.next, "the first point", all.first, "little")
	}
	return nil
}

func (b *bench) newSource() *node {
	return b.newNode(1, *klamm, append(slices.Clone(b.store.properties), points.KeyScope+"="+points.ScopeAll,
		tiering.KeySnapshotInterval+"=86400000")...)
}

func (b *bench) measureShape(ctx context.Context, s shape, costs *restoreCosts) error {
	if err := b.store.clear(ctx); err != nil {
		return err
	}
	cluster, err := b.takePoints(ctx, s, costs)
	if err != nil {
		return err
	}

	for range *rounds {
		if err := errors.Join(b.timeRestore(ctx, cluster, costs), b.timePlainGets(ctx, cluster, costs)); err != nil {
			return err
		}
	}
	return nil
}

// timeNode runs f, and adds its time and the growth of the node's peak of memory.
func timeNode(n *node, seconds, memory *samples, f func() error) error {
	syscall.Sync()
	before, err := usage.PeakMemory(n.pid())
	if err != nil {
		return err
	}

	began := time.Now()
	err = f()
	seconds.add(time.Since(began).Seconds())

	after, usageErr := usage.PeakMemory(n.pid())
	memory.add(float64(after-before) / 1e6)
	return errors.Join(err, usageErr)
}

// takePoints fills a cluster, and returns its id once it has two points.
func (b *bench) takePoints(ctx context.Context, s shape, costs *restoreCosts) (cluster string, err error) {
	n := b.newSource()
	defer n.remove()
	if err := n.start(ctx); err != nil {
		return "", err
	}
	if _, err := n.client.Admin.CreateTopic(ctx, s.partitions, 1, nil, "t"); err != nil {
		return "", err
	}
	if err := produce(ctx, n, "t", s.bytes, nil, kgo.RecordPartitioner(kgo.RoundRobinPartitioner())); err != nil {
		return "", err
	}

	n.stop() // which resets its peak of memory
	if err := n.start(ctx); err != nil {
		return "", err
	}
	var first backups.Point
	err = timeNode(n, &costs.create, &costs.createMemory, func() (err error) {
		first, err = backups.Create(ctx, n.client, backups.CreateOptions{Full: true})
		return err
	})
	if err != nil {
		return "", err
	}

	if err := n.client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("one")}).FirstErr(); err != nil {
		return "", err
	}
	next, err := backups.Create(ctx, n.client, backups.CreateOptions{})
	if err != nil {
		return "", err
	}
	costs.first.add(float64(first.Uploaded) / 1e3)
	costs.next.add(float64(next.Uploaded) / 1e3)

	described, err := n.client.Admin.BrokerMetadata(ctx)
	return described.Cluster, err
}

func (b *bench) timeRestore(ctx context.Context, cluster string, costs *restoreCosts) error {
	n := b.newNode(1, *klamm, append(slices.Clone(b.store.properties), points.KeyScope+"="+points.ScopeNone)...)
	defer n.remove()
	if err := n.start(ctx); err != nil {
		return err
	}

	return timeNode(n, &costs.restore, &costs.memory, func() error {
		result, err := restore.Cluster(ctx, n.client, restore.Options{From: cluster})
		if err == nil && len(result.Failures) > 0 {
			return result.Failures[0]
		}
		return err
	})
}

// timePlainGets reads the cluster's objects into four files, and syncs them.
func (b *bench) timePlainGets(ctx context.Context, cluster string, costs *restoreCosts) error {
	var all []objectstore.Object
	err := b.store.List(ctx, cluster+"/points/", func(o objectstore.Object) error {
		if strings.Contains(o.Key, "/data/") {
			all = append(all, o)
		}
		return nil
	})
	if err != nil {
		return err
	}

	dir, err := os.MkdirTemp(b.dir, "plain")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	syscall.Sync()

	var files errgroup.Group
	began := time.Now()
	for part := range slices.Chunk(all, len(all)/4+1) {
		files.Go(func() error { return b.getInto(ctx, filepath.Join(dir, filepath.Base(part[0].Key)), part) })
	}
	err = files.Wait()
	costs.plain.add(time.Since(began).Seconds())
	return err
}

func (b *bench) getInto(ctx context.Context, name string, objects []objectstore.Object) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer f.Close()

	var buffer []byte
	for _, o := range objects {
		buffer = slices.Grow(buffer[:0], int(o.Size))[:o.Size]
		if err := b.store.GetRange(ctx, o.Key, 0, buffer); err != nil {
			return err
		}
		if _, err := f.Write(buffer); err != nil {
			return err
		}
	}
	return f.Sync()
}
