package engine

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
)

// describeCaptured implements plan.Planner.DescribeCaptured.
func (x *execution) describeCaptured(topic string) (format.Captured, error) {
	if _, err := x.authorize(topic, kmsg.ACLOperationRead); errors.Is(err, ErrNoTopic) {
		return format.Captured{}, nil
	} else if err != nil {
		return format.Captured{}, err
	}

	x.warnAboutRetention(topic)
	return x.sampleCaptured(topic)
}

// sampleCaptured finds the table behind a topic from some of its events.
func (x *execution) sampleCaptured(topic string) (format.Captured, error) {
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

// warnAboutRetention warns if a topic of change events will lose the rows that do not change.
func (x *execution) warnAboutRetention(topic string) {
	if policy, _ := x.Cluster.TopicConfig(x.ctx, topic, "cleanup.policy"); !strings.Contains(policy, "delete") {
		return
	}

	for _, key := range []string{retentionKey, "retention.bytes"} {
		if limit, _ := x.Cluster.TopicConfig(x.ctx, topic, key); limit != "" && limit != "-1" {
			x.warn(fmt.Sprintf("topic %s deletes old events, so queries and new views will lack the rows that have "+
				"not changed since; set its %s to -1", topic, key))
		}
	}
}

// warnAboutLostEvents warns if a new view may lack rows, because the oldest events of its tables are gone.
func (x *execution) warnAboutLostEvents(p *plan.Plan) {
	var spans []records.Span
	for _, source := range p.Sources() {
		if source.HasChangeEvents() {
			found, _ := x.Cluster.Spans(x.ctx, source.Topic, exec.Everything()) // the view meets an error too
			spans = append(spans, found...)
		}
	}

	for _, notice := range lostEventNotices(x.ctx, x.Cluster, spans) {
		x.warn(notice)
	}
}

// lostEventNotices takes the spans of topics with change events. A compacted topic keeps the last event of each key, wherever it
// starts.
func lostEventNotices(ctx context.Context, cluster Cluster, spans []records.Span) (notices []string) {
	removed := map[string]int64{}
	for _, s := range spans {
		removed[s.Topic] += s.First
	}

	for _, topic := range slices.Sorted(maps.Keys(removed)) {
		if removed[topic] == 0 {
			continue
		}

		if policy, _ := cluster.TopicConfig(ctx, topic, "cleanup.policy"); strings.Contains(policy, "delete") {
			notices = append(notices, fmt.Sprintf("topic %s has lost its oldest events, so rows that have not changed since "+
				"may be missing; set its cleanup.policy to compact, and then copy the table with klamm connect snapshot", topic))
		}
	}

	return notices
}
