//go:build linux

package main

import (
	"context"
	"errors"
	"math"
	"path/filepath"
	"syscall"
	"time"

	"github.com/klamm/klamm/interop/internal/rig"
)

// fault is something that goes wrong with one node, or with all.
type fault struct {
	name  string
	on    role
	needs func(rights) error // nil if every user may do it
	// begin does it. end undoes it as far as an operator would, and is called even after an error. The node may have
	// ended on its own then.
	begin func(ctx context.Context, c *cluster, n *node) error
	end   func(ctx context.Context, c *cluster, n *node) error
	hold  time.Duration // how long it lasts at least
	fresh bool          // old clients wait for answers from the node, so look how new ones fare
	short bool          // belongs to the suite that interop/run runs
	alone bool          // cannot be one of a pair
	first bool          // can only be the first of a pair, because it needs a cluster that works
	ends  bool          // the node may end itself, and is started again
	power int           // how many nodes lose power; page-cache topics may lose their tail if it is all of them
}

// role is what the node does that a fault is meant for.
type role int

const (
	leader     role = iota // leads partitions, but not the metadata quorum
	controller             // leads the metadata quorum, and partitions too
)

func needsNetwork(r rights) error { return r.network }
func needsDisk(r rights) error    { return r.disk }
func needsTrace(r rights) error   { return r.trace }

func revive(_ context.Context, _ *cluster, n *node) error  { return n.revive() }
func healNet(_ context.Context, c *cluster, n *node) error { return c.net.heal(n.id) }

// faults returns all of them, in the order in which they are run.
func faults() []fault {
	kill := func(_ context.Context, _ *cluster, n *node) error {
		if err := n.signal(syscall.SIGKILL); err != nil {
			return err
		}
		n.Kill()
		return nil
	}
	stop := func(_ context.Context, _ *cluster, n *node) error { return n.signal(syscall.SIGSTOP) }
	cont := func(_ context.Context, _ *cluster, n *node) error { return n.signal(syscall.SIGCONT) }
	// cut separates the node from its peers, in one direction or both. Clients still reach it.
	cut := func(received, sent bool, share float64) func(context.Context, *cluster, *node) error {
		return func(_ context.Context, c *cluster, n *node) error {
			var errs []error
			for _, peer := range c.nodes {
				if peer != n && received {
					errs = append(errs, c.net.drop(n.id, true, peer.id, share))
				}
				if peer != n && sent {
					errs = append(errs, c.net.drop(n.id, false, peer.id, share))
				}
			}
			return errors.Join(errs...)
		}
	}
	cutLink := func(_ context.Context, c *cluster, n *node) error {
		peer := n.id%len(c.nodes) + 1
		return errors.Join(c.net.drop(n.id, true, peer, 1), c.net.drop(n.id, false, peer, 1))
	}
	return []fault{
		{name: "kill-leader", begin: kill, end: revive, hold: time.Second, short: true},
		{name: "kill-controller", on: controller, begin: kill, end: revive, hold: time.Second, short: true},
		{name: "pause-leader", begin: stop, end: cont, hold: 4 * time.Second, fresh: true, short: true},
		{name: "pause-controller", on: controller, begin: stop, end: cont, hold: 4 * time.Second, fresh: true},
		{name: "restart", begin: restart, end: revive, short: true},
		{name: "restart-controller", on: controller, begin: restart, end: revive},
		{name: "rolling-restart", begin: rollingRestart, end: revive, alone: true},
		{name: "partition", needs: needsNetwork, begin: cut(true, true, 1), end: healNet, hold: 4 * time.Second, fresh: true},
		{
			name:  "partition-controller",
			on:    controller,
			needs: needsNetwork,
			begin: cut(true, true, 1),
			end:   healNet,
			hold:  4 * time.Second,
			fresh: true,
		},
		{
			name:  "deaf",
			needs: needsNetwork,
			begin: cut(true, false, 1),
			end:   healNet,
			hold:  4 * time.Second,
			fresh: true,
			short: true,
		},
		{name: "mute", needs: needsNetwork, begin: cut(false, true, 1), end: healNet, hold: 4 * time.Second, fresh: true},
		{
			name:  "deaf-controller",
			on:    controller,
			needs: needsNetwork,
			begin: cut(true, false, 1),
			end:   healNet,
			hold:  4 * time.Second,
			fresh: true,
		},
		{
			name:  "mute-controller",
			on:    controller,
			needs: needsNetwork,
			begin: cut(false, true, 1),
			end:   healNet,
			hold:  4 * time.Second,
			fresh: true,
		},
		{name: "one-link", on: controller, needs: needsNetwork, begin: cutLink, end: healNet, hold: 6 * time.Second},
		{name: "unplugged", needs: needsNetwork, end: healNet, hold: 4 * time.Second, fresh: true,
			begin: func(_ context.Context, c *cluster, n *node) error { return c.net.plug(n.id, false) }},
		{name: "packet-loss", needs: needsNetwork, begin: cut(true, true, .2), end: healNet, hold: 5 * time.Second},
		{name: "slow-link", needs: needsNetwork, end: healNet, hold: 5 * time.Second,
			begin: func(_ context.Context, c *cluster, n *node) error { return c.net.slow(n.id) }},
		traced("slow-fsync", "fsync,fdatasync:delay_enter=400000", revive),
		traced("fsync-error", "fsync,fdatasync:error=EIO", func(_ context.Context, _ *cluster, n *node) error {
			n.Kill() // a failed fsync is never forgotten while the process lives
			return n.start()
		}),
		{name: "full-disk", ends: true, needs: needsDisk, hold: 4 * time.Second,
			begin: func(_ context.Context, _ *cluster, n *node) error { return n.disk.fill() },
			end:   func(_ context.Context, _ *cluster, n *node) error { return errors.Join(n.disk.empty(), n.revive()) }},
		{name: "hung-disk", ends: true, needs: needsDisk, hold: 8 * time.Second, fresh: true,
			begin: func(_ context.Context, _ *cluster, n *node) error { return n.disk.freeze() },
			end:   func(_ context.Context, _ *cluster, n *node) error { return errors.Join(n.disk.thaw(), n.revive()) }},
		{name: "hung-disk-controller", on: controller, ends: true, needs: needsDisk, hold: 8 * time.Second, fresh: true,
			begin: func(_ context.Context, _ *cluster, n *node) error { return n.disk.freeze() },
			end:   func(_ context.Context, _ *cluster, n *node) error { return errors.Join(n.disk.thaw(), n.revive()) }},
		{name: "no-descriptors", hold: 4 * time.Second, begin: takeDescriptors, end: giveDescriptors},
		{name: "power-cut", power: 1, ends: true, needs: needsDisk, hold: 4 * time.Second, fresh: true, short: true,
			begin: func(_ context.Context, c *cluster, n *node) error { return cutPower(c, n) },
			end:   func(_ context.Context, c *cluster, n *node) error { return restorePower(c, n) }},
		{name: "power-cut-of-all", power: math.MaxInt, needs: needsDisk, alone: true,
			begin: func(_ context.Context, c *cluster, _ *node) error { return cutPower(c, c.nodes...) },
			end:   func(_ context.Context, c *cluster, _ *node) error { return restorePower(c, c.nodes...) }},
	}
}

// restart is a planned stop and start.
func restart(ctx context.Context, _ *cluster, n *node) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := n.stop(ctx); err != nil {
		return err
	}
	return n.start()
}

// rollingRestart restarts one node after another. Each waits until the replicas of the one before are in sync.
func rollingRestart(ctx context.Context, c *cluster, _ *node) error {
	for i, n := range c.nodes {
		if i > 0 {
			if err := c.awaitInSync(ctx, time.Minute, c.watched...); err != nil {
				return err
			}
		}
		if err := restart(ctx, c, n); err != nil {
			return err
		}
	}
	return nil
}

// traced is a fault in the system calls of a process.
func traced(name, inject string, end func(context.Context, *cluster, *node) error) fault {
	var stop func()
	return fault{name: name, ends: true, needs: needsTrace, hold: 4 * time.Second,
		begin: func(ctx context.Context, c *cluster, n *node) (err error) {
			stop, err = rig.Inject(ctx, n.Pid(), inject, filepath.Join(c.o.dir, name+".strace"))
			return err
		},
		end: func(ctx context.Context, c *cluster, n *node) error {
			if stop != nil {
				stop()
			}
			return end(ctx, c, n)
		}}
}

// takeDescriptors lets the process open no more files and connections than it has now.
func takeDescriptors(ctx context.Context, c *cluster, n *node) error {
	open, err := rig.OpenDescriptors(n.Pid())
	if err != nil {
		return err
	}
	return rig.LimitDescriptors(n.Pid(), open)
}

func giveDescriptors(_ context.Context, _ *cluster, n *node) error {
	if n.Exited() != nil {
		return n.revive()
	}
	return rig.RestoreDescriptors(n.Pid())
}

// cutPower takes away the disks' unsynced data, the network and the processes, in this order, so that nobody notices
// the end of a process.
func cutPower(c *cluster, nodes ...*node) error {
	var errs []error
	for _, n := range nodes {
		if c.net.bridge != "" {
			errs = append(errs, c.net.plug(n.id, false))
		}
		errs = append(errs, n.disk.cutPower())
	}
	for _, n := range nodes {
		n.Kill()
	}
	return errors.Join(errs...)
}

func restorePower(c *cluster, nodes ...*node) error {
	var errs []error
	for _, n := range nodes {
		errs = append(errs, c.net.heal(n.id), n.disk.unmount(), n.disk.mount())
	}
	for _, n := range nodes {
		errs = append(errs, n.start())
	}
	return errors.Join(errs...)
}
