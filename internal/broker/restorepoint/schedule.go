package restorepoint

import (
	"context"
	"time"

	"github.com/klamm/klamm/internal/protocol/points"
)

// schedule says how many daily and weekly points are kept beyond the retention.
//
// It needs no state. The point of a day is the one that a restore would choose at the day's end, so a day without a change
// shares that of the day before. Until the day ends, that point is the newest complete one, which never expires.
type schedule struct{ daily, weekly int }

// scheduled returns the points that a schedule keeps now, each with points.Daily or points.Weekly.
func (c *catalog) scheduled(ctx context.Context, in series, s schedule) (map[points.ID]string, error) {
	const day = 24 * time.Hour
	midnight := c.engine.cfg.Clock.Now().UTC().Truncate(day)
	monday := midnight.AddDate(0, 0, -(int(midnight.Weekday())+6)%7)

	kept := map[points.ID]string{}
	keep := func(last time.Time, days, count int, kind string) error {
		for i := range count {
			head, found, err := c.choose(ctx, in, points.Choice{At: last.AddDate(0, 0, -i*days)})
			if err != nil || !found {
				return err
			}
			kept[head.ID] = kind
		}
		return nil
	}

	if err := keep(midnight, 1, s.daily, points.Daily); err != nil {
		return nil, err
	}
	return kept, keep(monday, 7, s.weekly, points.Weekly)
}
