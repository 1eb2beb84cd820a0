package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/shares"
)

func queueRoutes() []route {
	return []route{
		{"GET /queues", reads, listQueues},
		{"POST /queue/create", changes, createQueue},
		{"POST /queue/retry", changes, retryQueue},
	}
}

func listQueues(q *request) (any, error) {
	names, err := queues.Names(q.ctx, q.client)
	if err != nil {
		return nil, err
	}

	names = slices.DeleteFunc(names, func(name string) bool { return !q.matches(name) })
	page, err := paginate(q, names)
	if err != nil {
		return nil, err
	}

	described, fails := queues.DescribeAll(q.ctx, q.client, page)

	// A queue that cannot be described stays in the list, with the reason.
	rows := []queues.Description{}
	for _, name := range page {
		if len(described) > 0 && described[0].Queue == name {
			rows = append(rows, described[0])
			described = described[1:]
		} else {
			rows = append(rows, queues.Description{Queue: name, Problems: []string{fails[0].Error()}})
			fails = fails[1:]
		}
	}

	return list{rows, len(names)}, nil
}

func createQueue(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return queues.Create(q.ctx, q.client, body.Name, queues.Spec{})
}

func retryQueue(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if err := queues.Check(q.ctx, q.client, body.Name); err != nil {
		return nil, err
	}

	return q.redrive(body.Name, shares.RedriveOptions{Remove: true}), nil
}
