package impact

import (
	"slices"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/settings"
)

// OfSteps returns the change that settings.Resource.Plan has worked out for a topic.
func OfSteps(config *settings.Resource, steps []settings.Step) Change {
	before := func(key string) (string, bool) {
		row, ok := config.Row(key)
		return client.Deref(row.Value), ok && row.Value != nil
	}

	after := func(key string) (string, bool) {
		i := slices.IndexFunc(steps, func(s settings.Step) bool { return s.Key == key })
		if i < 0 {
			return before(key)
		}
		return client.Deref(steps[i].New), steps[i].New != nil
	}

	return Change{Topic: config.Name, Before: before, After: after}
}
