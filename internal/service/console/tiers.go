package console

import (
	"fmt"
	"slices"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/tiers"
)

func tierRoutes() []route { return []route{{"GET /tiers", reads, describeTiers}} }

// tieredTopic is a row of the page, which has no room for the partitions.
type tieredTopic struct {
	Name string `json:"name"`
	tiers.Usage
	Problems []string `json:"problems"`
}

func describeTiers(q *request) (any, error) {
	status, err := tiers.Describe(q.ctx, q.client, tiers.Options{})
	if err != nil {
		return nil, err
	}

	var notes []string
	var silence error
	for _, b := range status.Brokers {
		if b.Err != nil {
			notes = append(notes, fmt.Sprintf("the partitions that node %d leads are missing: %s", b.ID, b.Unknown))
			silence = b.Err
		}
	}
	if !status.Enabled() {
		return nil, errNoTiers(silence)
	}

	now := q.client.Now()
	all := slices.DeleteFunc(slices.Clone(status.Topics), func(t tiers.Topic) bool { return !q.matches(t.Name) })
	page, err := paginate(q, all)
	rows := make([]tieredTopic, len(page))
	for i, t := range page {
		rows[i] = tieredTopic{t.Name, t.Usage, t.Problems(now)}
	}

	return struct {
		partialList
		Check   health.Result  `json:"check"`
		Usage   tiers.Usage    `json:"usage"`
		Brokers []tiers.Broker `json:"brokers"`
	}{partialList{list{rows, len(all)}, notes}, health.JudgeTiers(status, now), status.Total(), status.Brokers}, err
}

// errNoTiers says why no broker has reported a store. silence is the error of one that has not answered, or nil.
func errNoTiers(silence error) error {
	if silence != nil {
		return failure.Wrap(silence, "could not ask the brokers about tiered storage")
	}

	return &failure.Error{
		Code: failure.CodeNotHere,
		What: "this cluster has no tiered storage",
		Why:  "No broker reports a store. Apache Kafka does not report its own.",
		Try:  "klamm dev --tier ./store",
	}
}
