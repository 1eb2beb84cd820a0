//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client/backups"
	"github.com/klamm/klamm/internal/foundation/cadence"
	"github.com/klamm/klamm/internal/protocol/points"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

const (
	// pointInterval is the time between two points, and pointPass how long producers are measured.
	pointInterval = 10 * time.Second
	pointPass     = 2 * pointInterval
	// waiters is the number of producers that each wait for the acknowledgement of one record of waiterBytes. They feel
	// a hold most.
	waiters     = 16
	waiterBytes = 4 << 10
	// pointObjectBytes is what a point writes and reads at a time by default.
	pointObjectBytes = 8 << 20
)

// measurePoints compares producers on three nodes that take points with those on nodes beside which this program uploads
// the same bytes.
func (b *bench) measurePoints(ctx context.Context) error {
	var with, beside, holds samples
	for range *rounds {
		for _, scope := range []string{points.ScopeNone, points.ScopeAll} {
			acked, held, err := b.pointsPass(ctx, scope)
			if err != nil {
				return err
			}

			if scope == points.ScopeAll {
				with.add(acked)
				holds = append(holds, held...)
			} else {
				beside.add(acked)
			}
		}
	}

	row("16 producers on three nodes, with a point every 10 s", "%.0f records/s", with, "no points, beside plain PUTs",
		beside, "at least 0.95")
	fmt.Printf("| their hold, median and longest | %.1f ms, %.1f ms | | | | |\n", holds.median(), slices.Max(holds))
	return nil
}

// pointsPass returns the records per second, and the holds in ms.
func (b *bench) pointsPass(ctx context.Context, scope string) (perSecond float64, holds samples, err error) {
	if err := b.store.clear(ctx); err != nil {
		return 0, nil, err
	}

	var nodes []*node
	for id := 1; id <= 3; id++ {
		n := b.newNode(id, *klamm, append(slices.Clone(b.store.properties), points.KeyScope+"="+scope,
			fmt.Sprint(tiering.KeySnapshotInterval, "=", pointInterval.Milliseconds()))...)
		defer n.remove()
		if err := n.start(ctx); err != nil {
			return 0, nil, err
		}
		nodes = append(nodes, n)
	}
	first := nodes[0]
	err = await(ctx, func() error {
		_, err := first.client.Admin.CreateTopic(ctx, waiters, 3, nil, "t")
		return err
	})
	if err != nil {
		return 0, nil, err
	}
	syscall.Sync()

	var acked atomic.Int64
	pass, cancel := context.WithTimeout(ctx, pointPass)
	defer cancel()
	work, running := errgroup.WithContext(pass)
	for partition := range int32(waiters) {
		work.Go(func() error { return writeAndWait(running, first, partition, &acked) })
	}
	if scope == points.ScopeNone {
		work.Go(func() error { return b.putLikePoints(running, &acked) })
	}
	if err := work.Wait(); !errors.Is(pass.Err(), context.DeadlineExceeded) {
		return 0, nil, err
	}

	listing, err := backups.List(ctx, first.client, "")
	if err != nil {
		return 0, nil, err
	}
	for _, p := range listing.Points {
		holds.add(1e3 * p.HoldSeconds)
	}
	return float64(acked.Load()) / pointPass.Seconds(), holds, nil
}

func writeAndWait(ctx context.Context, n *node, partition int32, acked *atomic.Int64) error {
	cl, err := n.connect(ctx, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()

	for {
		r := &kgo.Record{Topic: "t", Partition: partition, Value: object[:waiterBytes]}
		if err := cl.ProduceSync(ctx, r).FirstErr(); err != nil {
			return err
		}
		acked.Add(1)
	}
}

// putLikePoints uploads what was acknowledged, from memory, at the times at which the nodes would.
func (b *bench) putLikePoints(ctx context.Context, acked *atomic.Int64) error {
	for stored := int64(0); ; {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(cadence.Until(pointInterval)):
		}

		var puts errgroup.Group
		puts.SetLimit(4)
		for end := acked.Load() * waiterBytes; stored < end; {
			key, size := fmt.Sprint("plain/", stored), min(end-stored, pointObjectBytes)
			puts.Go(func() error { return b.store.Put(ctx, key, bytes.NewReader(object[:size]), size) })
			stored += size
		}
		if err := puts.Wait(); err != nil {
			return err
		}
	}
}
