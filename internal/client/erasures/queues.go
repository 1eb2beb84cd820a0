package erasures

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/queues"
)

// letterSourceHeader names the topic that a dead letter comes from (KIP-1191).
const letterSourceHeader = "__dlq.errors.topic"

// FindAll is Find that also covers the delayed and the dead jobs of a queue, unless the selection has positions. The plans are
// in the order in which jobs move. Apply them in that order, each once the records of the one before are hidden.
func FindAll(ctx context.Context, cl *client.Client, topic kadm.TopicDetail, s Selection) ([]*Plan, error) {
	own, err := Find(ctx, cl, topic, s)
	if err != nil {
		return nil, err
	}
	if !own.target.isQueue || len(s.Positions) > 0 {
		return []*Plan{own}, nil
	}

	delayed, dead, err := queues.OtherTopics(ctx, cl, topic.Topic)
	if err != nil {
		return nil, err
	}

	plans := []*Plan{own}
	if delayed != nil {
		plan, err := Find(ctx, cl, *delayed, s)
		if err != nil {
			return nil, err
		}
		plans = []*Plan{plan, own}
	}

	if dead != nil {
		s.lettersOf = topic.Topic
		plan, err := Find(ctx, cl, *dead, s)
		if err != nil {
			return nil, err
		}
		plans = append(plans, plan)
	}

	for _, p := range plans {
		p.Queue = topic.Topic
	}
	return plans, nil
}

// Refresh searches a topic of a queue again, and does nothing for any other plan. Call it just before Apply: a job may have moved
// there while the user was deciding, or while it was being erased in the topic before.
func (p *Plan) Refresh(ctx context.Context, cl *client.Client) error {
	if p.Queue == "" {
		return nil
	}

	fresh, err := Find(ctx, cl, p.target.TopicDetail, p.selection)
	if err != nil {
		return err
	}

	fresh.Queue = p.Queue
	*p = *fresh
	return nil
}

// isOthers reports whether a record is a dead letter of another queue, which shares the topic.
func (s *Selection) isOthers(r *kgo.Record) bool {
	if s.lettersOf == "" {
		return false
	}

	source := headerOf(r, letterSourceHeader)
	return source != nil && string(source) != s.lettersOf
}
