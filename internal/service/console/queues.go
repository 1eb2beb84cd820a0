package console

import (
	"context"
	"slices"

	"github.com/klamm/klamm/internal/client/queues"
)

// deadJobsShown limits the list of dead jobs.
const deadJobsShown = 1000

func queueRoutes() []route {
	return []route{
		{"GET /queues", reads, listQueues},
		{"GET /queue", reads, describeQueue},
		{"POST /queue/create", changes, createQueue},
		{"POST /queue/pause", changes, pauseQueue},
		{"POST /queue/resume", changes, resumeQueue},
		{"GET /queue/dead", reads, listDeadJobs},
		{"POST /queue/retry", changes, retryDeadJobs},
		{"POST /queue/discard", changes, discardDeadJobs},
		{"GET /queue/schedules", reads, listSchedules},
		{"POST /queue/schedule/add", changes, addSchedule},
		{"POST /queue/schedule/remove", changes, removeSchedule},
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

func describeQueue(q *request) (any, error) {
	return queues.Describe(q.ctx, q.client, q.query.Get("name"))
}

func createQueue(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return queues.Create(q.ctx, q.client, body.Name, queues.Spec{})
}

func pauseQueue(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return queues.Pause(q.ctx, q.client, body.Name, queues.PauseOptions{})
}

func resumeQueue(q *request) (any, error) {
	var body struct{ Name string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return queues.Resume(q.ctx, q.client, body.Name, queues.PauseOptions{})
}

func listDeadJobs(q *request) (any, error) {
	jobs, more, err := queues.ListDead(q.ctx, q.client, q.query.Get("name"), deadJobsShown)

	return struct {
		Items []queues.DeadJob `json:"items"`
		More  bool             `json:"more"`
	}{jobs, more}, err
}

// deadJobs selects all dead jobs of a queue, or those with some ids or places.
type deadJobs struct {
	Name string
	IDs  []string
	All  bool // only a discard needs it
}

func retryDeadJobs(q *request) (any, error) {
	var body deadJobs
	if err := q.decode(&body); err != nil {
		return nil, err
	}
	if err := queues.Check(q.ctx, q.client, body.Name); err != nil {
		return nil, err
	}

	return events(func(ctx context.Context, send sender) error {
		cl, err := q.connectWriter(ctx)
		if err != nil {
			return err
		}
		defer cl.Close()

		done, err := queues.Retry(ctx, cl, body.Name, queues.SettleOptions{IDs: body.IDs})
		if err != nil {
			return err
		}
		return send("done", done)
	}), nil
}

func discardDeadJobs(q *request) (any, error) {
	var body deadJobs
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return events(func(ctx context.Context, send sender) error {
		done, err := queues.Discard(ctx, q.client, body.Name, queues.SettleOptions{IDs: body.IDs, All: body.All})
		if err != nil {
			return err
		}
		return send("done", done)
	}), nil
}
