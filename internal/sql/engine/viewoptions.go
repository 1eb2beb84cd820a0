package engine

import (
	"cmp"
	"fmt"

	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
)

// viewOptions reads the WITH clause of a materialized view.
func viewOptions(s *syntax.CreateView) *plan.With {
	with := plan.ReadWith(s.With, "KAFKA_TOPIC", "REPLICAS", "POOL", "FORMAT", "KEY_FORMAT", "VALUE_FORMAT")
	with.Identifier("POOL")
	with.ViewFormats()
	return with
}

// warnAboutViewSettings warns about the session's settings that change other queries, but no materialized view.
func (x *viewDefinitions) warnAboutViewSettings() {
	ignore := func(name, reason string) {
		x.warn(fmt.Sprintf("a materialized view ignores %s=%s, because %s", name, x.Overrides[name], reason))
	}

	if x.Overrides[settings.OffsetReset] == "latest" {
		ignore(settings.OffsetReset, "it begins with all existing rows")
	}
	if x.Overrides[settings.Guarantee] == "at_least_once" {
		ignore(settings.Guarantee, "it always uses transactions")
	}
	if x.Overrides.Int(settings.Threads) > 1 {
		ignore(settings.Threads, "it runs in one task")
	}
}

// inheritOptions gives the plan of a replacement what belongs to the view's topic and pool, and refuses options that differ.
func (x *viewDefinitions) inheritOptions(s *syntax.CreateView, old, next *plan.Plan) error {
	if _, _, err := x.viewTopic(s, ""); err != nil {
		return err
	}

	with := viewOptions(s)
	keep := func(option, present string) error {
		if value := with.String(option); value != "" && value != present {
			return errFixedOption(s, option)
		}
		return nil
	}

	t, err := x.Cluster.Topic(x.ctx, old.Sink.Topic)
	if err != nil {
		return fmt.Errorf("topic %s of %s: %w", old.Sink.Topic, old.Sink.Noun(), err)
	}
	if replicas := with.String("REPLICAS"); replicas != "" && replicas != "-1" && replicas != fmt.Sprint(t.Replicas) {
		x.warn(fmt.Sprintf("REPLICAS has no effect, because topic %s exists, with %d", old.Sink.Topic, t.Replicas))
	}

	key, value := with.ViewFormats()
	if cmp.Or(key, old.Sink.Key.Format) != old.Sink.Key.Format || cmp.Or(value, old.Sink.Value.Format) != old.Sink.Value.Format {
		return errFixedOption(s, "format")
	}

	next.View.Pool = old.View.Pool
	return cmp.Or(keep("KAFKA_TOPIC", old.Sink.Topic), keep("POOL", old.View.Pool),
		x.useViewFormats(next, old.Sink.Key.Format, old.Sink.Value.Format))
}

func errFixedOption(s *syntax.CreateView, option string) error {
	return s.Name.Pos.Errorf("a replacement cannot change the %s of a materialized view; leave that option out, or create "+
		"another view", option)
}

// useViewFormats gives a view some formats. "" means JSON.
func (x *viewDefinitions) useViewFormats(p *plan.Plan, key, value format.Format) error {
	if (key.UsesRegistry() || value.UsesRegistry()) && x.Cluster.Registry() == nil {
		return format.ErrNoRegistry
	}

	return p.UseViewFormats(key, value)
}

// registerView registers the schemas of a view's topic, if its formats have any, and stores their ids in its plan.
func (x *viewDefinitions) registerView(p *plan.Plan) (err error) {
	registry := x.Cluster.Registry()
	if p.Sink.Value.Format.UsesRegistry() {
		p.Sink.Value, err = p.ViewValues(registry).RegisterForView(x.ctx)
	}
	if err == nil && p.Sink.Key.Format.UsesRegistry() {
		p.Sink.Key, err = p.Sink.FormatOptions(plan.KeyRole, registry).RegisterForView(x.ctx)
	}

	return err
}
