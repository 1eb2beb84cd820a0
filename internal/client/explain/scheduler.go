package explain

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// schedulerCause explains the group of a delay topic's schedulers, whose offsets are checkpoints and say nothing about lateness.
// It returns false for any other group.
func schedulerCause(ctx context.Context, cl *client.Client, group string) (Cause, bool) {
	topic, ok := delay.TopicOf(group)
	if !ok {
		return Cause{}, false
	}

	list := "klamm topic pending " + humanize.Quote(topic)
	pending, err := delays.Sample(ctx, cl, topic)
	switch {
	case err != nil:
		why := fmt.Sprintf("It holds the scheduler's checkpoints for %s, whose pending records could not be read.", topic)
		return Cause{State: Waiting, Why: why, Try: list}, true
	case pending.Mirror != "":
		why := fmt.Sprintf("The delay topic %s or its target is a mirror, so nothing is delivered here before a promotion.",
			topic)
		return Cause{State: Waiting, Why: why, Try: "klamm mirror describe " + pending.Mirror}, true
	case !pending.Scheduler:
		why := fmt.Sprintf("No scheduler serves the delay topic %s, so its records are not delivered.", topic)
		return Cause{State: Stuck, Why: why, Try: delays.StartScheduler}, true
	case pending.Stall() > 0:
		why := fmt.Sprintf("A record of the delay topic %s has been due for %s.", topic, humanize.Duration(pending.Stall()))
		return Cause{State: Stuck, Why: why, Try: delays.FindStall}, true
	}

	why := fmt.Sprintf("A scheduler serves the delay topic %s, and is on time.", topic)
	return Cause{State: Moving, Why: why, Try: list}, true
}
