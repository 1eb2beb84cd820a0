package console

import (
	"cmp"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/protocol/recurring"
)

func listSchedules(q *request) (any, error) {
	return schedules.List(q.ctx, q.client, q.query.Get("name"))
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
	var body struct{ Name, Schedule string }
	if err := q.decode(&body); err != nil {
		return nil, err
	}

	return nil, schedules.Remove(q.ctx, q.client, body.Name, body.Schedule, schedules.Options{})
}
