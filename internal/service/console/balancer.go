package console

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/balancer"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/reassign"
)

func balancerRoutes() []route {
	return []route{
		{"GET /balancer", reads, describeBalancer},
		{"POST /balancer/pause", changes, func(q *request) (any, error) { return nil, balancer.Pause(q.ctx, q.client) }},
		{"POST /balancer/resume", changes, func(q *request) (any, error) { return nil, balancer.Resume(q.ctx, q.client) }},
	}
}

func describeBalancer(q *request) (any, error) {
	status, err := balancer.Describe(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	return struct {
		*balancer.Status
		Supported bool   `json:"supported"`
		Stranded  bool   `json:"stranded"`
		Summary   string `json:"summary"`
		Remedy    string `json:"remedy"`
	}{status, status.Supported, status.HasStranded(), status.Summary(q.client.Now()), status.Remedy()}, nil
}

// closedNodes returns the nodes that take no new replicas: those among active that are cordoned, and all that are draining.
// The nodes are shown without a controller too, so its failure is only a note.
func closedNodes(q *request, active []int32) (closed map[int32]bool, notes []string) {
	closed = reassign.Cordoned(q.ctx, q.client, active)

	ctx, cancel := context.WithTimeout(q.ctx, health.BrokerTimeout)
	defer cancel()
	status, err := balancer.Describe(ctx, q.client)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed): // that is no outage, and the page offers this user no drain
		return closed, nil
	case err != nil:
		return closed, []string{"it is unknown which nodes are being drained: " + health.ErrorText(err)}
	}

	for _, n := range status.Nodes {
		closed[n.ID] = closed[n.ID] || n.Draining
	}
	return closed, nil
}
