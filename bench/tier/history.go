//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/bench/internal/usage"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/tiers"
)

const (
	historyTopic = "history"
	// localBytes is the topic's local retention, and the size of its segments.
	localBytes = 64 << 20
)

// measureHistory fills one partition, and measures the start of its node, cold reads, and a move.
func (b *bench) measureHistory(ctx context.Context) error {
	properties := append(slices.Clone(b.store.properties),
		"remote.log.manager.task.interval.ms=1000", "log.retention.check.interval.ms=1000",
		"klamm.balancer.enable=false")
	n := b.newNode(1, *klamm, properties...)
	defer n.remove()
	if err := errors.Join(b.store.clear(ctx), n.start(ctx)); err != nil {
		return err
	}
	err := n.createTopic(ctx, historyTopic, "remote.storage.enable=true",
		fmt.Sprint("segment.bytes=", localBytes), fmt.Sprint("local.retention.bytes=", localBytes))
	if err != nil {
		return err
	}

	state, err := measureStarts(ctx, n)
	if err != nil {
		return err
	}
	if err := b.measureColdReads(ctx, n, state.LocalStart); err != nil {
		return err
	}
	if err := b.measureTail(ctx, n, state.LocalStart); err != nil {
		return err
	}

	target := b.newNode(2, *klamm, properties...)
	defer target.remove()
	if err := measureMove(ctx, n, target); err != nil {
		return err
	}
	return measureTailApart(ctx, n, target, state.LocalStart)
}

// measureStarts fills the partition to a tenth and then in full, and restarts the node at both sizes.
func measureStarts(ctx context.Context, n *node) (state tiers.Partition, err error) {
	var ready, memory [2]samples
	var remote [2]int64
	for i, total := range []int64{*history << 20 / 10, *history << 20} {
		if err := produce(ctx, n, historyTopic, total-state.End*recordBytes, nil); err != nil {
			return state, err
		}
		state, err = n.awaitTier(ctx, historyTopic, func(p tiers.Partition) bool {
			return p.PendingBytes < objectBytes && p.LocalBytes < 2*localBytes
		})
		if err != nil {
			return state, err
		}
		remote[i] = state.RemoteBytes

		for range 2**rounds - 1 {
			n.stop()
			syscall.Sync()
			if err := n.start(ctx); err != nil {
				return state, err
			}
			client.Sleep(ctx, time.Second) // so that what a leader does first is counted
			_, anonymous, err := usage.Memory(n.pid())
			if err != nil {
				return state, err
			}
			ready[i].add(n.readyIn.Seconds() * 1000)
			memory[i].add(float64(anonymous) / 1e6)
		}
	}

	little, much := fmt.Sprintf("%d MB", remote[0]/1e6), fmt.Sprintf("%d MB in the store", remote[1]/1e6)
	row("start with "+much, "%.0f ms", ready[1], little, ready[0], "about 1")
	row("anonymous memory with "+much, "%.1f MB", memory[1], little, memory[0], "about 1")
	return state, nil
}

// measureMove moves the partition to a new node, and counts all that this node has read meanwhile.
func measureMove(ctx context.Context, from, to *node) error {
	state, err := from.awaitTier(ctx, historyTopic, func(tiers.Partition) bool { return true })
	if err := errors.Join(err, to.start(ctx)); err != nil {
		return err
	}
	before, err := bytesRead(to.pid())
	if err != nil {
		return err
	}

	began := time.Now()
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign(historyTopic, 0, []int32{int32(to.id)})
	answers, err := from.client.Admin.AlterPartitionAssignments(ctx, move)
	if err := errors.Join(err, answers.Error()); err != nil {
		return err
	}
	_, err = to.awaitTier(ctx, historyTopic, func(p tiers.Partition) bool {
		return p.Leader == int32(to.id) && p.End == state.End
	})
	after, readErr := bytesRead(to.pid())
	if err := errors.Join(err, readErr); err != nil {
		return err
	}

	measure := fmt.Sprintf("bytes copied to move %d MB, in %.1f s", state.End*recordBytes/1e6,
		time.Since(began).Seconds())
	copied, local := samples{float64(after-before) / 1e6}, samples{float64(state.LocalBytes) / 1e6}
	row(measure, "%.1f MB", copied, "its local tail", local, "at most 1.1")
	return nil
}

// bytesRead returns what a process has read from sockets and files.
func bytesRead(pid int) (bytes int64, err error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	if err == nil {
		_, err = fmt.Sscanf(string(text), "rchar: %d", &bytes)
	}
	return bytes, err
}
