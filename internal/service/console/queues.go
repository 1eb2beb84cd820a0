package console

import (
	"slices"

	"github.com/klamm/klamm/internal/client/queues"
)

func queueRoutes() []route {
	return []route{
		{"GET /queues", reads, listQueues},
		{"GET /queue", reads, describeQueue},
		{"POST /queue/create", changes, createQueue},
		{"POST /queue/pause", changes, pauseQueue},
		{"POST /queue/resume", changes, resumeQueue},
		{"GET /queue/dead", reads, listDeadJobs},
		{"GET /queue/dead/job", reads, describeDeadJob},
		{"GET /queue/dead/count", reads, countDeadJobs},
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
