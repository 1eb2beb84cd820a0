// Package partition holds the commands for single partitions: where their replicas are, and who leads them.
package partition

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
)

// Noun returns klamm partition.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("partition", "partitions", "Show, move and elect leaders of partitions", `  klamm partition list orders
  klamm partition move orders -r 3 --wait     # three replicas of each partition
  klamm partition move orders:0 --to 2,3,1
  klamm partition moves
  klamm partition elect`,
		list(a), move(a), moves(a), cancel(a), elect(a), verify(a))
}

// name returns topic/partition.
func name(topic string, id int32) string { return fmt.Sprintf("%s/%d", topic, id) }
