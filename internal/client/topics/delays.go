package topics

import (
	"context"
	"fmt"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/delays"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/delay"
)

// addDelays names the delay topics of each page's topic, or its target.
func addDelays(ctx context.Context, cl *client.Client, pages []Description, configs map[string]*settings.Resource) {
	byTarget := delays.ByTarget(ctx, cl)
	for i := range pages {
		p := &pages[i]
		p.DelayTopics = byTarget[p.Name]
		if len(p.DelayTopics) > 0 {
			p.Notes = append(p.Notes, fmt.Sprintf("gets delayed records from %s; see klamm topic pending %s",
				humanize.Some(p.DelayTopics, 5, "more"), p.DelayTopics[0]))
		}

		if target := configs[p.Name].Value(delay.KeyTarget); target != "" {
			p.Notes = append(p.Notes, fmt.Sprintf("delays records for %s; see klamm topic pending %s", target, p.Name))
		}
	}
}
