//go:build linux

package main

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
)

// connect returns a client that waits for a slow machine as long as a step may take. The caller must close it.
func (c *cluster) connect(ctx context.Context, options ...kgo.Opt) (*client.Client, error) {
	// The library does not repeat every request that it has sent to a seed which is down.
	var seeds []string
	for id, node := range c.Nodes {
		if node.Running() {
			seeds = append(seeds, c.Address(id))
		}
	}

	return c.Connect(ctx, append(options,
		kgo.SeedBrokers(seeds...),
		kgo.DialTimeout(stepTimeout),
		kgo.RequestTimeoutOverhead(stepTimeout),
		kgo.RetryTimeout(stepTimeout),
		kgo.UnknownTopicRetries(-1),
	)...)
}

// commit stores the offsets of all groups.
func (r *run) commit(ctx context.Context) error {
	cl, err := r.production.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)

	for i := range r.model.groups() {
		group.Go(func() error {
			name, byTopic := r.model.group(i)

			var offsets kadm.Offsets
			for topic, offset := range byTopic {
				offsets.AddOffset(topic, 0, offset, -1)
			}

			if err := cl.Admin.CommitAllOffsets(ctx, name, offsets); err != nil {
				return fmt.Errorf("group %s: %w", name, err)
			}
			return nil
		})
	}

	return group.Wait()
}

// produce appends a record to each busy topic.
func (r *run) produce(ctx context.Context) error {
	cl, err := r.production.connect(ctx)
	if err != nil {
		return err
	}
	defer cl.Close()

	for _, t := range r.model.busy() {
		record := &kgo.Record{Topic: t.name, Value: t.value(t.end())}
		if err := cl.ProduceSync(ctx, record).FirstErr(); err != nil {
			return fmt.Errorf("produce to %s: %w", t.name, err)
		}

		if record.Offset != t.end() {
			return fmt.Errorf("a record for %s got the offset %d instead of %d", t.name, record.Offset, t.end())
		}
		t.appended++
	}

	return nil
}
