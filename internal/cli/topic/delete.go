package topic

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/foundation/text"
)

// remove returns klamm topic delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME...", Short: "Delete topics and all their records", Args: app.AtLeast("NAME"),
		Example: `  klamm topic delete orders                    # asks for confirmation
  klamm topic delete orders --confirm orders   # in scripts
  klamm topic delete orders payments -y
  klamm topic delete 'tmp-*' --dry-run         # list what a pattern matches
  klamm topic delete orders --now                # free the space at once`,
		Long: `Deletes topics and all their records.

Klamm keeps a deleted topic for a day (klamm.delete.retention.ms), or until the disk gets full, and "klamm topic restore" brings it
back. With --now, and on Apache Kafka, nothing does.`,
	}
	now := c.Flags().Bool("now", false, "free the space at once, so that the topics cannot be restored")
	harm := app.HarmFlags(c)
	wait := app.WaitFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		if !*now {
			harm.Warning = "All its records go with it"
		}
		return app.RunWithFound(a, c, topics.Find, args, func(ctx context.Context, cl *client.Client, found []kadm.TopicDetail, fails []*failure.Error) error {
			tellLoss(ctx, a, cl, found, harm.Will())
			warnOfJobs(ctx, a, cl, found)
			if *harm.DryRun || len(found) == 0 {
				return app.Partly(a, len(found), fails)
			}
			for _, t := range found {
				// Nobody typed the names that a pattern matched, so -y is not enough.
				ask := harm.Ask
				if !slices.Contains(args, t.Topic) {
					ask = harm.AskByName
				}
				if err := ask(a, t.Topic, "delete it"); err != nil {
					return confirmAll(err, args, found)
				}
			}
			gone := map[string]int{}
			var kept []string
			var until int64
			results, err := topics.Delete(ctx, cl, topics.Doomed{Names: client.TopicNames(found), Now: *now})
			if err != nil {
				return err
			}
			for _, r := range results {
				if r.Failure != nil {
					fails = append(fails, r.Failure)
					continue
				}
				gone[r.Name] = 0
				a.Say("deleted topic %s", r.Name)
				if r.Until > 0 {
					kept, until = append(kept, r.Name), r.Until
				}
			}
			if len(kept) > 0 {
				a.Say("to bring it back until %s: klamm topic restore %s", untilText(until), kept[0])
			}
			topics.Settle(ctx, cl, gone)
			if *wait {
				if err := everywhere(ctx, a, cl, gone); err != nil {
					return err
				}
			}
			return app.Partly(a, len(gone), fails)
		})
	}
	return c
}

// tellLoss prints what will be deleted with topics: partitions, records, bytes, and the offsets of groups.
func tellLoss(ctx context.Context, a *app.App, cl *client.Client, details []kadm.TopicDetail, will string) {
	if len(details) == 0 || a.Quiet() {
		return
	}
	rows := make([]topics.Summary, len(details))
	topics.AddDetails(ctx, cl, details, rows, false)
	by, _ := topics.Readers(ctx, cl, details, nil)
	names := client.Map(details, func(t kadm.TopicDetail) string { return t.Topic })
	stored, _ := tiers.Describe(ctx, cl, tiers.Options{Topics: names}) // what the brokers do not report is left out
	for i, t := range details {
		r := rows[i]
		loss := humanize.Count(len(t.Partitions), "partition")
		if r.Records != nil {
			loss += ", about " + humanize.Count(*r.Records, "record")
		}
		if tiered := stored.Topic(t.Topic); tiered != nil {
			loss += ", " + bothTiers(tiered.LocalBytes, tiered.RemoteBytes)
		} else if r.Bytes != nil {
			loss += ", " + humanize.Bytes(*r.Bytes)
		}
		if list := by[t.Topic]; len(list) > 0 {
			names := client.Map(list, func(g topics.GroupLag) string { return g.Group })
			loss += "; " + humanize.Count(len(list), "group") + " with committed offsets: " + humanize.Some(names, 5, "and more")
		}
		a.Say("%s delete topic %s: %s", will, t.Topic, text.Visible(loss))
	}

	tellDelayLoss(ctx, a, cl, names)
}

// warnOfJobs names the jobs that use topics which are going to be deleted.
func warnOfJobs(ctx context.Context, a *app.App, cl *client.Client, doomed []kadm.TopicDetail) {
	if len(doomed) == 0 {
		return
	}

	jobs := impact.FindJobs(ctx, cl, a.SQLServer())
	changes := client.Map(doomed, func(t kadm.TopicDetail) impact.Change { return impact.Change{Topic: t.Topic, Deletes: true} })
	for _, i := range impact.Of(ctx, cl, jobs, changes) {
		a.Warn(i.JobWarnings()...)
	}
	a.Warn(jobs.Notes()...)
}

// confirmAll puts all topics into the advice of a refusal, so that the next attempt succeeds. If there are very many, the
// advice is a command that names them.
func confirmAll(err error, args []string, topics []kadm.TopicDetail) error {
	const most = 20
	if len(topics) < 2 {
		return err
	}
	f := app.ConfirmAll(err, client.TopicNames(topics))
	switch {
	case f.Code != failure.CodeRefused || f.Try == "":
	case len(topics) > most && strings.Contains(f.Why, "is protected"):
		f.Try = fmt.Sprintf("--confirm NAME for each of the %d topics", len(topics))
	case len(topics) > most:
		f.Try = fmt.Sprintf("klamm topic delete $(klamm topic list '%s' -o name) -y, to delete all %d", strings.Join(args, "' '"), len(topics))
	}
	return f
}
