package console

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// listTopicJobs returns the jobs that own, write or read a topic.
func listTopicJobs(q *request) (any, error) {
	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}

	jobs := impact.FindJobs(q.ctx, q.client, q.console.o.SQLURL)
	uses := jobs.Using(t.Topic)
	return partialList{list{uses, len(uses)}, jobs.Notes()}, nil
}

// previewTopicChange says what a change would do. The query has delete, grow with the new number of partitions, or a key
// with its value or with reset.
func previewTopicChange(q *request) (any, error) {
	t, err := topics.FindOne(q.ctx, q.client, q.query.Get("name"))
	if err != nil {
		return nil, err
	}

	change := impact.Change{Topic: t.Topic, Deletes: q.query.Has("delete")}
	if q.query.Has("grow") {
		change.From = len(t.Partitions)
		if change.To, err = strconv.Atoi(q.query.Get("grow")); err != nil {
			return nil, failure.Invalid("grow must be the new number of partitions")
		}
	}
	if q.query.Has("key") {
		if change, err = planConfigChange(q, t); err != nil {
			return nil, err
		}
	}

	jobs := impact.FindJobs(q.ctx, q.client, q.console.o.SQLURL)
	found := impact.Of(q.ctx, q.client, jobs, []impact.Change{change})[0]

	warnings := append([]string{}, found.JobWarnings()...)
	if found.StrandsKeys {
		warnings = append(warnings, "the topic is compacted, so it loses "+impact.StrandedKeys+"; "+impact.ReplayAdvice(t.Topic))
	}
	if found.Disorder != "" {
		warnings = append(warnings, "the topic loses "+found.Disorder)
	}
	if change.Grows() {
		warnings = append(warnings, impact.GrowthNote(q.ctx, q.client, change.From, change.To))
	}
	if found.Loss != "" || change.Grows() {
		warnings = append(warnings, jobs.Notes()...)
	}
	return map[string]any{"loss": found.LossText(), "harms": found.Harms, "warnings": warnings}, nil
}

func planConfigChange(q *request, t kadm.TopicDetail) (impact.Change, error) {
	configs := settings.Describe(q.ctx, q.client, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{t.Topic}})
	config := configs[t.Topic]
	if f := config.Failure("could not read the configuration of topic %s", t.Topic); f != nil {
		return impact.Change{}, f
	}
	settings.LookBehind(q.ctx, q.client, t.Partitions[0].Leader, configs)

	var value *string
	if !q.query.Has("reset") {
		value = new(q.query.Get("value"))
	}

	asked := []settings.Change{configChange(q.query.Get("key"), value)}
	steps, refused := config.Plan("topic", kmsg.ConfigSourceDynamicTopicConfig, asked)
	return impact.OfSteps(config, steps), firstFailure(refused)
}
