//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/interop/internal/rig"
)

// This file has the faults of disks and of the store.

// loseStore puts a file in the place of the store's directory.
func (c *cluster) loseStore(context.Context) (remedy, error) {
	store, away := c.path("store"), c.path("store-away")
	if err := os.WriteFile(away, nil, 0o600); err != nil {
		return nil, err
	}

	swap := func(context.Context) error {
		return unix.Renameat2(unix.AT_FDCWD, store, unix.AT_FDCWD, away, unix.RENAME_EXCHANGE)
	}
	return swap, swap(context.Background())
}

// changeStore restarts a node with a store of its own.
func (c *cluster) changeStore(context.Context) (remedy, error) {
	restart := func(further ...string) error {
		c.nodes[victim].Stop()
		return c.launch(victim, further...)
	}

	if err := os.Mkdir(c.path("other-store"), 0o700); err != nil {
		return nil, err
	}
	mend := func(ctx context.Context) error { return errors.Join(restart(), c.awaitHealth(ctx)) }
	return mend, restart("rsm.config.storage.root=" + c.path("other-store"))
}

// damageSegment changes a byte of an old record, and then has its topic compacted.
func (c *cluster) damageSegment(ctx context.Context) (remedy, error) {
	if err := c.do(ctx, "topic create prices --assign 1 -c segment.bytes=1048576 --wait"); err != nil {
		return nil, err
	}
	if err := c.produce(ctx, "prices", 6, 500_000); err != nil {
		return nil, err
	}

	segment, err := os.OpenFile(filepath.Join(c.dataDir(1), "prices-0", fmt.Sprintf("%020d.log", 0)), os.O_WRONLY, 0)
	if err != nil {
		return nil, err
	}
	_, err = segment.WriteAt([]byte{1}, 1000)

	err = errors.Join(err, segment.Close(), c.do(ctx, "topic alter prices --set cleanup.policy=compact -y"))
	return c.running("topic delete prices -y"), err
}

// fillDisk is another program that writes to the small disk until it is full.
func (c *cluster) fillDisk(ctx context.Context) (remedy, error) {
	filler, err := os.Create(c.path("small", "filler"))
	if err != nil {
		return nil, err
	}

	step := make([]byte, smallDiskBytes/100)
	stopped := repeat(ctx, func() { _, _ = filler.Write(step) }) // the last writes fail

	return func(context.Context) error {
		stopped()
		return errors.Join(filler.Close(), os.Remove(filler.Name()))
	}, nil
}

// loseDisk takes a log directory away under a running node.
func (c *cluster) loseDisk(context.Context) (remedy, error) {
	away := c.path("small", "away")

	return func(ctx context.Context) error {
		c.nodes[victim].Stop()
		if err := os.Rename(away, c.smallDir()); err != nil {
			return err
		}
		return c.revive(ctx, victim)
	}, os.Rename(c.smallDir(), away)
}

// slowDisk makes the syncs of a node slow, while producers write to a partition that cannot move to another.
func (c *cluster) slowDisk(ctx context.Context) (remedy, error) {
	followers, err := c.followers(ctx)
	if err != nil {
		return nil, err
	}
	if err := c.do(ctx, fmt.Sprintf("topic create local --assign %d --wait", followers[0])); err != nil {
		return nil, err
	}
	for range 4 {
		if err := c.keepProducing(ctx, "local", 0, 500_000); err != nil {
			return nil, err
		}
	}

	// With much more, the node would take its disk for hung, and stop.
	restore, err := c.delaySyncs(ctx, followers[0], 600*time.Millisecond)
	return func(ctx context.Context) error {
		restore()
		return c.do(ctx, "topic delete local -y")
	}, err
}

// delaySyncs makes each fsync of a node take longer, until the result is called.
func (c *cluster) delaySyncs(ctx context.Context, id int, delay time.Duration) (restore func(), err error) {
	fault := fmt.Sprint("fsync,fdatasync:delay_enter=", delay.Microseconds())
	return rig.Inject(ctx, c.nodes[id].Pid(), fault, c.path("strace.log"))
}
