package topics

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/foundation/backoff"
)

const settleTimeout = 3 * time.Second

// Settle waits up to three seconds until a broker knows about new and deleted topics, so that the next command sees them.
// Kafka's brokers learn about a change shortly after the request returns. wanted is the number of partitions that need a
// leader, or 0 for a deleted topic.
func Settle(ctx context.Context, cl *client.Client, wanted map[string]int) {
	if len(wanted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()
	req := metadataOf(wanted)
	delays := backoff.New(5*time.Millisecond, 200*time.Millisecond)
	for {
		resp, err := req.RequestWith(ctx, cl)
		if err != nil || settled(resp, wanted) || !delays.Wait(ctx) {
			return
		}
	}
}

// SettleEverywhere is like Settle, but waits for every broker.
func SettleEverywhere(ctx context.Context, cl *client.Client, wanted map[string]int) {
	ctx, cancel := context.WithTimeout(ctx, settleTimeout)
	defer cancel()

	delays := backoff.New(5*time.Millisecond, 200*time.Millisecond)
	for !SettledEverywhere(ctx, cl, wanted) {
		if !delays.Wait(ctx) {
			return
		}
	}
}

// SettledEverywhere reports whether every broker knows about the change that Settle waits for. One that is down or busy does not.
func SettledEverywhere(ctx context.Context, cl *client.Client, wanted map[string]int) bool {
	req := metadataOf(wanted)
	for _, b := range cl.DiscoveredBrokers() {
		resp, err := b.RetriableRequest(ctx, req)
		if err != nil || !settled(resp.(*kmsg.MetadataResponse), wanted) {
			return false
		}
	}
	return true
}

// PartitionCounts returns the number of partitions of each new topic, for Settle.
func PartitionCounts(created []Summary) map[string]int {
	wanted := map[string]int{}
	for _, t := range created {
		wanted[t.Name] = max(t.Partitions, 1)
	}
	return wanted
}

// metadataOf returns the request for the metadata of the topics.
func metadataOf(wanted map[string]int) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	for name := range wanted {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = kmsg.StringPtr(name)
		req.Topics = append(req.Topics, t)
	}
	return req
}

// settled reports whether metadata shows the change.
func settled(resp *kmsg.MetadataResponse, wanted map[string]int) bool {
	for _, t := range resp.Topics {
		if t.Topic == nil {
			continue
		}
		led := 0
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				led++
			}
		}
		want := wanted[*t.Topic]
		err := kerr.ErrorForCode(t.ErrorCode)
		switch {
		case err != nil && err != kerr.UnknownTopicOrPartition && err != kerr.LeaderNotAvailable:
			// This client may not see the topic, so do not wait for it.
		case want == 0 && err != kerr.UnknownTopicOrPartition, led < want:
			return false
		}
	}
	return true
}
