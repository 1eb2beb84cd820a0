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

// WithJobs adds the jobs to some descriptions, and a note if some may be missing. sqlServer is as for FindJobs.
func WithJobs(ctx context.Context, cl *client.Client, sqlServer string, described []topics.Description) []Topic {
	if len(described) == 0 {
		return nil
	}

	jobs := FindJobs(ctx, cl, sqlServer)
	return client.Map(described, func(d topics.Description) Topic {
		d.Notes = append(d.Notes, jobs.Notes()...)
		return Topic{Description: d, Jobs: jobs.Using(d.Name)}
	})
}
