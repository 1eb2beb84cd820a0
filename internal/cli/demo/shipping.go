package demo

import (
	"context"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

const (
	// groupShipping is a share group that works through the orders.
	groupShipping = "shipping"
	// topicDeadLetters has the orders that it has rejected.
	topicDeadLetters = "dlq.shipping"
	// deadLetters is how many orders it rejects.
	deadLetters = 5
	// largeOrder is the total above which it does so.
	largeOrder = 400
)

// configureShipping makes the share group begin with the first order, and gives it a topic for dead letters.
func configureShipping(ctx context.Context, cl *kgo.Client) error {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: groupShipping}
	group.Configs = []kmsg.IncrementalAlterConfigsRequestResourceConfig{
		{Name: "share.auto.offset.reset", Value: new("earliest")},
		{Name: "errors.deadletterqueue.topic.name", Value: new(topicDeadLetters)},
		{Name: "errors.deadletterqueue.copy.record.enable", Value: new("true")},
	}
	q := kmsg.NewPtrIncrementalAlterConfigsRequest()
	q.Resources = append(q.Resources, group)
	a, err := client.Checked(q.RequestWith(ctx, cl))
	if err != nil {
		return err
	}
	return failure.OfCode(a.Resources[0].ErrorCode, a.Resources[0].ErrorMessage)
}

// ship runs one member of the share group. It rejects only the first few large orders, so a redrive succeeds.
func (d *demo) ship(ctx context.Context) {
	cl, err := d.client(kgo.ClientID(groupShipping), kgo.ShareGroup(groupShipping), kgo.ConsumeTopics(topicOrders))
	if err != nil {
		return
	}
	defer cl.Close()
	for rejected := 0; ctx.Err() == nil; {
		cl.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			var o order
			if rejected < deadLetters && json.Unmarshal(r.Value, &o) == nil && o.Total > largeOrder {
				rejected++
				r.Ack(kgo.AckReject)
				return
			}
			r.Ack(kgo.AckAccept)
		})
	}
}
