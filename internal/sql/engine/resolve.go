package engine

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/optimize"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxSampleBytes ends the sampling of a topic with large records early.
const maxSampleBytes = 8 << 20

// resolver turns the names in a query into sources, plans it, and checks what it reads.
type resolver struct {
	*attempt
	guard *guard
	names *namespace

	// keepsRunning says that the statement goes on after the records that exist now.
	keepsRunning bool
	// inferred has the topics whose columns were inferred, so that each use in a query sees the same.
	inferred map[string]*plan.Source
	// expanded has the plain views that the statement reads, directly or not.
	expanded []string
}

// resolve returns what a name in FROM means: a declared source, a view, or else a topic. The user must be allowed to
// read it.
func (x *resolver) resolve(name syntax.Name) (*plan.Source, int32, error) {
	if err := x.names.localize(&name); err != nil {
		return nil, 0, err
	}

	if source := x.catalog.Sources[name.Value]; source != nil {
		t, err := x.guard.authorize(source.Topic, kmsg.ACLOperationRead)
		x.meter.Hold(sourceSize(source)) // for its scope and its decoder
		return source, t.Partitions, err
	}
	if v := x.catalog.Views[name.Value]; v != nil {
		source, err := x.resolveView(v)
		return source, 0, err
	}

	topic := name.Spelling
	t, err := x.guard.authorize(topic, kmsg.ACLOperationRead)
	if errors.Is(err, ErrNoTopic) || errors.Is(err, ErrForbidden) && t.Partitions == 0 {
		topics, listErr := x.Cluster.Topics(x.ctx)
		sources := x.names.sourcesOf(topics)
		all := slices.Concat(sources, topics)
		found := name.Find(len(all), func(i int) string { return all[i] })
		local, hasSchema := name.CutSchema("public")
		switch {
		case listErr != nil:
			return nil, 0, listErr
		case len(found) == 0 && x.ProcessingLog.isNamed(name):
			return x.resolveProcessingLog()
		case len(found) == 0 && hasSchema:
			return x.resolve(local)
		case len(found) == 0 && errors.Is(err, ErrNoTopic):
			advice := syntax.Suggest(name.Value, all, "SHOW TOPICS, SHOW STREAMS and SHOW TABLES list them")
			return nil, 0, name.Pos.Failf(sqlstate.UndefinedTable,
				"there is no stream, table or topic %s; %s", syntax.Shorten(name.Spelling), advice)
		case len(found) == 0:
			return nil, 0, err
		case found[0] < len(sources):
			return x.resolve(syntax.Name{Value: all[found[0]]})
		}
		topic = all[found[0]]
		t, err = x.guard.authorize(topic, kmsg.ACLOperationRead)
	}
	if err != nil {
		return nil, 0, err
	}

	if x.inferred[topic] == nil {
		source, err := x.infer(topic)
		if err != nil {
			return nil, 0, err
		}
		if x.inferred == nil {
			x.inferred = map[string]*plan.Source{}
		}
		x.inferred[topic] = source

		if x.catalog.ViewOfTopic(topic) != nil {
			x.warn("topic " + topic + " has the changes of a materialized view, so its old rows count too; " +
				"read the view by its name, or declare a table with its key on the topic")
		}
	}

	return x.inferred[topic], t.Partitions, nil
}

// infer returns the stream for a topic, from its first and last records. If it has none, its subject in the registry decides.
func (x *resolver) infer(topic string) (*plan.Source, error) {
	scratch := budget.FromContext(x.ctx).Child()
	defer scratch.Close()

	whole, err := x.Cluster.Spans(x.ctx, topic, exec.Everything())
	if err != nil {
		return nil, err
	}
	sampled, err := x.sample(whole, scratch)
	if err != nil {
		return nil, err
	}

	keys, values := partsOf(sampled)
	registry := x.Cluster.Registry()
	if len(values) == 0 && registry != nil {
		if id, err := registry.Latest(x.ctx, topic+"-value"); err == nil {
			values = []format.Sample{{Data: format.HeaderOf(id).Append(nil)}}
		}
	}

	// As text, times with different offsets or spellings would compare and sort wrongly.
	inference := format.Inference{Registry: registry, Times: x.planner.Standard, Micros: !x.planner.Coarse}
	inference.NotesUntyped = x.planner.Standard
	value, valueType, err := inference.Infer(x.ctx, values)
	if value.FineTimes && !inference.Micros { // milliseconds would cut these times
		inference.Micros = true
		value, valueType, err = inference.Infer(x.ctx, values)
	}

	var key *format.Spec
	var keyType types.Type
	if err == nil && len(keys) > 0 {
		key = new(format.Spec)
		*key, keyType, err = format.Inference{Registry: registry}.Infer(x.ctx, keys)
	}
	if err != nil {
		return nil, fmt.Errorf("find the columns of topic %s: %w", topic, err)
	}
	source := plan.Inferred(topic, key, keyType, value, valueType)
	source.Empty = len(values) == 0
	x.meter.Hold(sourceSize(source))
	return source, nil
}

// place finds out which partitions the keys of a source are in.
func (x *resolver) place(s *plan.Source) (plan.Placement, error) {
	whole, err := x.Cluster.Spans(x.ctx, s.Topic, exec.Everything())
	switch {
	case err != nil || len(whole) <= 1:
		return plan.Placement{}, err
	case x.planner.Settings.String(settings.Repartition) == "always":
		return plan.Placement{Scattered: true}, nil
	case s.Key.Format.UsesRegistry():
		// The id of the schema is part of a key's bytes, so a new version moves the key. A query never changes its own.
		return plan.Placement{Scattered: !s.Derived}, nil
	}

	scratch := budget.FromContext(x.ctx).Child()
	defer scratch.Close()

	sampled, err := x.sample(whole, scratch)
	return exec.PlacementOf(x.ctx, s, len(whole), sampled), err
}

// sample returns the first and last records of a topic's partitions. It charges an account for them, and for reading them as
// JSON.
func (x *resolver) sample(whole []records.Span, account *budget.Account) (sampled []*kgo.Record, err error) {
	whole = slices.DeleteFunc(slices.Clone(whole), func(s records.Span) bool { return s.Start == s.End })
	if len(whole) == 0 {
		return nil, nil
	}
	wanted := x.planner.Settings.Int(settings.SampleRecords)
	whole = whole[:min(len(whole), wanted)]
	half := int64(max(wanted/len(whole)/2, 2))
	var spans []records.Span
	for _, s := range whole {
		if first, last := s, s; s.End-s.Start > 2*half {
			first.End, last.Start = s.Start+half, s.End-half
			spans = append(spans, first, last)
		} else {
			spans = append(spans, s)
		}
	}
	size := 0
	collect := func(r *kgo.Record) error {
		if err := account.Charge("the sample of topic "+r.Topic, budget.JSONBytes(r.Key)+budget.JSONBytes(r.Value)); err != nil {
			return err
		}

		sampled, size = append(sampled, records.Detach(r)), size+len(r.Key)+len(r.Value)
		if size > maxSampleBytes || len(sampled) > 2*wanted {
			return exec.ErrLimit
		}
		return nil
	}
	read := func(spans []records.Span) error {
		for {
			sampled, size = nil, 0
			err := x.Cluster.Read(x.ctx, spans, collect)
			if _, isOvertaken := errors.AsType[*records.DeletedError](err); !isOvertaken {
				return err
			}
		}
	}
	if err = read(spans); err == nil && len(sampled) == 0 {
		err = read(whole) // compaction or aborted transactions have emptied both ends
	}
	if err != nil && !errors.Is(err, exec.ErrLimit) {
		return nil, err
	}
	return sampled, nil
}

// partsOf returns the keys and the values of some records that are not null, the latest last.
func partsOf(sampled []*kgo.Record) (keys, values []format.Sample) {
	// Partitions arrive in any order, and the order of the columns should not depend on that.
	slices.SortStableFunc(sampled, func(a, b *kgo.Record) int { return int(a.Partition - b.Partition) })
	slices.SortStableFunc(sampled, func(a, b *kgo.Record) int { return a.Timestamp.Compare(b.Timestamp) })
	for _, r := range sampled {
		if r.Key != nil {
			keys = append(keys, format.Sample{Header: exec.LastHeader(r.Headers, schema.KeyHeader), Data: r.Key})
		}
		if r.Value != nil {
			values = append(values, format.Sample{Header: exec.LastHeader(r.Headers, schema.ValueHeader), Data: r.Value})
		}
	}
	return keys, values
}

// plan plans a query, and optimizes it if it is a pull query.
func (x *resolver) plan(s *syntax.Select) (*plan.Plan, error) {
	p, err := x.planWithRareTypes(s)
	if err != nil {
		return nil, err
	}
	if err := p.CheckOrders(); err != nil || p.Mode != plan.Pull {
		return p, err
	}

	err = optimize.Plan(p, optimize.Options{Functions: x.Functions, Meter: x.meter, Records: x.countRecords})
	if err == nil {
		x.planner.WarnAboutTimes(p)
		err = x.checkCapturedTypes(p)
	}
	return p, err
}

// countRecords returns the number of offsets in a topic, which is the most records that it can have.
func (x *resolver) countRecords(topic string) (count int64, err error) {
	spans, err := x.Cluster.Spans(x.ctx, topic, exec.Everything())
	for _, span := range spans {
		count += span.End - span.Start
	}

	return count, err
}
