package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/scrubs"
)

// scrub returns klamm node scrub.
func scrub(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "scrub [ID...]", Short: "Check the segments of nodes for damage now, and repair them",
		Example: `  klamm node scrub                   # all nodes
  klamm node scrub 2
  klamm node scrub --status          # when they were checked last`,
		Long: `Have nodes read all their segments from the disk, in its spare time, and repair damage from other replicas.
Nodes do this twice a week by themselves. The command waits for the end, and exits with 6 if damage is left.
If it is interrupted, the nodes go on. It needs alter on the cluster, and --status needs describe.`,
	}
	form := app.OutputFlag(c)
	status := c.Flags().Bool("status", false, "only show the latest scrubs and repairs")
	c.ValidArgsFunction = a.CompleteNodes()

	c.RunE = func(c *cobra.Command, args []string) error {
		var ids []int32
		for _, arg := range args {
			id, err := strconv.ParseInt(arg, 10, 32)
			if err != nil || id < 0 {
				return app.Usage(c, "%s is not a node id", arg)
			}
			ids = append(ids, int32(id))
		}

		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			brokers, err := chooseBrokers(ctx, a, cl, ids)
			if err != nil {
				return err
			}

			var dirs []scrubs.Dir
			if *status {
				dirs, err = scrubs.Describe(ctx, cl, brokers)
			} else {
				dirs, err = runScrubs(ctx, a, cl, brokers)
			}
			if err != nil {
				return err
			}

			if err := app.PrintList(a, form, scrubbedDirs(dirs)); err != nil {
				return err
			}
			return scrubs.Verdict(dirs)
		})
	}
	return c
}

// chooseBrokers returns the brokers with these ids, sorted, or all that are running.
func chooseBrokers(ctx context.Context, a *app.App, cl *client.Client, ids []int32) ([]int32, error) {
	cluster, err := health.Describe(ctx, cl, false)
	if err != nil {
		return nil, err
	}

	running, down := cluster.Answering(), cluster.Down()
	if len(ids) == 0 {
		for _, id := range down {
			a.Warn(fmt.Sprintf("node %d is down, and is left out", id))
		}
		return running, nil
	}

	for _, id := range ids {
		if slices.Contains(down, id) {
			return nil, &failure.Error{Code: failure.CodeUnhealthy, What: fmt.Sprintf("node %d is down", id), Try: "start it"}
		}
		if !slices.Contains(running, id) {
			return nil, nodes.Missing(id)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(ids))), nil
}

func runScrubs(ctx context.Context, a *app.App, cl *client.Client, brokers []int32) ([]scrubs.Dir, error) {
	for _, id := range brokers {
		if err := scrubs.Start(ctx, cl, id); err != nil {
			return nil, err
		}
	}

	progress := a.Progress("", 0)
	defer progress.Done()
	return scrubs.Await(ctx, cl, brokers, progress.Show)
}

func scrubbedDirs(dirs []scrubs.Dir) app.List[scrubs.Dir] {
	oldest := func(d scrubs.Dir) string { return humanize.Or(d.AgeSeconds, "none yet", humanize.Seconds) }
	checked := func(d scrubs.Dir) string {
		if d.Running {
			return humanize.Bytes(d.DoneBytes) + " of " + humanize.Bytes(d.TotalBytes)
		}
		return humanize.Bytes(d.DoneBytes)
	}

	return app.List[scrubs.Dir]{
		Items: dirs,
		Columns: []app.Column[scrubs.Dir]{
			{Name: "node", JSON: "node_id"},
			{Name: "dir"},
			{Name: "checked", JSON: "checked_bytes", Text: checked},
			{Name: "oldest_check", JSON: "oldest_check_seconds", Text: oldest},
			{Name: "repairs_this_week"},
			{Name: "damaged", Text: func(d scrubs.Dir) string { return strconv.Itoa(len(d.Damage)) }},
		},
	}
}
