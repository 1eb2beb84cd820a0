//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/klamm/klamm/internal/protocol/tiering"
	"github.com/klamm/klamm/internal/storage/objectstore"
)

const (
	tailTopic = "tail"
	// tailRecords are measured for each p99.
	tailRecords = 1500
)

// measureColdReads reads the offsets below end, which only the store has. That is many times the broker's cache, so
// each pass is cold.
func (b *bench) measureColdReads(ctx context.Context, n *node, end int64) error {
	sides := []func() (int64, error){
		func() (int64, error) { return consume(ctx, n.client, historyTopic, end) },
		func() (int64, error) { return b.getRanges(ctx) },
	}

	var rates [2]samples
	for range *rounds {
		for i, read := range sides {
			began := time.Now()
			bytes, err := read()
			if err != nil {
				return err
			}
			rates[i].add(rate(bytes, time.Since(began)))
		}
	}

	row("cold read", "%.0f MB/s", rates[0], "plain ranged GETs", rates[1], "at least 0.8")
	return nil
}

// getRanges reads all records in the store, one range after the other.
func (b *bench) getRanges(ctx context.Context) (bytes int64, err error) {
	buffer := make([]byte, rangeBytes)
	err = b.store.List(ctx, "", func(o objectstore.Object) error {
		if !strings.HasSuffix(o.Key, tiering.LogExtension) {
			return nil
		}
		for position := int64(0); position < o.Size; position += rangeBytes {
			into := buffer[:min(rangeBytes, o.Size-position)]
			if err := b.store.GetRange(ctx, o.Key, position, into); err != nil {
				return err
			}
			bytes += int64(len(into))
		}
		return nil
	})
	return bytes, err
}

// measureTail measures a consumer at the end of another topic. The store and the cold reader would run on other
// machines, so they get the lowest priority. The store keeps it from here on.
func (b *bench) measureTail(ctx context.Context, n *node, end int64) error {
	if err := errors.Join(n.createTopic(ctx, tailTopic), b.store.yield()); err != nil {
		return err
	}

	coldRead := func(ctx context.Context) error { return runColdReader(ctx, end) }
	plainGets := func(ctx context.Context) error {
		_, err := b.getRanges(ctx)
		return err
	}
	p99s, err := tailLatencies(ctx, n, nil, coldRead, plainGets)
	if err != nil {
		return err
	}

	const measure = "p99 of a tail consumer during a cold read"
	row(measure, "%.1f ms", p99s[1], "at rest", p99s[0], "below 2")
	row(measure, "%.1f ms", p99s[1], "during plain ranged GETs", p99s[2], "")
	return nil
}

// measureTailApart measures the machine's limit for measureTail. The cold read goes to another node, which also gets
// the lowest priority, so the tail consumer's node has nothing to do with it.
func measureTailApart(ctx context.Context, tail, cold *node, end int64) error {
	if err := yield(cold.pid()); err != nil {
		return err
	}

	p99s, err := tailLatencies(ctx, tail, nil, func(ctx context.Context) error { return runColdReader(ctx, end) })
	if err != nil {
		return err
	}

	row("p99 of a tail consumer during a cold read from another node", "%.1f ms", p99s[1], "at rest", p99s[0], "")
	return nil
}

// tailLatencies returns the p99s of a tail consumer with each of the backgrounds, which take turns.
func tailLatencies(ctx context.Context, n *node, backgrounds ...func(context.Context) error) ([]samples, error) {
	p99s := make([]samples, len(backgrounds))
	for range *rounds {
		for i, background := range backgrounds {
			p99, err := tailLatency(ctx, n, tailTopic, tailRecords, background)
			if err != nil {
				return nil, err
			}
			p99s[i].add(p99)
		}
	}
	return p99s, nil
}

// runColdReader reads the offsets below end in another process, so that its garbage does not delay the tail consumer.
func runColdReader(ctx context.Context, end int64) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	cmd := exec.CommandContext(ctx, self, fmt.Sprint("-port=", *port), fmt.Sprint("-read=", end))
	cmd.Stderr = os.Stderr
	if err := cmd.Start(); err != nil {
		return err
	}

	return errors.Join(yield(cmd.Process.Pid), cmd.Wait())
}

// yield lets a process run only on processors that would otherwise be idle. Its later threads inherit that.
func yield(pid int) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	for _, thread := range threads {
		id, _ := strconv.Atoi(thread.Name())
		if failed := unix.SchedSetAttr(id, &unix.SchedAttr{Policy: unix.SCHED_IDLE}, 0); !errors.Is(failed, unix.ESRCH) {
			err = errors.Join(err, failed)
		}
	}
	return err
}

// readCold is the process that runColdReader starts.
func readCold(ctx context.Context, end int64) error {
	reader, err := (&node{id: 1}).connect(ctx)
	if err != nil {
		return err
	}
	defer reader.Close()

	_, err = consume(ctx, reader, historyTopic, end)
	return err
}
