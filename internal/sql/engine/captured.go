package engine

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
)

// describeCaptured implements plan.Planner.DescribeCaptured.
func (x *resolver) describeCaptured(topic string) (format.Captured, error) {
	if _, err := x.guard.authorize(topic, kmsg.ACLOperationRead); errors.Is(err, ErrNoTopic) {
		return format.Captured{}, nil
	} else if err != nil {
		return format.Captured{}, err
	}

	return x.sampleCaptured(topic)
}

// sampleCaptured finds the table behind a topic from some of its events.
func (x *resolver) sampleCaptured(topic string) (format.Captured, error) {
	scratch := budget.FromContext(x.ctx).Child()
	defer scratch.Close()

	spans, err := x.Cluster.Spans(x.ctx, topic, exec.Everything())
	if err != nil {
		return format.Captured{}, err
	}
	sampled, err := x.sample(spans, scratch)
	if err != nil {
		return format.Captured{}, err
	}

	// A sample of large events ends before the latest ones, which have today's columns.
	const latestRecords = 4
	for i, s := range spans {
		spans[i].Start = max(s.Start, s.End-latestRecords)
	}
	latest, err := x.sample(spans, scratch)
	if err != nil {
		return format.Captured{}, err
	}

	keys, events := partsOf(append(sampled, latest...))
	return format.DescribeCaptured(x.ctx, x.Cluster.Registry(), topic, keys, events)
}
