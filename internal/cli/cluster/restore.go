package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/restore"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// restoreCluster returns klamm cluster restore.
func restoreCluster(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "restore", Short: "Bring a lost cluster back from the store", Args: app.Exactly(),
		Example: `  klamm cluster stored                                              # which clusters the store has
  klamm cluster restore --from-store 4L6g3nShT-eMCtK--X86sw --dry-run
  klamm cluster restore --from-store 4L6g3nShT-eMCtK--X86sw         # also safe as a drill
  klamm cluster restore --from-store 4L6g3nShT-eMCtK--X86sw --at 2026-01-31T15:00:00Z
  klamm cluster restore --from-store 4L6g3nShT-eMCtK--X86sw --take-over`,
		Long: `Make this cluster what another one was at its newest complete restore point: topics, groups, transactions,
schemas, connectors, queries, settings, quotas and ACLs. Both need the same rsm.config settings.
Keep clients away until the command has finished. Connectors and mirrors come back paused.

A cluster that is in use keeps its own records and groups, and gets the topics that it lacks. If it has written to
a topic that has records in the point, the command changes nothing and fails; --skip leaves such a topic out.

Untiered records are copied to the disks. Tiered topics read the old cluster's objects where they are, and delete
them only with --take-over. Another run continues, and undoes no later change.

With --latest, or without any point, each tiered partition comes back up to its last upload instead, and other
topics come back empty. The topics then need not agree with each other.

--take-over refuses while the old cluster writes to the store, and leaves out topics that lack newer uploads.
After a complete restore, it changes only who owns the objects.`,
	}
	form := app.OutputFlag(c)
	store := planning.AddStoreFlags(a, c)
	c.Flags().BoolVar(&store.Latest, "latest", false, "restore the newest uploads of tiered topics instead of a point")
	c.Flags().BoolVar(&store.Again, "again", false, "also restore what was restored before, and changed or deleted since")
	c.Flags().StringArrayVar(&store.Skip, "skip", nil, "leave this `TOPIC` out of the restore (repeatable)")
	_ = c.RegisterFlagCompletionFunc("skip", cobra.NoFileCompletions)
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error { return store.Restore(a, c, form, *dry, restore.Cluster) }
	return c
}

// stored returns klamm cluster stored.
func stored(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "stored [CLUSTER]", Short: "List the clusters in the store of tiered storage, or the topics of one",
		Args:    app.AtMostOne,
		Example: "  klamm cluster stored\n  klamm cluster stored 4L6g3nShT-eMCtK--X86sw",
		Long: `List the clusters that have snapshots in this cluster's store, or the topics of one of them. It needs
alter on the cluster. If several clusters have had the same id, ID/GENERATION names one of them.
DRILL OF marks a cluster that was restored from another one and has not taken over its objects.`,
		ValidArgsFunction: app.CompleteOnce(planning.CompleteStored(a)),
	}
	form := app.OutputFlag(c)
	c.RunE = a.Connected(func(ctx context.Context, cl *client.Client, args []string) error {
		var q tiering.CatalogQuery
		if len(args) > 0 {
			q.Cluster = args[0]
		}
		catalog, err := tiers.Catalog(ctx, cl, q)
		if err != nil {
			return err
		}

		damage := client.Map(catalog.Damage, func(text string) *failure.Error {
			return &failure.Error{Code: failure.CodeUnhealthy, What: "an object in the store cannot be read", Why: text}
		})
		if catalog.Contents != nil {
			return app.PrintFound(a, form, storedTopics(catalog.Contents.Topics), damage, "the cluster had no topics")
		}
		return app.PrintFound(a, form, storedClusters(catalog.Clusters), damage,
			"no cluster has snapshots in "+catalog.Store)
	})
	return c
}

func storedClusters(all []tiering.StoredCluster) app.List[tiering.StoredCluster] {
	type row = tiering.StoredCluster
	name := func(c row) string { return tiers.Name(c, all) }
	return app.List[row]{
		Items: all,
		ID:    name,
		Columns: []app.Column[row]{
			{Name: "cluster", JSON: "id", Text: name},
			{Name: "current", Text: func(c row) string { return humanize.Yes(c.Current) }},
			{Name: "last_change", JSON: "changed_at",
				Text: func(c row) string { return humanize.Time(c.ChangedAt.UnixMilli()) }},
			{Name: "topics"},
			{Name: "tiered", JSON: "tiered_topics", Text: func(c row) string {
				return humanize.OrDash(humanize.Some(c.Tiered, 3, fmt.Sprintf("and %d more", len(c.Tiered)-3)))
			}},
			{Name: "drill_of", Sparse: true, Text: func(c row) string {
				return humanize.OrDash(strings.Join(c.DrillOf, ", "))
			}},
		},
	}
}

// storedTopic is a row of klamm cluster stored CLUSTER.
type storedTopic struct {
	Name       string  `json:"name"`
	ID         string  `json:"topic_id"`
	Partitions int32   `json:"partitions"`
	Tiered     bool    `json:"tiered"`
	Deleted    bool    `json:"deleted"`
	Records    int64   `json:"records"` // upper bound: the offsets between start and end
	Bytes      int64   `json:"bytes"`
	UpTo       *string `json:"up_to"` // the newest timestamp
}

func storedTopics(all []tiering.StoredTopic) app.List[storedTopic] {
	rows := client.Map(all, func(t tiering.StoredTopic) storedTopic {
		extent := tiers.Span(t)
		return storedTopic{
			Name:       t.Name,
			ID:         t.ID,
			Partitions: t.Partitions,
			Tiered:     tiering.Enabled(t.Configs),
			Deleted:    t.Deleted,
			Records:    extent.Records,
			Bytes:      extent.Bytes,
			UpTo:       extent.UpTo(),
		}
	})

	return app.List[storedTopic]{
		Items: rows,
		Columns: []app.Column[storedTopic]{
			{Name: "name"},
			{Name: "partitions"},
			{Name: "tiered", Text: func(t storedTopic) string { return humanize.Yes(t.Tiered) }},
			{Name: "records"},
			{Name: "size", JSON: "bytes", Text: func(t storedTopic) string { return humanize.Bytes(t.Bytes) }},
			{Name: "up_to"},
			{Name: "deleted", Text: func(t storedTopic) string { return humanize.Yes(t.Deleted) }},
			{Name: "topic_id", Wide: true},
		},
	}
}
