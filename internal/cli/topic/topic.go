// Package topic is klamm topic.
package topic

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/bulk"
	"github.com/klamm/klamm/internal/cli/recordcmd"
)

// Noun returns klamm topic.
func Noun(a *app.App) *cobra.Command {
	n := app.Noun("topic", "topics", "Create, inspect, change and delete topics", `  klamm topic create orders -p 6
  klamm topic list
  klamm topic describe orders
  klamm topic alter orders --set retention.ms=3600000
  klamm topic delete orders`,
		list(a), describe(a), create(a), alter(a), config(a), clone(a), remove(a), restore(a), purge(a), addPartitions(a),
		openPartitions(a), trim(a), empty(a), erase(a), listErasures(a),
		pending(a))
	n.AddCommand(recordcmd.Get(a))
	n.AddCommand(bulk.Commands(a)...)
	return n
}
