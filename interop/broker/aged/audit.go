//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"maps"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/klamm/klamm/internal/client"
)

// audit compares a cluster with the model.
type audit struct {
	model  *model
	client *client.Client
}

// consume makes the comparison with the model a step of its own, whose cost is counted.
func (r *run) consume(ctx context.Context) error { return r.production.compare(ctx, r.model) }

// compare returns an error unless the cluster has the model's records, offsets and producers.
func (c *cluster) compare(ctx context.Context, m *model) error {
	reader := []kgo.Opt{kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}
	cl, err := c.connect(ctx, reader...)
	if err != nil {
		return err
	}
	defer cl.Close()

	a := audit{model: m, client: cl}
	for _, check := range []func(context.Context) error{a.records, a.offsets, a.producers} {
		if err := check(ctx); err != nil {
			return err
		}
	}

	return nil
}

// records reads all topics. It must get each committed record once and in order, and no aborted one.
func (a audit) records(ctx context.Context) error {
	topics := map[string]*topic{}
	unread := map[string][]int64{}
	for _, t := range a.model.all {
		topics[t.name] = t
		unread[t.name] = t.committed()
	}

	names := topicNames(a.model.all)
	a.client.AddConsumeTopics(names...)
	defer a.client.PurgeTopicsFromConsuming(names...)

	for len(unread) > 0 {
		fetches := a.client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return fmt.Errorf("%d topics are not read to their end: %w", len(unread), err)
		}

		for r := range fetches.RecordsAll() {
			left := unread[r.Topic]
			if len(left) == 0 || r.Offset != left[0] || !bytes.Equal(r.Value, topics[r.Topic].value(r.Offset)) {
				return fmt.Errorf("topic %s has %.30q at offset %d, but the next offsets are %v",
					r.Topic, r.Value, r.Offset, left[:min(len(left), 3)])
			}

			unread[r.Topic] = left[1:]
			if len(left) == 1 {
				delete(unread, r.Topic)
			}
		}
	}

	return nil
}

// offsets fetches the offsets of all groups. It does not use package client for that, which is under test.
func (a audit) offsets(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrency)

	for i := range a.model.groups() {
		group.Go(func() error {
			name, want := a.model.group(i)
			got, err := fetchOffsets(ctx, a.client.Client, name)
			if err == nil && !maps.Equal(got, want) {
				return fmt.Errorf("the %d offsets of group %s differ from the model's %d", len(got), name, len(want))
			}
			return err
		})
	}

	return group.Wait()
}

// fetchOffsets returns the committed offsets of a group by topic.
func fetchOffsets(ctx context.Context, cl *kgo.Client, group string) (map[string]int64, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group

	response, err := request.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil {
		return nil, fmt.Errorf("group %s: %w", group, err)
	}

	offsets := map[string]int64{}
	for _, t := range response.Groups[0].Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return nil, fmt.Errorf("group %s in topic %s: %w", group, t.Topic, err)
			}
			offsets[t.Topic] = p.Offset
		}
	}

	return offsets, nil
}

// producers checks that each busy topic still knows the producers of all its transactions.
func (a audit) producers(ctx context.Context) error {
	for _, t := range a.model.busy() {
		request := kmsg.NewPtrDescribeProducersRequest()
		request.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: t.name, Partitions: []int32{0}}}

		response, err := request.RequestWith(ctx, a.client)
		if err != nil {
			return fmt.Errorf("describe the producers of %s: %w", t.name, err)
		}

		partition := response.Topics[0].Partitions[0]
		if err := kerr.ErrorForCode(partition.ErrorCode); err != nil {
			return fmt.Errorf("describe the producers of %s: %w", t.name, err)
		}

		// The copy of a mirror has a high bit set in each id, and keeps only the producers of transactions.
		var known int64
		for _, p := range partition.ActiveProducers {
			if p.ProducerID&firstProducer != 0 && p.CoordinatorEpoch >= 0 {
				known++
			}
		}
		if known != t.transactions {
			return fmt.Errorf("topic %s knows the producers of %d of its %d transactions", t.name, known, t.transactions)
		}
	}

	return nil
}
