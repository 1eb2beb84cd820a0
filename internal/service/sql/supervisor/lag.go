package supervisor

import (
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/sql/engine"
	"github.com/klamm/klamm/internal/sql/exec"
)

// committedLag returns how far the query's group is behind in all partitions, or engine.UnknownLag. A query that has failed
// has no tasks to ask.
func (j *job) committedLag(ctx context.Context) (lag int64) {
	if j.pool != nil { // the report of the view has its lag
		return engine.UnknownLag
	}

	ctx, cancel := context.WithTimeout(ctx, lagTimeout)
	defer cancel()

	cl, err := j.o.Client.Connect(ctx)
	if err != nil {
		return engine.UnknownLag
	}
	defer cl.Close()

	committed, err := cl.Admin.FetchOffsets(ctx, j.query.Application)
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return engine.UnknownLag
	}

	topics := append(InputsOf(j.query), committed.Partitions().Topics()...) // the latter have the repartition topics
	slices.Sort(topics)

	for _, topic := range slices.Compact(topics) {
		spans, err := engine.NewCluster(cl, nil).Spans(ctx, topic, exec.Everything())
		if err != nil {
			return engine.UnknownLag
		}

		for _, s := range spans {
			offset, _ := committed.Lookup(topic, s.Partition)
			lag += max(s.End-max(s.Start, offset.At), 0)
		}
	}
	return lag
}
