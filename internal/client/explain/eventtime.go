package explain

import (
	"fmt"
	"time"

	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// taskInput is a partition that a streams task reads, with its committed progress in event time.
type taskInput struct {
	groups.Offset
	taskmeta.Progress
}

func (in taskInput) name() string { return fmt.Sprintf("%s:%d", in.Topic, in.Partition) }

// eventTimeCauses says why the windows of a streams application do not close, if a task's clock waits for a slower one.
func eventTimeCauses(g groups.Description) []Cause {
	var held, slowest *taskInput
	for _, o := range g.Offsets {
		m, _ := taskmeta.Parse(o.Metadata)
		in := &taskInput{o, m.Progress()}

		// Only an input with writers can have seen more than its time, and it waits for the others.
		waits := in.Seen > in.Time
		if waits && (held == nil || in.Time < held.Time) {
			held = in
		}
		if !waits && !in.Pending && (in.Lag > 0 || in.Active) && (slowest == nil || in.Time < slowest.Time) {
			slowest = in
		}
	}
	if held == nil {
		return nil
	}

	why := fmt.Sprintf("Its event time in %s is %s, although it has read records up to %s, so later windows stay open.",
		held.name(), eventTimeText(held.Time), eventTimeText(held.Seen))
	try := "see held_by in the status of its tasks"
	switch {
	case slowest == nil || slowest.Time >= held.Seen:
		why += " It waits for the tasks that write this topic."
	case slowest.Lag > 0:
		why += fmt.Sprintf(" It waits for %s, which is %s with %s to go.",
			slowest.name(), eventTimeText(slowest.Time), humanize.Count(slowest.Lag, "record"))
		try = "wait until that partition has caught up: klamm group describe " + humanize.Quote(g.Group) + " --watch"
	default:
		why += fmt.Sprintf(" It waits for the watermark of %s, which is %s and not idle.",
			slowest.name(), eventTimeText(slowest.Time))
		try = "write to that partition, or give the source an idle timeout"
	}

	return []Cause{{State: Waiting, Why: why, Try: try}}
}

func eventTimeText(ms int64) string {
	if ms == taskmeta.NoTime {
		return "not known yet"
	}

	return time.UnixMilli(ms).UTC().Format(time.RFC3339)
}
