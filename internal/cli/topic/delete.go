package topic

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/topics"
)

// remove returns klamm topic delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME...", Short: "Delete topics and all their records", Args: app.AtLeast("NAME"),
		Example: "  klamm topic delete orders                    # asks for confirmation\n  klamm topic delete orders --confirm orders   # in scripts\n  klamm topic delete orders payments -y\n  klamm topic delete 'tmp-*' --dry-run         # list what a pattern matches\n  klamm topic delete orders --now                # free the space at once",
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
			results, err := deleteTopics(ctx, a, cl, *now, client.TopicNames(found), nil)
			if err != nil {
				return err
			}
			for _, r := range results {
				if r.fail != nil {
					fails = append(fails, r.fail)
					continue
				}
				gone[r.name] = 0
				a.Say("deleted topic %s", r.name)
				if r.until > 0 {
					kept, until = append(kept, r.name), r.until
				}
			}
			if len(kept) > 0 {
				a.Say("to bring it back until %s: klamm topic restore %s", untilText(until), kept[0])
			}
			settle(ctx, cl, gone)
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

// deletion is what became of a topic.
type deletion struct {
	name  string
	until int64 // it can be restored, in ms since 1970; 0 if it cannot
	fail  *failure.Error
}

// deleteTopics deletes topics by name, and those by id for good that were deleted before. The results are in the same order.
func deleteTopics(ctx context.Context, a *app.App, cl *client.Client, now bool, names []string, deleted []deletedRow) ([]deletion, error) {
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(min(a.Timeout().Milliseconds(), 15_000))
	req.TopicNames = names
	how := []byte{}
	if now {
		how = []byte("now")
	}
	req.UnknownTags.Set(deletionTag, how)
	for _, name := range names {
		t := kmsg.NewDeleteTopicsRequestTopic()
		t.Topic = &name
		req.Topics = append(req.Topics, t)
	}
	for _, d := range deleted {
		t := kmsg.NewDeleteTopicsRequestTopic()
		t.TopicID = d.id
		req.Topics = append(req.Topics, t)
		names = append(names, d.Name)
	}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return nil, failure.Wrap(err, "could not delete the topics")
	}
	var results []deletion
	for _, t := range resp.Topics {
		r := deletion{name: client.Deref(t.Topic)}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			r.fail = failure.Refusal(err, client.Deref(t.ErrorMessage), "could not delete topic %s", r.name)
		}
		t.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == deletionTag && len(value) == 8 {
				r.until = int64(binary.BigEndian.Uint64(value))
			}
		})
		results = append(results, r)
	}
	client.Sort(results, func(x, y deletion) int { return slices.Index(names, x.name) - slices.Index(names, y.name) })
	return results, nil
}

// tellLoss prints what will be deleted with topics: partitions, records, bytes, and the offsets of groups.
func tellLoss(ctx context.Context, a *app.App, cl *client.Client, details []kadm.TopicDetail, will string) {
	if len(details) == 0 || a.Quiet() {
		return
	}
	rows := make([]topics.Summary, len(details))
	topics.AddDetails(ctx, cl, details, rows, false)
	by, _ := topics.Readers(ctx, cl, details, nil)
	for i, t := range details {
		r := rows[i]
		text := humanize.Count(len(t.Partitions), "partition")
		if r.Records != nil {
			text += ", about " + humanize.Count(*r.Records, "record")
		}
		if r.Bytes != nil {
			text += ", " + humanize.Bytes(*r.Bytes)
		}
		if list := by[t.Topic]; len(list) > 0 {
			names := client.Map(list, func(g topics.GroupLag) string { return g.Group })
			text += "; " + humanize.Count(len(list), "group") + " with committed offsets: " + humanize.Some(names, 5, "and more")
		}
		a.Say("%s delete topic %s: %s", will, t.Topic, text)
	}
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
