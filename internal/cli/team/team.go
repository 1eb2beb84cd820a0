// Package team is klamm team, which gives teams their share of a cluster.
package team

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/teams"
)

// Noun returns klamm team.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("team", "teams", "Give teams credentials, a prefix and limits",
		`  klamm team create payments --produce 20MB --consume 40MB --storage 100GB --partitions 200
  klamm team list
  klamm team describe payments
  klamm team alter payments --storage 200GB`,
		list(a), describe(a), create(a), alter(a), remove(a))
}

// complete completes the names of teams.
func complete(a *app.App) app.Completion {
	return a.Complete(func(ctx context.Context, cl *client.Client) []string {
		status, _ := teams.Ask(ctx, cl) // what is missing is not completed
		return status.Names()
	})
}
