package topic

import (
	"context"
	"maps"
	"slices"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/queues"
	"github.com/klamm/klamm/internal/client/schedules"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// tellDelayLoss prints what deleting some topics means for delayed records.
func tellDelayLoss(ctx context.Context, a *app.App, cl *client.Client, doomed []string) {
	byTarget := delays.ByTarget(ctx, cl)
	for _, target := range slices.Sorted(maps.Keys(byTarget)) {
		for _, name := range byTarget[target] {
			switch {
			case slices.Contains(doomed, name):
				a.Say("%s is a delay topic with %s for %s", name, pendingText(ctx, cl, name), target)
			case slices.Contains(doomed, target):
				a.Say("the delay topic %s stays, with %s for %s; it delivers nothing until that topic exists again",
					name, pendingText(ctx, cl, name), target)
				a.Say("to delete it too: klamm topic delete %s", name)
			}
		}
	}
}

// tellScheduleLoss prints what removing records means for a delay topic with schedules. target is "" for other topics.
func tellScheduleLoss(ctx context.Context, a *app.App, cl *client.Client, name, target string) {
	if target == "" || name != queues.DelayTopic(target) {
		return
	}

	if listing, _ := schedules.List(ctx, cl, target); len(listing.Items) > 0 { // the client may not be allowed to see them
		a.Say("it has %s of queue %s; deleting the record of one removes it",
			humanize.Count(len(listing.Items), "schedule"), target)
	}
}

func pendingText(ctx context.Context, cl *client.Client, name string) string {
	found, err := delays.Sample(ctx, cl, name)
	if err != nil {
		return "an unknown number of pending records"
	}

	text := humanize.Count(found.Records, "pending record")
	if found.Schedules > 0 {
		text += " and " + humanize.Count(found.Schedules, "schedule")
	}
	if !found.Complete {
		return "at least " + text
	}
	return text
}

// tellCloneSteps prints what a clone lacks of its original.
func tellCloneSteps(ctx context.Context, a *app.App, cl *client.Client, from, to string, spec topics.Spec) {
	// A replay would deliver the records a second time.
	if target := client.Deref(spec.Configs[delay.KeyTarget]); target != "" {
		a.Say("%s is a delay topic, and delivers its records to %s", to, target)
		return
	}

	a.Say("to copy the records: klamm topic replay %s %s", from, to)
	if names := delays.ByTarget(ctx, cl)[from]; len(names) > 0 {
		a.Say("to give it a delay topic too: klamm topic clone %s %s.later -c %s=%s", names[0], to, delay.KeyTarget, to)
	}
}
