package topic

import (
	"context"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/topics"
)

// everywhere waits until every broker knows about the change, at most for --timeout.
func everywhere(ctx context.Context, a *app.App, cl *client.Client, wanted map[string]int) error {
	if len(wanted) == 0 {
		return nil
	}
	return a.Wait(ctx, "the change has not reached every broker", func(ctx context.Context) (bool, error) {
		return topics.SettledEverywhere(ctx, cl, wanted), nil
	})
}
