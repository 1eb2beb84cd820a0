package sqltest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/settings"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/streams"
	"github.com/klamm/klamm/streams/local"
)

// defaultPartitions is the size of a topic that a case does not describe, as in ksqlDB's runner.
const defaultPartitions = 4

// run is one run of a case.
type run struct {
	Case
	ctx     context.Context
	cluster *Cluster
	session *engine.Session
	catalog *catalog.Catalog
	// declared has the ids of the schemas that the case has registered, by subject.
	declared map[string]int
	faults   []exec.Fault
	badCase  error // a mistake in the case itself, which is not the failure that it may expect
}

// Run runs a case. err says why it has not passed. If the case expects a failure, refusal is the one that has happened.
func Run(ctx context.Context, c Case) (refusal, err error) {
	r := &run{Case: c, ctx: ctx, cluster: &Cluster{}, declared: map[string]int{}}
	r.Topics = slices.Clone(c.Topics)
	r.session = engine.New(engine.Options{Store: catalog.InMemory()}).NewSession(r.cluster)
	r.session.DefaultDialect = settings.KsqlDB // the cases have the format of ksqlDB's
	if len(c.Statements) == 0 {
		return nil, errors.New("the case has no statements")
	}
	if err := r.prepare(); err != nil {
		return nil, err
	}
	if err = r.execute(); err == nil {
		for i, input := range c.Inputs {
			if err := r.produce(input); err != nil {
				return nil, fmt.Errorf("input %d: %w", i+1, err)
			}
		}
		err = r.process()
	}
	switch {
	case c.Failure != nil && err == nil:
		return nil, errors.New("the case expects a failure, but everything has worked")
	case c.Failure != nil && r.badCase == nil && !errors.Is(err, engine.ErrBug):
		return err, nil
	case err != nil:
		return nil, err
	}
	if err = cmp.Or(r.checkOutputs(), r.checkPost()); err != nil && len(r.faults) > 0 {
		err = fmt.Errorf("%w; the first of %d faults is in %v", err, len(r.faults), r.faults[0])
	}
	return nil, err
}

func (r *run) prepare() error {
	r.session.Overrides[settings.OffsetReset] = "earliest"
	for name, value := range r.Properties {
		if _, err := r.session.Overrides.Set(name, textOf(value)); err != nil && name != exactNumbers {
			return err
		}
	}
	return nil
}

// prepareTopics creates the topics of the case that a statement needs, and registers their schemas. As in ksqlDB's runner, that
// happens just before the statement, which decides the ids.
func (r *run) prepareTopics(create *syntax.CreateSource) error {
	needed, partitions := plan.DeclaredTopic(create), int32(plan.ReadWith(create.With).Number("PARTITIONS", 1, 1<<20))
	for i, t := range r.Topics {
		if t.Name == "" || t.Name != needed && create.As == nil {
			continue
		}
		spec := plan.TopicSpec{Partitions: cmp.Or(t.Partitions, partitions, defaultPartitions)}
		_ = r.cluster.CreateTopic(r.ctx, t.Name, spec) // it cannot fail
		var imports []schema.Import
		for _, reference := range t.ValueReferences {
			imports = append(imports, schema.Import{Name: reference.Name, Text: schemaText(reference.Schema)})
		}
		err := cmp.Or(r.register(t.Name+"-key", formatOf(t.KeyFormat), t.KeySchema, t.KeySchemaID, nil),
			r.register(t.Name+"-value", formatOf(t.ValueFormat), t.ValueSchema, t.ValueSchemaID, imports))
		if r.Topics[i].Name = ""; err != nil {
			return fmt.Errorf("the schema of topic %s: %w", t.Name, err)
		}
	}
	if create.As == nil {
		_ = r.cluster.CreateTopic(r.ctx, needed, plan.TopicSpec{Partitions: cmp.Or(partitions, defaultPartitions)})
	}
	return nil
}

// schemaText returns the text of a schema. A string is a .proto file, unless it is the name of an Avro type.
func schemaText(raw []byte) string {
	if text := textOf(raw); strings.ContainsAny(text, "{;") {
		return text
	}
	return string(raw)
}

func (r *run) register(subject, formatName string, raw []byte, id int, imports []schema.Import) error {
	t, ok := map[string]schema.Type{"AVRO": schema.Avro, "PROTOBUF": schema.Protobuf, "JSON": schema.JSON, "JSON_SR": schema.JSON}[cmp.Or(formatName, "AVRO")]
	if isNull(raw) || !ok {
		return nil
	}
	parsed, err := formats.Parse(t, schemaText(raw), imports)
	if err == nil {
		r.declared[subject] = r.cluster.registry.add(subject, parsed, id)
	}
	return err
}

func (r *run) execute() error {
	for _, text := range syntax.Split(strings.Join(r.Statements, "\n;")) {
		statement, err := r.session.Parse(r.ctx, text)
		if err != nil {
			return err
		}
		if create, ok := statement.Statement.(*syntax.CreateSource); ok {
			if r.badCase = r.prepareTopics(create); r.badCase != nil {
				return r.badCase
			}
		}
		result, err := r.session.Execute(r.ctx, statement, nil)
		if err != nil {
			return err
		}
		if _, isQuery := result.(*engine.Query); isQuery {
			return text.Pos.Errorf("a test checks topics, and this query writes none; use CREATE STREAM or CREATE TABLE … AS SELECT")
		}
	}
	r.catalog, _ = r.session.Store.Current()
	return nil
}

// process gives the records to the persistent queries one at a time. What a record causes is processed before the next one.
func (r *run) process() error {
	readers := map[string][]*local.Runner{}
	var runners []*local.Runner
	var results []*kgo.Record
	byRevision := func(a, b *catalog.Query) int {
		return cmp.Or(cmp.Compare(a.Revision, b.Revision), cmp.Compare(a.ID, b.ID))
	}
	for _, q := range slices.SortedFunc(maps.Values(r.catalog.Queries), byRevision) {
		b, err := exec.Persistent(q.Plan, exec.Env{
			Functions: r.session.Functions, Registry: r.cluster.Registry(), OnFault: func(f exec.Fault) { r.faults = append(r.faults, f) },
		})
		if err != nil {
			return err
		}
		runner, err := local.New(r.ctx, b, local.Options{
			InMemory: true, MemoryBytes: 2 << 20, Output: func(record *kgo.Record) { results = append(results, record) },
		})
		if err != nil {
			return err
		}
		defer runner.Close()

		runners = append(runners, runner)
		for _, source := range q.Plan.Sources() {
			readers[source.Topic] = append(readers[source.Topic], runner)
		}
	}

	// pass gives the results to their readers. The first ones may be in their topics already.
	pass := func(written int) (err error) {
		const maxResults = 1_000_000 // queries can feed each other forever
		for i := 0; i < len(results) && err == nil; i++ {
			if i >= written {
				err = r.cluster.Produce(r.ctx, results[i])
			}
			for _, runner := range readers[results[i].Topic] {
				err = cmp.Or(err, runner.Process(results[i]))
			}
			if i == maxResults {
				err = fmt.Errorf("one record has caused %d others; check whether the queries form a cycle", i)
			}
		}

		results = results[:0]
		return err
	}

	for _, input := range slices.Clone(r.cluster.log) {
		results = append(results, input)
		if err := pass(1); err != nil {
			return withPosition(err)
		}
	}

	// No more updates of a table can come.
	for _, runner := range runners {
		if err := cmp.Or(runner.EndGrace(), pass(0)); err != nil {
			return withPosition(err)
		}
	}
	return nil
}

func withPosition(err error) error {
	if bad, ok := errors.AsType[*streams.RecordError](err); ok {
		return fmt.Errorf("topic %s, offset %d: %w", bad.Topic, bad.Offset, bad.Err)
	}
	return err
}

func (r *run) checkPost() error {
	for _, want := range r.Post.Sources {
		got := r.catalog.Sources[want.Name]
		if got == nil {
			return fmt.Errorf("the source %s does not exist", want.Name)
		}
		columns, err := syntax.ParseColumns(want.Schema)
		if err != nil && want.Schema != "" {
			return fmt.Errorf("the expected schema of %s: %w", want.Name, err)
		}
		same := func(want, got string) bool { return want == "" || strings.EqualFold(want, got) }
		switch {
		case columns != nil && !slices.EqualFunc(columns, got.Columns, sameColumn):
			return fmt.Errorf("%s has the columns %s instead of %s", got.Noun(), plan.Describe(got.Columns), want.Schema)
		case !same(want.Type, string(got.Kind)):
			return fmt.Errorf("%s is no %s", got.Noun(), want.Type)
		case !same(formatOf(want.KeyFormat), string(got.Key.Format)) || !same(formatOf(want.ValueFormat), string(got.Value.Format)):
			return fmt.Errorf("%s has the formats %s and %s, and others were expected", got.Noun(), got.Key.Format, got.Value.Format)
		}
	}
	for _, want := range r.Post.Topics.Topics {
		got, err := r.cluster.Topic(r.ctx, want.Name)
		switch {
		case strings.HasPrefix(want.Name, "_confluent"): // ksqlDB's internal topics
		case err != nil:
			return fmt.Errorf("topic %s: %w", want.Name, err)
		case want.Partitions != 0 && want.Partitions != got.Partitions:
			return fmt.Errorf("topic %s has %d partitions instead of %d", want.Name, got.Partitions, want.Partitions)
		}
	}
	return nil
}

func sameColumn(want syntax.ColumnDefinition, got plan.Column) bool {
	return want.Name.Value == got.Name && want.Type.Equal(got.Type) && strings.TrimPrefix(string(want.Constraint), "PRIMARY ") == string(got.Role)
}
