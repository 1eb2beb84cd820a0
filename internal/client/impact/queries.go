package impact

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/reports"
	"github.com/klamm/klamm/internal/foundation/text"
)

// storedQuery is the part of a query's record in a SQL server's command topic that says which topics it uses.
type storedQuery struct {
	ID, Application string
	Paused          bool
	Plan            struct {
		Root storedStep
		Sink struct {
			Name, Topic  string
			Materialized bool
		}
	}
}

type storedStep struct {
	Source struct{ Topic string }
	Inputs []storedStep
}

func isCommandTopic(name string) bool {
	return strings.HasPrefix(name, "_klamm-sql-") && strings.HasSuffix(name, "commands")
}

// storedQueries returns the queries of a command topic as jobs, sorted by id.
func storedQueries(ctx context.Context, cl *client.Client, topic string) (jobs []reports.Job, err error) {
	found := map[string]reports.Job{}
	all := records.Query{Topics: []string{topic}, Range: records.Whole(), ReadOptions: records.ReadOptions{Committed: true}}

	err = records.Scan(ctx, cl, all, func(r *kgo.Record) error {
		var value struct{ Entry storedQuery }
		if key := string(r.Key); strings.HasPrefix(key, "query/") && json.Unmarshal(r.Value, &value) == nil {
			found[key] = value.Entry.job()
		} else {
			delete(found, key)
		}
		return nil
	})

	for _, key := range slices.Sorted(maps.Keys(found)) {
		jobs = append(jobs, found[key])
	}
	return jobs, err
}

func (q storedQuery) job() reports.Job {
	job := reports.Job{Kind: reports.Query, Name: text.Visible(q.ID), State: reports.Unknown}
	job.Reads = q.Plan.Root.appendTopics(nil)
	if q.Paused {
		job.State = reports.Paused
	}
	if q.Application != "" {
		job.OwnsPrefix = q.Application + "-"
	}

	sink := q.Plan.Sink
	job.Writes = []string{sink.Topic}
	if sink.Materialized {
		job.Kind = reports.View
		job.View = &reports.ViewState{Name: text.Visible(sink.Name)}
		job.Owns = job.Writes
	}
	return job
}

func (s storedStep) appendTopics(topics []string) []string {
	if s.Source.Topic != "" {
		topics = append(topics, s.Source.Topic)
	}
	for _, input := range s.Inputs {
		topics = input.appendTopics(topics)
	}
	return topics
}
