package topic

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/topics"
)

// create returns klamm topic create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME...", Short: "Create topics", Args: app.AtLeast("NAME"),
		Example: "  klamm topic create orders -p 6\n  klamm topic create audit -c retention.ms=-1 -c compression.type=zstd\n  klamm topic create ledger --assign 1:2,2:3,3:1   # choose the brokers of each partition\n  klamm topic create orders --dry-run",
	}
	form := app.OutputFlag(c)
	partitions := c.Flags().Int32P("partitions", "p", -1, "number of partitions (default: the broker's num.partitions)")
	replicas := c.Flags().Int16P("replicas", "r", -1, "replication factor (default: the broker's default.replication.factor)")
	configs := c.Flags().StringArrayP("config", "c", nil, "topic configuration as key=value (repeatable)")
	assign := c.Flags().String("assign", "", "brokers of each partition, with the preferred leader first (1:2,2:3 for two partitions)")
	exists := c.Flags().Bool("if-not-exists", false, "do nothing if the topic exists")
	dry := app.DryRunFlag(c)
	wait := app.WaitFlag(c)
	_ = c.RegisterFlagCompletionFunc("config", a.CompleteTopicConfigs(false))
	c.ValidArgsFunction = cobra.NoFileCompletions
	c.RunE = func(c *cobra.Command, names []string) error {
		spec := topics.Spec{Partitions: *partitions, Replicas: *replicas}
		var err error
		if spec.Configs, err = keyValues(c, *configs); err != nil {
			return err
		}
		if *partitions == 0 || *partitions < -1 {
			return app.Usage(c, "-p %d: a topic needs at least one partition", *partitions)
		}
		if *replicas == 0 || *replicas < -1 {
			return app.Usage(c, "-r %d: a partition needs at least one replica", *replicas)
		}
		if *assign != "" {
			if *partitions != -1 || *replicas != -1 {
				return app.Usage(c, "--assign cannot be combined with -p or -r")
			}
			if spec.Assign, err = assignment(*assign); err != nil {
				return app.Usage(c, "--assign %s: %s", *assign, err)
			}
		}
		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			o := topics.CreateOptions{DryRun: *dry}
			if *exists {
				o.Exists = func(name string) { a.Say("topic %s exists already", name) }
			}
			done, fails, err := spec.Create(ctx, cl, names, o)
			if err != nil {
				return err
			}
			if form.Human() {
				say(a, *dry, done)
			} else if err := app.PrintList(a, form, listOf(done)); err != nil {
				return err
			}
			if *wait && !*dry {
				if err := everywhere(ctx, a, cl, topics.PartitionCounts(done)); err != nil {
					return err
				}
			}
			return app.Partly(a, len(done), fails)
		})
	}
	return c
}

// say prints which topics were created, or would be.
func say(a *app.App, dry bool, done []topics.Summary) {
	verb := app.Verb(dry, "created", "would create")
	for _, t := range done {
		switch {
		case t.Partitions <= 0: // the client may not describe the topic's configuration
			a.Say("%s topic %s", verb, t.Name)
		default:
			a.Say("%s topic %s with %s, replication factor %d", verb, t.Name, humanize.Count(t.Partitions, "partition"), t.Replicas)
		}
	}
}

// keyValues parses the key=value arguments of -c.
func keyValues(c *cobra.Command, args []string) (map[string]*string, error) {
	values := map[string]*string{}
	for _, kv := range args {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, app.Usage(c, "-c %s: expected key=value", kv)
		}
		values[k] = new(manifest.WithoutUnit(k, v))
	}
	return values, nil
}

// assignment parses the brokers of each partition, as 1:2,2:3.
func assignment(s string) ([][]int32, error) {
	var list [][]int32
	for i, part := range strings.Split(s, ",") {
		var brokers []int32
		for _, id := range strings.Split(part, ":") {
			n, err := strconv.ParseInt(strings.TrimSpace(id), 10, 32)
			if err != nil || n < 0 {
				return nil, fmt.Errorf("%q is not a broker id; two partitions with two replicas each are 1:2,2:3", id)
			}
			if slices.Contains(brokers, int32(n)) {
				return nil, fmt.Errorf("partition %d is on broker %d twice", i, n)
			}
			brokers = append(brokers, int32(n))
		}
		if len(list) > 0 && len(brokers) != len(list[0]) {
			return nil, fmt.Errorf("partition %d has %d replicas and partition 0 has %d", i, len(brokers), len(list[0]))
		}
		list = append(list, brokers)
	}
	return list, nil
}
