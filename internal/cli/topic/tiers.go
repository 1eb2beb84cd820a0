package topic

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/planning"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	fromstore "github.com/klamm/klamm/internal/client/restore"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/protocol/tiering"
)

// bothTiers describes the size of a tiered topic. It gives no sum, because some records are in both tiers.
func bothTiers(local, remote int64) string {
	return humanize.Bytes(local) + " on disk, " + humanize.Bytes(remote) + " in the store"
}

// printTiers says where a topic has its records, with a row for each partition. It prints nothing for nil.
func printTiers(t *tiers.Topic, w io.Writer, now time.Time) {
	if t == nil {
		return
	}
	fmt.Fprintf(w, "\nTiered: %s\n", t.Summary())
	for _, problem := range t.Problems(now) {
		fmt.Fprintln(w, problem)
	}

	_ = app.PrintTable(w, false, t.Partitions, []app.Column[tiers.Partition]{
		{Name: "partition"},
		{Name: "local_start"},
		{Name: "tiered_end"},
		{Name: "local", Text: func(p tiers.Partition) string { return humanize.Bytes(p.LocalBytes) }},
		{Name: "remote", Text: func(p tiers.Partition) string { return humanize.Bytes(p.RemoteBytes) }},
		{Name: "to_upload", Text: func(p tiers.Partition) string { return humanize.Bytes(p.PendingBytes) }},
		{Name: "upload_lag", Text: func(p tiers.Partition) string { return humanize.Seconds(p.LagSeconds) }},
	})
}

// noteDisabling adds the records that are lost to a step that turns a topic's tiering off.
func noteDisabling(ctx context.Context, cl *client.Client, t kadm.TopicDetail, plan []settings.Step) {
	i := slices.IndexFunc(plan, func(s settings.Step) bool {
		return s.Key == tiering.KeyEnable && tiering.IsTrue(client.Deref(s.Old)) && !tiering.IsTrue(client.Deref(s.New))
	})
	if i < 0 {
		return
	}

	status, _ := tiers.Describe(ctx, cl, tiers.Options{Topics: []string{t.Topic}}) // a topic's owner may not be allowed to
	if offsets := status.OnlyInStore(t.Topic); offsets > 0 {
		plan[i].Note = fmt.Sprintf("deletes about %s from the store, unless a follower's disk has them",
			humanize.Count(offsets, "record"))
	}
}

// orFromStore lets klamm topic restore bring a topic back from the store if the command line asks for that.
func orFromStore(a *app.App, c *cobra.Command, form *app.Form, as *string, dry *bool) *cobra.Command {
	c.Long += `

With --at, it creates the topic as it was at a restore point instead. Under its own name, it comes back with its
groups' offsets, and a queue with all its topics. --replace deletes the present topic, which can then be restored
like any deleted one. One such restore runs at a time, and deleting the new topic gives it up.

With --from-store, the topic is another cluster's, from the store that both use. Without --at, a tiered topic
then comes back up to its last uploads, and any other from the newest point.`
	c.Example += `
  klamm topic restore orders --at -1h --as orders-before
  klamm topic restore orders --at -1h --replace   # stop its consumers first
  klamm topic restore orders --from-store 4L6g3nShT-eMCtK--X86sw --dry-run`
	store := planning.AddStoreFlags(a, c)
	store.OwnPoints = true
	c.Flags().BoolVar(&store.Replace, "replace", false, "with --at, replace the topic if it exists")

	undelete := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if !store.Used(c) {
			return undelete(c, args)
		}
		if store.Replace && *as != "" {
			return app.Usage(c, "--replace restores a topic under its own name, and --as under another; give one of them")
		}
		return store.Restore(a, c, form, *dry,
			func(ctx context.Context, cl *client.Client, o fromstore.Options) (*fromstore.Result, error) {
				return fromstore.Topic(ctx, cl, args[0], *as, o)
			})
	}
	return c
}
