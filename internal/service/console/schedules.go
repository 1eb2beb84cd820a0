package console

import (
	"cmp"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

type scheduleRow struct {
	schedules.Schedule
	Version string `json:"version"`
}

func listSchedules(q *request) (any, error) {
	found, err := schedules.List(q.ctx, q.client, q.query.Get("name"))
	rows := []scheduleRow{}
	for _, s := range found.Items {
		rows = append(rows, scheduleRow{s, versionOf(s.Digest)})
	}

	return struct {
		Items    []scheduleRow `json:"items"`
		Problems []string      `json:"problems"`
	}{rows, found.Problems}, err
}

func addSchedule(q *request) (any, error) {
	var body struct{ Name, Schedule, Cron, Zone, Value, TTL string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	d := schedules.Definition{Cron: body.Cron, Zone: cmp.Or(body.Zone, recurring.DefaultZone), Value: []byte(body.Value)}
	if body.TTL != "" {
		ttl, err := humanize.ParseDuration(body.TTL)
		if err != nil || ttl.Milliseconds() < 1 {
			return nil, failure.Invalid("the time to live %q is not a duration such as 30s, 15m or 2d", body.TTL)
		}
		d = d.WithTTL(ttl.Milliseconds())
	}

	return schedules.Add(q.ctx, q.client, body.Name, body.Schedule, d, schedules.Options{})
}

func removeSchedule(q *request) (any, error) {
	var body struct{ Name, Schedule, Seen string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	all, err := schedules.Definitions(q.ctx, q.client, body.Name)
	if err != nil {
		return nil, err
	}
	if current, exists := all[body.Schedule]; exists { // Remove reports a missing one
		if err := checkSeen("schedule "+body.Schedule, body.Seen, versionOf(current.Digest())); err != nil {
			return nil, err
		}
	}

	return nil, schedules.Remove(q.ctx, q.client, body.Name, body.Schedule, schedules.Options{})
}
