package console

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/klamm/klamm/internal/client/stops"
)

func stopRoutes() []route {
	return []route{
		{"GET /stops", reads, listStops},
		{"POST /stop/accept", changes, acceptLoss},
	}
}

// listStops lists nothing for a user who may not see stops. The pages of the jobs still show their errors.
func listStops(q *request) (any, error) {
	all, err := stops.List(q.ctx, q.client)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return []stops.Stop{}, nil
	}

	return all, err
}

// acceptLoss takes the id of a loss, so that it never accepts another one than the user has seen.
func acceptLoss(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	all, err := stops.List(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	chosen, err := stops.Find(slices.DeleteFunc(all, func(s stops.Stop) bool { return s.ID != body.Name }), body.Name)
	if err != nil {
		return nil, err
	}
	return nil, stops.Accept(q.ctx, q.client, chosen)
}
