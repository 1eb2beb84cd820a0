package rabbitmq

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync/atomic"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

const (
	// nudgeDelay is how long a widened subscription may go without a message before its queue is nudged.
	nudgeDelay = 200 * time.Millisecond
	// requeueTime is how long the server gets to pass rejections on to a quorum queue. It confirms none, and forgets
	// those that still wait when the channel closes.
	requeueTime = 500 * time.Millisecond
)

// subscription is a consumer of one queue.
//
// A quorum queue drops a message that was given back too often, and a task that ends gives back all that it has
// prefetched. A task therefore starts with a prefetch of one, and widens it once it is past the messages that earlier
// tasks gave back. However often it restarts at a bad message, it does not take those behind it again.
type subscription struct {
	queue     string
	partition map[string]any
	tag       string
	prefetch  int
	canceled  atomic.Bool
	flowing   atomic.Bool // it has had a message or a nudge
	unread    []uint64    // the tags that arrived after the task's end; the forwarder owns it until it returns
}

// delivery is a message and the subscription that got it.
type delivery struct {
	*amqp.Delivery
	from *subscription
}

// atRisk reports whether the message has been given back to a queue that counts that. The flag alone does not tell,
// because a classic queue sets it on all messages when the server restarts.
func (d delivery) atRisk() bool {
	return d.Redelivered && d.Headers["x-delivery-count"] != nil
}

func (t *sourceTask) subscribe(queue string, prefetch int, args amqp.Table) (*subscription, error) {
	s := &subscription{
		queue:     queue,
		partition: map[string]any{"queue": queue},
		tag:       "klamm-" + rand.Text(),
		prefetch:  prefetch,
	}

	if err := t.conn.Qos(prefetch, 0, false); err != nil {
		return nil, serverError("set the prefetch count", err)
	}
	messages, err := t.conn.Consume(queue, s.tag, false, false, false, false, args)
	if err != nil {
		return nil, serverError("read the queue "+queue, err)
	}

	t.subscriptions = append(t.subscriptions, s)
	t.forwarders.Go(func() { t.forward(s, messages) })
	return s, nil
}

func (t *sourceTask) forward(s *subscription, messages <-chan amqp.Delivery) {
	for m := range messages {
		s.flowing.Store(true)

		select {
		case t.deliveries <- delivery{&m, s}:
		case <-t.alive.Done():
			s.unread = append(s.unread, m.DeliveryTag)
		}
	}

	if !s.canceled.Load() {
		t.end(fmt.Errorf("the server ended the subscription to the queue %s, which may have been deleted", s.queue))
	}
}

// widen replaces a subscription, because the prefetch of an existing one cannot change. The old one's message must not
// be acknowledged yet, so that it gets no other, which the new one could overtake.
func (t *sourceTask) widen(s *subscription) error {
	// The new one comes first, because an auto-delete queue disappears with its last consumer.
	if _, err := t.subscribe(s.queue, t.prefetch, nil); err != nil {
		return err
	}

	t.nudgeDue = time.After(nudgeDelay)
	return t.cancel(s)
}

// nudge adds and removes a consumer where a widened subscription is silent. A classic queue with a single active
// consumer delivers nothing to its next one until something else happens to it.
func (t *sourceTask) nudge(ctx context.Context) error {
	defer t.conn.abortAfter(ctx)()

	for _, s := range t.subscriptions {
		if s.prefetch < t.prefetch || s.flowing.Swap(true) {
			continue
		}

		// Its low priority leaves the messages to the others, and so in their order.
		extra, err := t.subscribe(s.queue, 1, amqp.Table{"x-priority": int32(-1)})
		if err != nil {
			return err
		}
		if err := t.cancel(extra); err != nil {
			return err
		}
	}

	return nil
}

func (t *sourceTask) cancel(s *subscription) error {
	if s.canceled.Swap(true) {
		return nil
	}

	return serverError("end a subscription to the queue "+s.queue, t.conn.Cancel(s.tag, false))
}

// requeueUnread gives back the messages that were never polled, which puts them ahead of the polled ones. After an
// error, closing the connection gives back the rest.
func (t *sourceTask) requeueUnread() {
	for _, s := range t.subscriptions {
		if t.cancel(s) != nil {
			return
		}
	}
	t.forwarders.Wait()

	var tags []uint64
	for range len(t.deliveries) {
		tags = append(tags, (<-t.deliveries).DeliveryTag)
	}
	for _, s := range t.subscriptions {
		tags = append(tags, s.unread...)
	}

	for _, tag := range tags {
		_ = t.conn.Nack(tag, false, true)
	}
	if len(tags) > 0 {
		time.Sleep(requeueTime)
	}
}
