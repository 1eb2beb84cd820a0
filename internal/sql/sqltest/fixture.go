package sqltest

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/sql/catalog"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
)

// Fixture converts and compares the records of a case whose statements a real server has run.
type Fixture struct {
	Case
	Catalog  *catalog.Catalog
	Registry format.Registry
	// Declared has the ids of the schemas that the case has registered, by subject.
	Declared map[string]int
}

func (f Fixture) newRun(ctx context.Context) *run {
	r := &run{Case: f.Case, ctx: ctx, cluster: &Cluster{external: f.Registry}, catalog: f.Catalog, declared: f.Declared}
	for _, s := range f.Catalog.Sources {
		_ = r.cluster.CreateTopic(ctx, s.Topic, plan.TopicSpec{Partitions: 1}) // it cannot fail
	}
	return r
}

// InputRecords returns the inputs in the formats of their topics.
func (f Fixture) InputRecords(ctx context.Context) ([]*kgo.Record, error) {
	r := f.newRun(ctx)
	for i, input := range f.Inputs {
		if err := r.produce(input); err != nil {
			return nil, fmt.Errorf("input %d: %w", i+1, err)
		}
	}
	return r.cluster.log, nil
}

// CheckOutputs compares the outputs with all records of their topics.
func (f Fixture) CheckOutputs(ctx context.Context, written []*kgo.Record) error {
	r := f.newRun(ctx)
	if err := r.cluster.Produce(ctx, written...); err != nil {
		return err
	}
	return r.checkOutputs()
}
