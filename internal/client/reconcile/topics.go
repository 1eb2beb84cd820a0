package reconcile

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/growth"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

// partitionsAtOnce is how many partitions one request creates. Kafka refuses a request that needs over 10,000 records.
const partitionsAtOnce = 4000

// topics creates and changes topics, and waits until the brokers know their partitions.
func (a applier) topics(ctx context.Context, all []*Result) {
	ordinary := filter(all, func(r *Result) bool { return r.Target == "" })
	a.changeTopics(ctx, ordinary)

	// A delay topic needs its target. A dry run has not changed that, so the cluster cannot judge the delay topic.
	delayed := filter(all, func(r *Result) bool { return r.Target != "" })
	if a.DryRun {
		pending := map[string]bool{}
		for _, r := range ordinary {
			pending[r.Name] = r.Err == nil && r.Partitions != r.OldPartitions
		}
		delayed = filter(delayed, func(r *Result) bool { return !pending[r.Target] })
	}
	a.changeTopics(ctx, delayed)

	wanted := map[string]int{}
	for _, r := range all {
		if r.Err == nil && r.Partitions != r.OldPartitions && !a.DryRun {
			wanted[r.Name] = int(max(r.Partitions, 1))
		}
	}
	topics.Settle(ctx, a.cl, wanted)
}

func (a applier) changeTopics(ctx context.Context, all []*Result) {
	for _, part := range byPartitions(filter(all, func(r *Result) bool { return r.Action == Create })) {
		a.batches(ctx, part, a.create)
	}

	existing := filter(all, func(r *Result) bool { return r.Action == Update })
	for _, r := range existing {
		if r.Partitions < r.OldPartitions {
			r.Err = errFewer
		}
	}
	for _, part := range byPartitions(filter(existing, func(r *Result) bool { return r.Partitions > r.OldPartitions })) {
		a.grow(ctx, part)
	}
	a.batches(ctx, filter(existing, func(r *Result) bool { return r.Err == nil }), a.alter)
}

// byPartitions splits changes into parts that one request can carry.
func byPartitions(all []*Result) (parts [][]*Result) {
	room := 0
	for _, r := range all {
		size := int(max(r.Partitions-r.OldPartitions, 1)) + 1 + len(r.Set)
		if size > room {
			parts = append(parts, nil)
			room = partitionsAtOnce
		}

		parts[len(parts)-1] = append(parts[len(parts)-1], r)
		room -= size
	}
	return parts
}

// timeoutMillis is how long the controller may take.
func (a applier) timeoutMillis() int32 { return int32(min(a.cl.Timeout.Milliseconds(), 15_000)) }

func (a applier) create(ctx context.Context, batch []*Result) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.TimeoutMillis = a.timeoutMillis()
	req.ValidateOnly = a.DryRun

	byName := map[string]*Result{}
	for _, r := range batch {
		spec := topics.Spec{
			Partitions:     r.Partitions,
			Replicas:       r.Replicas,
			WantedReplicas: r.WantedReplicas,
			Configs:        map[string]*string{},
		}
		for key, value := range r.Set {
			spec.Configs[key] = &value
		}
		req.Topics = append(req.Topics, spec.Request(r.Name).Topics...)
		byName[r.Name] = r
	}

	answers := map[string]error{}
	resp, err := req.RequestWith(ctx, a.cl)
	if err == nil {
		for _, t := range resp.Topics {
			answers[t.Topic] = failure.OfCode(t.ErrorCode, t.ErrorMessage)
			if r := byName[t.Topic]; r != nil && t.ErrorCode == 0 {
				r.created(t)
			}
		}
	}

	for _, r := range batch {
		r.Err = answerFor(answers, r.Name, err)
	}
}

// created records what the cluster has decided about a new topic.
func (r *Result) created(t kmsg.CreateTopicsResponseTopic) {
	if t.ReplicationFactor > 0 {
		r.Replicas = t.ReplicationFactor
	}

	r.Effective = Values{}
	for _, c := range t.Configs {
		if c.Value != nil {
			r.Effective[c.Name] = *c.Value
		}
	}
}

func (a applier) grow(ctx context.Context, batch []*Result) {
	req := kmsg.NewPtrCreatePartitionsRequest()
	req.TimeoutMillis = a.timeoutMillis()
	req.ValidateOnly = a.DryRun
	if a.KeepOrder {
		req.UnknownTags.Set(tagged.Growth, []byte(growth.KeepOrder))
	}
	for _, r := range batch {
		t := kmsg.NewCreatePartitionsRequestTopic()
		t.Topic = r.Name
		t.Count = r.Partitions
		req.Topics = append(req.Topics, t)
	}

	answers := map[string]error{}
	resp, err := req.RequestWith(ctx, a.cl)
	if err == nil {
		for _, t := range resp.Topics {
			answers[t.Topic] = failure.OfCode(t.ErrorCode, t.ErrorMessage)
		}
	}

	for _, r := range batch {
		r.Err = answerFor(answers, r.Name, err)
		r.growing = r.Err != nil
	}
}
