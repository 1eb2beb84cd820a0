package topic

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

import (
	"github.com/twmb/franz-go/pkg/kadm"
)

// config returns klamm topic config.
func config(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "config NAME [KEY...]", Short: "Show the configuration of a topic", Args: app.AtLeast("NAME"),
		Example: "  klamm topic config orders                    # settings that differ from the default\n  klamm topic config orders --all\n  klamm topic config orders retention.ms -o wide   # with its documentation\n  klamm topic alter orders --set retention.ms=3600000",
	}
	form := app.OutputFlag(c)
	all := c.Flags().Bool("all", false, "include settings that have their default value")
	c.ValidArgsFunction = app.CompleteThen(a.CompleteTopics(), a.CompleteTopicConfigs(true))
	c.RunE = func(c *cobra.Command, args []string) error {
		name, keys := args[0], args[1:]
		return app.RunWith(a, c, topics.FindOne, name, func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			got := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: []string{name}, Documentation: form.Wide() || !form.Human()})
			settings.LookBehind(ctx, cl, anyLeader(t), got)
			of := got[name]
			if f := of.Failure("could not read the configuration of topic %s", name); f != nil {
				return f
			}
			var rows []settings.Row
			var fails []*failure.Error
			for _, k := range keys {
				row, ok := of.Row(k)
				if !ok {
					fails = append(fails, of.Unknown("topic", k))
					continue
				}
				rows = append(rows, row)
			}
			if len(keys) == 0 {
				for _, row := range of.Rows {
					if *all || !row.IsDefault() {
						rows = append(rows, row)
					}
				}
			}
			return app.PrintFound(a, form, app.List[settings.Row]{
				Items:   rows,
				ID:      func(r settings.Row) string { return r.Key },
				Columns: app.ConfigColumns(func(r settings.Row) settings.Row { return r }),
			}, fails, "all keys of topic "+name+" have their default values; --all shows them")
		})
	}
	return c
}

// anyLeader returns a broker that leads a partition of topics, or -1.
func anyLeader(topics ...kadm.TopicDetail) int32 {
	for _, t := range topics {
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				return p.Leader
			}
		}
	}
	return -1
}
