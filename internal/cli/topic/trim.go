package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/client/topics"
)

// trim returns klamm topic trim.
func trim(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "trim NAME", Short: "Delete the oldest records of a topic", Args: app.Exactly("NAME"),
		Example: "  klamm topic trim orders --before -7d         # records older than a week\n  klamm topic trim orders --before @2026-01-31 --dry-run\n  klamm topic trim orders --before 1000 --partition 0 --confirm orders\n  klamm topic trim orders --partition 0:1000 --partition 3:500 -y",
	}
	form := app.OutputFlag(c)
	before := c.Flags().String("before", "", "delete records before an offset (1000), a time (@2026-01-31T15:04), a duration ago (-1h), or end")
	only := c.Flags().StringArray("partition", nil, "only this partition: P, or P:OFFSET with its own offset (repeatable)")
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("before", app.CompleteValues("-1h", "-1d", "-7d", "end"))
	_ = c.RegisterFlagCompletionFunc("partition", cobra.NoFileCompletions)
	c.RunE = func(c *cobra.Command, args []string) error {
		to, err := parseTrim(c, *before, *only, a.Time())
		if err != nil {
			return err
		}
		return app.RunWith(a, c, topics.FindOne, args[0], func(ctx context.Context, cl *client.Client, t kadm.TopicDetail) error {
			cuts, err := to.plan(ctx, cl, t)
			if err != nil {
				return err
			}
			return cut(ctx, a, form, harm, cl, cuts, nil)
		})
	}
	return c
}

// empty returns klamm topic empty.
func empty(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "empty NAME...", Short: "Delete all records of topics, but keep the topics", Args: app.AtLeast("NAME"),
		Example: "  klamm topic empty orders                     # asks for confirmation\n  klamm topic empty orders --dry-run\n  klamm topic empty orders --confirm orders",
	}
	form := app.OutputFlag(c)
	harm := app.HarmFlags(c)
	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		if i := slices.IndexFunc(args, topics.IsPattern); i >= 0 {
			return app.Usage(c, "%s is a pattern; name each topic", args[i])
		}
		return app.RunWithFound(a, c, topics.Find, args, func(ctx context.Context, cl *client.Client, found []kadm.TopicDetail, fails []*failure.Error) error {
			var cuts []cutRow
			for _, t := range found {
				more, err := trimTo{end: true}.plan(ctx, cl, t)
				if err != nil {
					return err
				}
				cuts = append(cuts, more...)
			}
			if len(cuts) == 0 {
				return app.Partly(a, 0, fails)
			}
			return cut(ctx, a, form, harm, cl, cuts, fails)
		})
	}
	return c
}

// trimTo is the new start of logs.
type trimTo struct {
	end    bool
	offset int64           // if no other field is set; -1 for none
	time   *time.Time      // the first record at or after this time
	only   map[int32]int64 // partitions with their own offset or -1; nil for all partitions
}

// parseTrim parses --before and --partition.
func parseTrim(c *cobra.Command, before string, only []string, now time.Time) (trimTo, error) {
	to := trimTo{offset: -1}
	switch {
	case before == "":
	case before == "end":
		to.end = true
	case strings.HasPrefix(before, "@"), strings.HasPrefix(before, "-"):
		t, err := humanize.ParseTime(strings.TrimPrefix(before, "@"), now)
		if err != nil {
			return to, app.Usage(c, "--before %s: %s", before, err)
		}
		to.time = &t
	default:
		n, err := strconv.ParseInt(before, 10, 64)
		if err != nil {
			return to, app.Usage(c, "--before %s: expected an offset (1000), a time (@2026-01-31T15:04), a duration ago (-1h) or end", before)
		}
		to.offset = n
	}
	for _, arg := range only {
		p, offset, own := strings.Cut(arg, ":")
		n, err := strconv.ParseInt(p, 10, 32)
		at := int64(-1)
		if err == nil && own {
			at, err = strconv.ParseInt(offset, 10, 64)
		}
		if err != nil || n < 0 || own && at < 0 {
			return to, app.Usage(c, "--partition %s: expected a partition (3), or one with an offset (3:1000)", arg)
		}
		if !own && before == "" {
			return to, app.Usage(c, "--partition %s: add --before, or an offset as in %s:1000", arg, arg)
		}
		if to.only == nil {
			to.only = map[int32]int64{}
		}
		to.only[int32(n)] = at
	}
	if before == "" && len(only) == 0 {
		return to, app.Usage(c, "--before is missing")
	}
	return to, nil
}

// cutRow is what is deleted from a partition.
type cutRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start_offset"`
	NewStart  int64  `json:"new_start_offset"`
	End       int64  `json:"end_offset"`
	Records   int64  `json:"records"` // upper bound
}

// plan returns the new start of each partition's log, which is never before the current start or after the end.
func (to trimTo) plan(ctx context.Context, cl *client.Client, t kadm.TopicDetail) ([]cutRow, error) {
	one := []kadm.TopicDetail{t}
	for p := range to.only {
		if _, ok := t.Partitions[p]; !ok {
			return nil, failure.MissingPartition(t.Topic, p, len(t.Partitions))
		}
	}
	starts, err := topics.ListOffsets(ctx, cl, one, topics.AtStart)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the start offsets of topic %s", t.Topic)
	}
	ends, err := topics.ListOffsets(ctx, cl, one, topics.AtEnd)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the end offsets of topic %s", t.Topic)
	}
	var times map[kadm.Partition]kadm.ListedOffset
	if to.time != nil {
		if times, err = topics.ListOffsets(ctx, cl, one, to.time.UnixMilli()); err != nil {
			return nil, failure.Wrap(err, "could not read the offsets of topic %s at %s", t.Topic, humanize.Time(to.time.UnixMilli()))
		}
	}
	var cuts []cutRow
	for _, d := range t.Partitions.Sorted() {
		own, wanted := to.only[d.Partition]
		if to.only != nil && !wanted {
			continue
		}
		key := topics.Key(d)
		start, ok := starts[key]
		end, too := ends[key]
		if !ok || !too {
			return nil, &failure.Error{
				Code: failure.CodeBroker, What: fmt.Sprintf("partition %d of topic %s has no leader; nothing was deleted", d.Partition, t.Topic),
				Try: "klamm topic describe " + t.Topic,
			}
		}
		at := end.Offset
		switch {
		case wanted && own >= 0:
			at = own
		case to.end:
		case to.time != nil:
			if o := times[key]; o.Offset >= 0 {
				at = o.Offset
			}
		default:
			at = to.offset
		}
		at = max(start.Offset, min(at, end.Offset))
		cuts = append(cuts, cutRow{t.Topic, d.Partition, start.Offset, at, end.Offset, at - start.Offset})
	}
	return cuts, nil
}

// cut shows what will be deleted, asks for confirmation, and deletes it. fails are earlier failures.
func cut(ctx context.Context, a *app.App, form *app.Form, harm *app.Harm, cl *client.Client, cuts []cutRow, fails []*failure.Error) error {
	list := app.List[cutRow]{
		Items: cuts,
		ID:    func(r cutRow) string { return fmt.Sprintf("%s-%d", r.Topic, r.Partition) },
		Columns: []app.Column[cutRow]{
			{Name: "topic"}, {Name: "partition"}, {Name: "start_offset"}, {Name: "new_start_offset"},
			{Name: "end_offset"}, {Name: "records"},
		},
	}
	var topics []string
	total, gone := map[string]int64{}, map[string]int64{}
	for _, r := range cuts {
		if !slices.Contains(topics, r.Topic) {
			topics = append(topics, r.Topic)
		}
		total[r.Topic] += r.End - r.Start
		gone[r.Topic] += r.Records
	}
	if form.Human() {
		if err := app.PrintList(a, form, list); err != nil {
			return err
		}
	}
	var able []string
	configs := settings.Describe(ctx, cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: topics, Keys: []string{"cleanup.policy"}})
	for _, name := range topics {
		if f := undeletable(name, configs[name]); f != nil {
			fails = append(fails, f)
			continue
		}
		if gone[name] == 0 {
			a.Say("topic %s has nothing to delete", name)
			continue
		}
		a.Say("%s delete about %d of %s from topic %s", harm.Will(), gone[name], humanize.Count(total[name], "record"), name)
		able = append(able, name)
	}
	if !*harm.DryRun {
		for _, name := range able {
			if err := harm.Ask(a, name, "delete these records"); err != nil {
				return err
			}
		}
	}
	done, more := len(topics)-len(fails), []*failure.Error(nil)
	if !*harm.DryRun && len(able) > 0 {
		done, more = deleteRecords(ctx, a, cl, cuts, able)
		fails = append(fails, more...)
	}
	if !form.Human() {
		if err := app.PrintList(a, form, list); err != nil {
			return err
		}
	}
	return app.Partly(a, done, fails)
}

// undeletable returns the failure for a topic whose cleanup.policy does not allow deleting records.
func undeletable(name string, of *settings.Resource) *failure.Error {
	policy, ok := of.Row("cleanup.policy")
	if !ok || policy.Value == nil || strings.Contains(*policy.Value, "delete") {
		return nil
	}
	return &failure.Error{
		Code: failure.CodeBroker, What: fmt.Sprintf("records of topic %s cannot be deleted", name),
		Why: fmt.Sprintf("its cleanup.policy is %q, which does not include delete", *policy.Value),
		Try: fmt.Sprintf("klamm topic alter %s --append cleanup.policy=delete   # or delete keys by producing null values", name),
	}
}

// deleteRecords moves the start of the logs of the topics in able.
func deleteRecords(ctx context.Context, a *app.App, cl *client.Client, cuts []cutRow, able []string) (done int, fails []*failure.Error) {
	var ask kadm.Offsets
	gone := map[string]int64{}
	for _, r := range cuts {
		if slices.Contains(able, r.Topic) && r.Records > 0 {
			ask.Add(kadm.Offset{Topic: r.Topic, Partition: r.Partition, At: r.NewStart, LeaderEpoch: -1})
		}
	}
	res, err := cl.Admin.DeleteRecords(ctx, ask)
	failed := map[string]bool{}
	for _, r := range cuts {
		if _, asked := ask.Lookup(r.Topic, r.Partition); !asked {
			continue
		}
		got, ok := res.Lookup(r.Topic, r.Partition)
		if !ok {
			got.Err = cmp.Or(err, context.DeadlineExceeded)
		}
		if got.Err != nil {
			failed[r.Topic] = true
			fails = append(fails, failure.Wrap(got.Err, "could not delete records of partition %d of topic %s", r.Partition, r.Topic))
			continue
		}
		gone[r.Topic] += r.Records
	}
	for _, name := range able {
		if gone[name] > 0 || !failed[name] {
			done++
			a.Say("deleted about %s from topic %s", humanize.Count(gone[name], "record"), name)
		}
	}
	return done, fails
}
