// Package cluster holds the commands for a cluster as a whole and for its nodes.
package cluster

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
)

// Noun returns klamm cluster. more are subcommands that would make this package link services.
func Noun(a *app.App, more ...*cobra.Command) *cobra.Command {
	c := app.Noun("cluster", "", "Inspect and balance a cluster: health, version, configuration", `  klamm cluster info
  klamm cluster health
  klamm cluster balancer
  klamm cluster config --all`,
		info(a), healthCommand(a), balancerCommand(a), rebalance(a), config(a), id(a), upgrade(a),
		copyCluster(a), compare(a), recoverCluster(a), stored(a), restoreCluster(a))

	c.AddCommand(more...)
	return c
}

// Nodes returns klamm node.
func Nodes(a *app.App) *cobra.Command {
	return app.Noun("node", "nodes", "Inspect, add, remove and scrub nodes, and change their log levels", `  klamm node list
  klamm node describe 1
  klamm node drain 3 --wait
  klamm node log-level 1`,
		nodeList(a), nodeDescribe(a), add(a), drain(a), undrain(a), remove(a), scrub(a), logLevel(a))
}
