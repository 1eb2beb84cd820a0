package converge

import (
	"context"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/topics"
)

func (p *planner) planSchemas(ctx context.Context) error {
	if p.Registry == nil {
		return nil
	}

	plan, err := p.Registry.Plan(ctx, p.files.Schemas, p.files.Compatibility)
	if err != nil {
		return err
	}
	p.problems = append(p.problems, plan.Problems...)
	p.Warnings = append(p.Warnings, plan.Warnings...)
	p.usedSubjects = plan.Used

	for _, s := range plan.Steps {
		change := p.changeOf("schema", s.Subject)
		if s.Subject == "" {
			change = p.changeOf(string(manifest.Defaults), "all subjects")
		}
		if s.IsNew {
			change.Action = Create
		}

		change.Details = append(change.Details, s.Detail)
		p.add(change, s.Run)
	}
	return nil
}

func (p *planner) pruneSchemas(ctx context.Context) error {
	names, err := p.Registry.Names(ctx, false)
	if err != nil {
		return err
	}
	names = slices.DeleteFunc(names, func(name string) bool {
		return !p.isPruned(manifest.Schemas, name) || p.usedSubjects[name] || p.isOfKeptTopic(name)
	})

	ordered, err := p.Registry.DeletionOrder(ctx, names)
	for _, name := range names {
		if err == nil && !slices.Contains(ordered, name) {
			p.warn("subject %s is not pruned, because other schemas reference it", name)
		}
	}

	for _, name := range ordered {
		change := deletion("schema", name, "all its versions; records that use them stay readable")
		p.add(change, func(ctx context.Context) error { return p.Registry.Delete(ctx, name, 0, false) })
	}
	return err
}

// isOfKeptTopic reports whether a subject belongs to a topic that a service, an application or a mirror manages.
func (p *planner) isOfKeptTopic(subject string) bool {
	topic := topicOf(subject)
	return topics.OfService(topic) || isOfStreams(topic) || mirrorOf(p.state.Topics[topic]) != ""
}

func topicOf(subject string) string {
	if topic, ok := strings.CutSuffix(subject, "-key"); ok {
		return topic
	}
	return strings.TrimSuffix(subject, "-value")
}
