//go:build linux

package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/client/tiers"
)

// pass is one side's result in one round.
type pass struct {
	// acked is the rate until the last acknowledgement, and stored the rate until the store had all full objects.
	acked, stored float64
	// cpu is the node's CPU seconds for each GB.
	cpu float64
}

// side collects the passes of one side.
type side struct{ acked, stored, cpu samples }

func (s *side) add(p pass) {
	s.acked.add(p.acked)
	s.stored.add(p.stored)
	s.cpu.add(p.cpu)
}

// measureUploads compares a tiered topic with an untiered one, beside which this program uploads the same bytes.
func (b *bench) measureUploads(ctx context.Context) error {
	var alone, beside, tiered side
	for range *rounds {
		for _, s := range []struct {
			results *side
			write   func(context.Context, *node) (time.Time, error)
		}{{&alone, writeUntiered}, {&beside, b.writeBesidePuts}, {&tiered, writeTiered}} {
			p, err := b.timePass(ctx, b.newNode(1, *klamm, b.store.properties...), s.write)
			if err != nil {
				return err
			}
			s.results.add(p)
		}
	}

	const besidePuts = "untiered, beside plain PUTs"
	row("producer on a tiered topic", "%.0f MB/s", tiered.acked, besidePuts, beside.acked, "at least 0.9")
	row("the same until all is uploaded", "%.0f MB/s", tiered.stored, besidePuts, beside.stored, "at least 0.9")
	row("producer on a tiered topic", "%.0f MB/s", tiered.acked, "untiered, with an idle store", alone.acked, "")
	row("the node's CPU while it uploads", "%.2f s/GB", tiered.cpu, "untiered", alone.cpu, "")
	return nil
}

// measureUntiered compares nodes that only have an untiered topic, which is written and read.
func (b *bench) measureUntiered(ctx context.Context) error {
	var base, withStore side
	baseName, baseBinary := "a node without a store", *klamm
	if *against != "" {
		baseName, baseBinary = *against, *against
	}

	writeAndRead := func(ctx context.Context, n *node) (time.Time, error) {
		if _, err := writeUntiered(ctx, n); err != nil {
			return time.Time{}, err
		}
		_, err := consume(ctx, n.client, "t", *megabytes<<20/recordBytes)
		return time.Now(), err
	}
	for range *rounds {
		old, err := b.timePass(ctx, b.newNode(1, baseBinary), writeAndRead)
		if err != nil {
			return err
		}
		now, err := b.timePass(ctx, b.newNode(1, *klamm, b.store.properties...), writeAndRead)
		if err != nil {
			return err
		}
		base.add(old)
		withStore.add(now)
	}

	row("writing and reading an untiered topic", "%.0f MB/s", withStore.acked, baseName, base.acked, "about 1")
	row("the node's CPU for that", "%.2f s/GB", withStore.cpu, baseName, base.cpu, "about 1")
	return nil
}

// timePass runs write on a new node with an empty store. write returns when the last record was acknowledged.
func (b *bench) timePass(
	ctx context.Context, n *node, write func(context.Context, *node) (time.Time, error),
) (pass, error) {
	defer n.remove()
	if err := b.store.clear(ctx); err != nil {
		return pass{}, err
	}
	if err := n.start(ctx); err != nil {
		return pass{}, err
	}
	syscall.Sync() // what the last pass has left in the page cache would slow this one

	before, _, err := usage.Scheduling(n.pid())
	if err != nil {
		return pass{}, err
	}
	began := time.Now()
	acked, err := write(ctx, n)
	took := time.Since(began)
	after, _, usageErr := usage.Scheduling(n.pid())

	size := *megabytes << 20
	return pass{
		acked:  rate(size, acked.Sub(began)),
		stored: rate(size, took),
		cpu:    (after - before).Seconds() / (float64(size) / 1e9),
	}, errors.Join(err, usageErr)
}

func writeUntiered(ctx context.Context, n *node) (time.Time, error) {
	if err := n.createTopic(ctx, "t"); err != nil {
		return time.Time{}, err
	}
	err := produce(ctx, n, "t", *megabytes<<20, nil)
	return time.Now(), err
}

// writeTiered waits until only the last object is missing, which is not full.
func writeTiered(ctx context.Context, n *node) (time.Time, error) {
	if err := n.createTopic(ctx, "t", "remote.storage.enable=true"); err != nil {
		return time.Time{}, err
	}
	if err := produce(ctx, n, "t", *megabytes<<20, nil); err != nil {
		return time.Time{}, err
	}

	acked := time.Now()
	_, err := n.awaitTier(ctx, "t", func(p tiers.Partition) bool { return p.PendingBytes < objectBytes })
	return acked, err
}

// writeBesidePuts uploads an object from memory whenever as many bytes have been acknowledged.
func (b *bench) writeBesidePuts(ctx context.Context, n *node) (time.Time, error) {
	if err := n.createTopic(ctx, "t"); err != nil {
		return time.Time{}, err
	}

	full := make(chan int64, *megabytes<<20/objectBytes)
	uploaded := make(chan error)
	go func() {
		var err error
		for total := range full {
			err = errors.Join(err, b.store.Put(ctx, fmt.Sprint("plain/", total), bytes.NewReader(object), objectBytes))
		}
		uploaded <- err
	}()

	err := produce(ctx, n, "t", *megabytes<<20, func(total int64) {
		if total%objectBytes == 0 {
			full <- total
		}
	})
	acked := time.Now()
	close(full)
	return acked, errors.Join(err, <-uploaded)
}

// object is the content of each plain PUT.
var object = func() []byte {
	b := make([]byte, objectBytes)
	_, _ = rand.Read(b) // it never fails
	return b
}()
