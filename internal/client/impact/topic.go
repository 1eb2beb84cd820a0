package impact

import (
	"context"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
)

// Topic is the description of a topic with the jobs that use it.
type Topic struct {
	topics.Description
	Jobs []Use `json:"jobs"`
}

// WithJobs adds the jobs to some descriptions, and a note if some may be missing.
func WithJobs(ctx context.Context, cl *client.Client, described []topics.Description) []Topic {
	if len(described) == 0 {
		return nil
	}

	jobs := FindJobs(ctx, cl)
	return client.Map(described, func(d topics.Description) Topic {
		if note := jobs.Note(); note != "" {
			d.Notes = append(d.Notes, note)
		}
		return Topic{Description: d, Jobs: jobs.Using(d.Name)}
	})
}
