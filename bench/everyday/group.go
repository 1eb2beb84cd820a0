//go:build linux

package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

// groupSize is the number of members. The topic gets as many partitions, unless the cell says otherwise.
const groupSize = 500

// group is consumers that share a topic, each with a client of its own.
type group struct {
	mu       sync.Mutex // guards the rest
	received int64
	err      error
	changed  chan struct{}
}

func classicGroup(ctx context.Context, l *load) ([]step, error) { return l.startGroup(ctx) }

func consumerGroup(ctx context.Context, l *load) ([]step, error) {
	return l.startGroup(ctx, kgo.ServerSideBalancer())
}

// startGroup returns a step that writes 1 MB, and waits until the members have read it. The unit is a record.
func (l *load) startGroup(ctx context.Context, options ...kgo.Opt) ([]step, error) {
	g := &group{changed: make(chan struct{}, 1)}

	// A member without records asks again after 500 ms, as Java's and librdkafka's do.
	options = append(options,
		kgo.ConsumerGroup(l.topic),
		kgo.ConsumeTopics(l.topic),
		kgo.FetchMaxWait(500*time.Millisecond),
	)
	for range groupSize {
		member, err := l.connect(options...)
		if err != nil {
			return nil, err
		}

		var polling sync.WaitGroup
		polling.Go(func() { g.consume(member) })
		l.onClose(func() {
			member.Close()
			polling.Wait()
		})
	}

	if err := await(ctx, l.checkBalanced); err != nil {
		return nil, err
	}

	producer, err := l.newProducer()
	return []step{func(ctx context.Context) (int, error) {
		written, err := l.send(ctx, producer, l.records.take(l.records.countIn(stepBytes)))
		if err != nil {
			return 0, err
		}
		return written, g.awaitReceived(ctx, l.written.Load())
	}}, err
}

// checkBalanced returns an error until all members have joined, and have their partitions.
func (l *load) checkBalanced(ctx context.Context) error {
	var state string
	var members int

	if l.workload == "group" {
		groups, err := l.cluster.admin.DescribeGroups(ctx, l.topic)
		if err != nil {
			return err
		}
		state, members = groups[l.topic].State, len(groups[l.topic].Members)
	} else {
		groups, err := l.cluster.admin.DescribeConsumerGroups(ctx, l.topic)
		if err != nil {
			return err
		}
		state, members = groups[l.topic].State, len(groups[l.topic].Members)
	}

	if state != "Stable" || members < groupSize {
		return fmt.Errorf("the group is %q with %d of %d members", state, members, groupSize)
	}
	return nil
}

func (g *group) consume(member *kgo.Client) {
	for {
		fetches := member.PollFetches(context.Background())
		if fetches.IsClientClosed() {
			return
		}

		g.mu.Lock()
		g.received += int64(fetches.NumRecords())
		if g.err == nil {
			g.err = fetches.Err()
		}
		g.mu.Unlock()

		cadence.Wake(g.changed)
	}
}

func (g *group) awaitReceived(ctx context.Context, want int64) error {
	for {
		g.mu.Lock()
		received, err := g.received, g.err
		g.mu.Unlock()

		if err != nil || received >= want {
			return err
		}

		select {
		case <-g.changed:
		case <-ctx.Done():
			return fmt.Errorf("the group has read %d of %d records: %w", received, want, ctx.Err())
		}
	}
}
