package restproxy

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"maps"
	"net/url"
	"regexp"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/process/budget"
)

const (
	// maxPatternBytes limits a topic_pattern, and maxListed the topics or partitions in a request.
	maxPatternBytes = 1000
	maxListed       = 10_000
)

// partitionRef names a partition in a request or a response.
type partitionRef struct {
	Topic     string `json:"topic"`
	Partition *int32 `json:"partition"`
}

// withInstance makes a handler of a function that uses the instance in the request's path. An instance serves one request at a
// time.
func withInstance(use func(context.Context, *request, *instance) (any, error)) handler {
	return func(q *request) (any, error) {
		key := instanceKey{owner: q.user.owner, group: q.PathValue("group"), name: q.PathValue("instance")}
		i, err := q.service.instances.useAs(q.Context(), key, q.user)
		if err != nil {
			return nil, err
		}
		defer q.service.instances.done(i)

		ctx, cancel := context.WithTimeout(q.Context(), q.user.config.Timeout)
		defer cancel()
		return use(ctx, q, i)
	}
}

func createInstance(q *request) (any, error) {
	var fields map[string]json.RawMessage
	if err := q.decode(&fields); err != nil {
		return nil, err
	}
	settings, err := parseSettings(q.PathValue("group"), fields)
	if err != nil {
		return nil, err
	}
	settings.name = cmp.Or(settings.name, "rest-"+rand.Text())

	printer, err := q.service.newPrinter(q.user.config, settings.format)
	if err != nil {
		return nil, err
	}
	printer.group = settings.group

	if err := q.service.instances.create(q.user, settings, printer, q.service.env.Memory); err != nil {
		return nil, err
	}

	server := cmp.Or(q.service.o.AdvertisedURL, requestOrigin(q.Request))
	return map[string]string{
		"instance_id": settings.name,
		"base_uri":    server + "/consumers/" + url.PathEscape(settings.group) + "/instances/" + url.PathEscape(settings.name),
	}, nil
}

func deleteInstance(ctx context.Context, q *request, i *instance) (any, error) {
	defer q.service.instances.delete(i)

	if err := i.unsubscribe(ctx); err != nil {
		return nil, within(err, "the instance was deleted")
	}
	return nil, nil
}

func subscribe(ctx context.Context, q *request, i *instance) (any, error) {
	s, err := q.readSubscription(ctx)
	switch {
	case err != nil:
		return nil, err
	case i.consumer != nil && !i.isSubscribed():
		return nil, refuse(codeAlreadySubscribed, "the instance has assigned partitions; DELETE its subscription first")
	case i.settings.share && s.pattern != nil:
		return nil, invalid("a share group cannot subscribe to a pattern; list its topics")
	}
	if err := i.unsubscribe(ctx); err != nil {
		return nil, err
	}

	if i.settings.share {
		i.member, err = newShareConsumer(ctx, q.user.config, q.service.env.Memory, i.settings, s.topics)
	} else if i.consumer, err = newGroupConsumer(ctx, q.user.config, q.service.env.Memory, i.settings); err == nil {
		err = i.consumer.subscribe(ctx, s)
	}
	if err != nil {
		i.disconnect()
		return nil, err
	}

	i.subscription = s
	return nil, nil
}

func (q *request) readSubscription(ctx context.Context) (subscription, error) {
	var body struct {
		Topics  []string `json:"topics"`
		Pattern string   `json:"topic_pattern"`
	}
	switch err := q.decode(&body); {
	case err != nil:
		return subscription{}, err
	case len(body.Topics) > 0 && body.Pattern != "":
		return subscription{}, refuse(codeIllegalState, "a subscription has topics or a topic_pattern, but not both")
	case len(body.Topics) > maxListed || len(body.Pattern) > maxPatternBytes:
		return subscription{}, invalid("a subscription may have %d topics, or a pattern of %d bytes", maxListed, maxPatternBytes)
	case len(body.Topics) > 0:
		return subscription{topics: body.Topics}, nil
	case body.Pattern == "":
		return subscription{}, invalid(`the subscription is empty; write {"topics":["orders"]} or {"topic_pattern":"orders.*"}`)
	}

	if err := charge(ctx, "the pattern", int64(budget.PatternBytes(body.Pattern))); err != nil {
		return subscription{}, err
	}
	pattern, err := regexp.Compile("^(?:" + body.Pattern + ")$") // as in Java, it must match the whole name
	if err != nil {
		return subscription{}, invalid("topic_pattern: %v", err)
	}
	return subscription{pattern: pattern}, nil
}

func describeSubscription(ctx context.Context, _ *request, i *instance) (any, error) {
	byTopic := map[string][]int32{}
	for _, p := range i.assignment(ctx) {
		byTopic[p.Topic] = append(byTopic[p.Topic], p.Partition)
	}

	topics := append([]string{}, i.subscription.topics...)
	partitions := []map[string][]int32{}
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		partitions = append(partitions, map[string][]int32{topic: byTopic[topic]})
		if i.subscription.pattern != nil {
			topics = append(topics, topic)
		}
	}
	return map[string]any{"topics": topics, "partitions": partitions}, nil
}

func unsubscribe(ctx context.Context, _ *request, i *instance) (any, error) {
	return nil, i.unsubscribe(ctx)
}

func assign(ctx context.Context, q *request, i *instance) (any, error) {
	partitions, err := q.readPartitions()
	switch {
	case err != nil:
		return nil, err
	case i.settings.share:
		return nil, refuse(codeIllegalState, "a member of a share group cannot choose its partitions; subscribe to topics")
	case i.isSubscribed():
		return nil, refuse(codeIllegalState, "the instance has a subscription; DELETE it first")
	}
	if err := i.unsubscribe(ctx); err != nil || len(partitions) == 0 {
		return nil, err
	}

	if i.consumer, err = newGroupConsumer(ctx, q.user.config, q.service.env.Memory, i.settings); err != nil {
		return nil, err
	}
	if err := i.consumer.assign(ctx, partitions); err != nil {
		i.disconnect()
		return nil, err
	}
	return nil, nil
}

func describeAssignment(ctx context.Context, _ *request, i *instance) (any, error) {
	partitions := []partitionRef{}
	for _, p := range i.assignment(ctx) {
		partitions = append(partitions, partitionRef{Topic: p.Topic, Partition: &p.Partition})
	}
	return map[string]any{"partitions": partitions}, nil
}

// assignment returns the instance's partitions in order.
func (i *instance) assignment(ctx context.Context) []kadm.Partition {
	if i.consumer == nil {
		return nil
	}

	i.consumer.awaitJoin(ctx)
	return slices.SortedFunc(maps.Keys(i.consumer.position()), func(a, b kadm.Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

func (q *request) readPartitions() (partitions []kadm.Partition, err error) {
	var body struct {
		Partitions []partitionRef `json:"partitions"`
	}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.Partitions == nil || len(body.Partitions) > maxListed {
		return nil, invalid(`list up to %d partitions, as in {"partitions":[{"topic":"orders","partition":0}]}`, maxListed)
	}

	for i, ref := range body.Partitions {
		if ref.Topic == "" || ref.Partition == nil {
			return nil, invalid("partitions[%d] needs a topic and a partition", i)
		}
		partitions = append(partitions, kadm.Partition{Topic: ref.Topic, Partition: *ref.Partition})
	}
	return partitions, nil
}

func acknowledge(_ context.Context, q *request, i *instance) (any, error) {
	var acks []ack
	body := struct {
		Acks *[]ack `json:"acks"`
	}{&acks}
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if body.Acks == nil { // null is how some languages write an empty list, so it must not accept everything
		acks = []ack{}
	}

	if i.member == nil {
		return nil, refuse(codeIllegalState,
			`only a subscribed instance with "group.type":"share" acknowledges; others POST to /offsets`)
	}
	return nil, i.member.acknowledge(acks)
}
