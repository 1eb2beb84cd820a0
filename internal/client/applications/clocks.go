package applications

import (
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// Clock is the time by which an operator closes windows, over all its tasks.
type Clock struct {
	// Name is usually the name of the operator's store.
	Name string `json:"name"`
	// Slowest and Fastest are the times of two tasks. They are null until a task has seen a record.
	Slowest *string `json:"slowest_time"`
	Fastest *string `json:"fastest_time"`
	// Late counts the records that came after the clock had passed them.
	Late int64 `json:"late_records"`
}

// clocksOf returns the clocks in the metadata of offsets, sorted by name.
func clocksOf(offsets []groups.Offset) (clocks []Clock) {
	// The inputs of a task have the same partition, and each has a copy of the task's clocks.
	byName := map[string]map[int32]taskmeta.Clock{}
	for _, o := range offsets {
		m, _ := taskmeta.Parse(o.Metadata)
		for _, c := range m.Clocks() {
			if byName[c.Name] == nil {
				byName[c.Name] = map[int32]taskmeta.Clock{}
			}
			if other, seen := byName[c.Name][o.Partition]; seen {
				c.Time, c.Late = max(c.Time, other.Time), max(c.Late, other.Late)
			}
			byName[c.Name][o.Partition] = c
		}
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		clock := Clock{Name: name}
		var times []int64
		for _, task := range byName[name] {
			clock.Late += task.Late
			if task.Time != taskmeta.NoTime {
				times = append(times, task.Time)
			}
		}

		if len(times) > 0 {
			clock.Slowest = new(humanize.Time(slices.Min(times)))
			clock.Fastest = new(humanize.Time(slices.Max(times)))
		}
		clocks = append(clocks, clock)
	}

	return clocks
}
