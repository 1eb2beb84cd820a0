package fetch

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/foundation/cadence"
)

const (
	// retryDelay is the pause between two lookups of leaders.
	retryDelay = 50 * time.Millisecond
	// refreshInterval is how often the topics are described while nothing fails. Only that shows added partitions.
	refreshInterval = 10 * time.Second
)

// Run fetches until ctx ends.
func (f *Fetcher) Run(ctx context.Context) {
	if f.o.Memory != nil {
		defer f.o.Memory.Close()
	}

	var wg sync.WaitGroup
	defer wg.Wait()

	for {
		asking := f.cl // which has to learn the addresses of new leaders
		select {
		case <-f.lookup:
		case <-time.After(cadence.Stagger(refreshInterval, restingWait)):
			asking = cmp.Or(f.o.Observer, f.cl)
		case <-ctx.Done():
			return
		}

		for broker, changed := range f.findLeaders(ctx, asking) {
			wg.Go(func() { f.fetchFrom(ctx, broker, changed) })
		}

		if err := f.markStalls(); err != nil && ctx.Err() == nil && f.o.OnStall != nil {
			f.o.OnStall(err)
		}

		sleep(ctx, retryDelay)
	}
}

// findLeaders compares the cursors with their topics and gives them their leaders. It returns the brokers that need a goroutine.
func (f *Fetcher) findLeaders(ctx context.Context, asking *kgo.Client) (started map[int32]chan struct{}) {
	f.mu.Lock()
	cursors := slices.DeleteFunc(slices.Clone(f.cursors), func(c *Cursor) bool { return c.status.Err != nil })
	q := kmsg.NewPtrMetadataRequest()
	described := map[string]*kmsg.MetadataResponseTopic{}
	for _, c := range cursors {
		name := c.at.topic.Name
		if _, asked := described[name]; !asked {
			described[name] = nil
			q.Topics = append(q.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	f.mu.Unlock()

	if len(cursors) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	began := time.Now()
	resp, err := q.RequestWith(ctx, asking)
	if err == nil {
		for i, t := range resp.Topics {
			if t.Topic != nil {
				described[*t.Topic] = &resp.Topics[i]
			}
		}
	}

	f.mu.Lock()
	defer f.mu.Unlock()

	started = map[int32]chan struct{}{}
	for _, c := range cursors {
		if c.closed || c.status.Err != nil {
			continue
		}

		reason := err
		if err == nil {
			reason = c.locate(described[c.at.topic.Name])
		}

		switch leader := c.at.broker(); {
		case c.status.Err != nil:
		case leader == noLeader:
			c.delay(reason, began)
			cadence.Wake(f.lookup)
		case f.brokers[leader] == nil:
			f.brokers[leader] = make(chan struct{}, 1)
			started[leader] = f.brokers[leader]
		default:
			cadence.Wake(f.brokers[leader])
			f.admit(c)
		}
	}

	return started
}

// locate returns why a topic's description, which may be nil, has no leader for the cursor. It ends the cursor if the topic has
// changed.
func (c *Cursor) locate(topic *kmsg.MetadataResponseTopic) error {
	if topic == nil {
		return kerr.UnknownTopicOrPartition
	}

	if err := kerr.ErrorForCode(topic.ErrorCode); err != nil {
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			c.fail(err)
		}
		return err
	}

	c.at.topic.ID = cmp.Or(c.at.topic.ID, topic.TopicID)
	if err := c.at.topic.compare(topic); err != nil {
		c.fail(err)
		return err
	}

	return c.at.locate(topic)
}

// markStalls updates the cursors that have had only failures for a while. It returns the stall of one that had none before.
func (f *Fetcher) markStalls() (first error) {
	f.mu.Lock()
	defer f.mu.Unlock()

	for _, c := range f.cursors {
		if c.delayed == nil || c.status.Err != nil || time.Since(c.delayedSince) < f.o.StallTime {
			continue
		}

		isNew := c.status.Stall == nil
		c.status.Stall = c.describe(c.delayed)
		if isNew {
			cadence.Wake(c.ready)
		}
		if isNew && first == nil {
			first = c.status.Stall
		}
	}

	return first
}
