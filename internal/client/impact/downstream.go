package impact

import (
	"slices"

	"github.com/klamm/klamm/internal/client/reports"
)

// Downstream returns the jobs that read a topic, followed by those that read the results of such views and queries.
func (j *Jobs) Downstream(topic string) (found []reports.Job) {
	isFound := make([]bool, len(j.all))
	for topics := []string{topic}; len(topics) > 0; topics = topics[1:] {
		for i, job := range j.all {
			if isFound[i] || !job.ReadsTopic(topics[0]) {
				continue
			}

			isFound[i] = true
			found = append(found, job)
			if slices.Contains([]reports.Kind{reports.View, reports.Query}, job.Kind) {
				topics = append(topics, job.Writes...)
			}
		}
	}
	return found
}
