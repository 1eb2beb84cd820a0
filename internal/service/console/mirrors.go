package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/mirrors"
)

func mirrorRoutes() []route {
	return []route{{"GET /mirrors", reads, listMirrors}, {"GET /mirror", reads, describeMirror}}
}

// mirrorSummary is a row of the list of mirrors.
type mirrorSummary struct {
	Name   string `json:"name"`
	State  string `json:"state"`
	Reason string `json:"reason"`
	Source string `json:"source"`
	mirrors.Lag
	// SilentSeconds is the age of the service's last report if the next one is late, or 0.
	SilentSeconds float64 `json:"silent_seconds"`
	Topics        int     `json:"topics"`
	Problems      int     `json:"problems"`
	// Failover is nil if no topic is left to fail over.
	Failover *mirrors.Verdict `json:"failover"`
}

// mirrorPage is a mirror with one page of its topics.
type mirrorPage struct {
	*mirrors.Description
	// Total counts the topics that match the filter.
	Total int `json:"total"`
	// SilentSeconds is as in a mirrorSummary.
	SilentSeconds float64 `json:"silent_seconds"`
}

func listMirrors(q *request) (any, error) {
	store := mirrors.Open(q.client)
	defer store.Close()

	all, err := store.List(q.ctx)
	if err != nil {
		return nil, err
	}

	all = slices.DeleteFunc(all, func(d *mirrors.Description) bool { return !q.matches(d.Name, d.Source) })
	page, err := paginate(q, client.Map(all, q.summarizeMirror))
	return list{page, len(all)}, err
}

func (q *request) summarizeMirror(d *mirrors.Description) mirrorSummary {
	return mirrorSummary{
		Name:          d.Name,
		State:         d.State,
		Reason:        d.Reason,
		Source:        d.Source,
		Lag:           d.Lag,
		SilentSeconds: d.Silence(q.client.Now()).Seconds(),
		Topics:        len(d.Topics),
		Problems:      len(d.Problems()),
		Failover:      d.Failover,
	}
}

// describeMirror has partitions only if the parameter topic names one topic.
func describeMirror(q *request) (any, error) {
	store := mirrors.Open(q.client)
	defer store.Close()

	d, err := store.Describe(q.ctx, q.query.Get("name"))
	if err != nil {
		return nil, err
	}

	silent := d.Silence(q.client.Now()).Seconds()
	if topic := q.query.Get("topic"); topic != "" {
		return mirrorPage{d, 1, silent}, d.Narrow([]string{topic})
	}

	matching := slices.DeleteFunc(d.Topics, func(t mirrors.TopicDescription) bool { return !q.matches(t.Name) })
	d.Topics, err = paginate(q, matching)
	for i := range d.Topics {
		d.Topics[i].Partitions = nil
	}
	return mirrorPage{d, len(matching), silent}, err
}
