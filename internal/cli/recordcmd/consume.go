// Package recordcmd holds klamm produce, consume and tail, and the flags and output of all commands that read or write records.
package recordcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/groups"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/tiers"
	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/security/auth"
)

// rangeFailure returns the failure for an invalid -o, which is the output format in other commands.
func rangeFailure(c *cobra.Command, value string, err error) error {
	f := app.Usage(c, "-o %s: %s", value, err)
	if strings.HasPrefix(value, "json") {
		f.Why, f.Try = "-o is where to start reading; -f is the output format", "-f json"
	}
	return f
}

// Consume returns klamm consume.
func Consume(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "consume TOPIC...", Short: "Print records to standard output", Args: app.AtLeast("TOPIC"),
		Example: `  klamm consume orders -o start                  # all records, then new ones, until Ctrl-C
  klamm consume orders -o start:end              # all records so far
  klamm consume orders -o start -n 10 -f '%p %o %k %v\n'
  klamm consume orders -o @-1h:now -f json
  klamm consume orders -o start --decode         # Avro, Protobuf and JSON Schema records as JSON
  klamm consume customers --latest -f csv        # the current rows, without their history
  klamm consume orders -g billing -o start       # as a group, which remembers its position
  klamm consume orders --share packing           # as one of several workers, each with other records
  klamm consume 'orders-.*' --regex -o -5 -p 0,1`,
		Long: "Print records to standard output. Without TO in the range, the command waits for new records\nuntil Ctrl-C.\n\n" + RangeHelp + "\n\n" + FormHelp,
	}
	f := c.Flags()
	o := consuming{app: a}
	from := f.StringP("offset", "o", "", "range to read (default: end; with -g, the group's position, or start)")
	f.Int64VarP(&o.count, "num", "n", 0, "stop after this many records")
	f.StringVarP(&o.group, "group", "g", "", "consume as a member of this group, and commit offsets")
	_ = c.RegisterFlagCompletionFunc("group", a.CompleteGroups())
	f.StringVar(&o.share, "share", "", "consume as a member of this share group, and acknowledge what is printed")
	_ = c.RegisterFlagCompletionFunc("share", a.CompleteGroups())
	follow := f.Bool("follow", false, "wait for new records after the end of the range")
	f.BoolVar(&o.latest, "latest", false, "print only the last record of each key that is not deleted, and stop")
	o.flags(c)
	form := NewFormFlags(c, `%v\n`)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, topics []string) error {
		var err error
		if o.span, err = records.ParseRange(*from, a.Time()); err != nil {
			return rangeFailure(c, *from, err)
		}
		if o.count < 0 {
			return app.Usage(c, "-n %d: must be 1 or more", o.count)
		}
		if o.group != "" && o.span.To != nil {
			return app.Usage(c, "-o %s: a range with an end cannot be combined with -g; use -n", *from)
		}
		if o.group != "" && o.Allowed {
			return app.Usage(c, "--skip-unreadable cannot be combined with -g; klamm group seek moves a group past such records")
		}
		if o.group != "" && len(o.Partitions) > 0 {
			return app.Usage(c, "-p cannot be combined with -g, because the group assigns the partitions")
		}
		if o.share != "" && (o.group != "" || *from != "" || o.regex || o.Allowed || len(o.Partitions) > 0) {
			return app.Usage(c, "--share cannot be combined with -g, -o, -p, --regex or --skip-unreadable; klamm share seek moves a share group")
		}
		if o.latest && (o.group != "" || o.share != "" || *follow || o.Allowed) {
			return app.Usage(c, "--latest cannot be combined with -g, --share, --follow or --skip-unreadable")
		}
		if f.Changed("num") && o.count == 0 {
			return nil
		}
		if *follow {
			o.span.To = nil
		}
		if *from == "" && o.group == "" && o.share == "" && o.count == 0 && !o.latest && a.Pretty() {
			a.Say("waiting for new records; press Ctrl-C to stop, or use -o start to see existing ones")
		}
		return o.run(c, form, topics)
	}
	return c
}

// Tail returns klamm tail.
func Tail(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "tail TOPIC...", Short: "Print new records until Ctrl-C", Args: app.AtLeast("TOPIC"),
		Example: `  klamm tail orders
  klamm tail orders -n 10 --offsets     # first the last 10 of each partition
  klamm tail orders payments -f '%t %k %v\n'
  klamm tail orders -o @-5m`,
		Long: "Print new records until Ctrl-C.\n\n" + FormHelp,
	}
	f := c.Flags()
	o := consuming{app: a}
	from := f.StringP("offset", "o", "", "where to start: an offset, -N from the end, or a time such as @-5m (default: end)")
	last := f.Int64P("num", "n", 0, "start with the last N records of each partition")
	f.BoolVar(&o.offsets, "offsets", false, "print partition and offset before each record")
	o.flags(c)
	form := NewFormFlags(c, `%v\n`)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, topics []string) error {
		var err error
		if o.span, err = records.ParseRange(*from, a.Time()); err != nil {
			return rangeFailure(c, *from, err)
		}
		switch {
		case o.span.To != nil:
			return app.Usage(c, "-o %s: tail has no end; klamm consume reads a range", *from)
		case *last < 0:
			return app.Usage(c, "-n %d: must be 0 or more", *last)
		case *last > 0 && *from != "":
			return app.Usage(c, "-n and -o cannot be combined")
		case *last > 0:
			o.span = records.Last(*last)
		}
		return o.run(c, form, topics)
	}
	return c
}

// consuming is one run of consume or tail.
type consuming struct {
	Selection
	app     *app.App
	span    records.Range
	count   int64 // 0 for no limit
	group   string
	share   string // a share group
	regex   bool
	offsets bool
	latest  bool

	decoding *Decoding
}

// flags adds the flags that consume and tail share.
func (o *consuming) flags(c *cobra.Command) {
	o.Flags(c)
	o.decoding = NewDecoding(o.app, c)
	c.Flags().BoolVar(&o.regex, "regex", false, "treat TOPIC as a regular expression, which also matches new topics")
}

// checkGroup refuses to create a group whose name has a stray space. Other names need no connection.
func (o *consuming) checkGroup(ctx context.Context, c *cobra.Command) error {
	name := cmp.Or(o.group, o.share)
	if name == auth.TrimName(name) {
		return nil
	}

	cl, err := o.app.Client(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()

	return groups.CheckName(ctx, cl, name)
}

// run prints records until the count is reached, the range ends, or the command is interrupted.
func (o *consuming) run(c *cobra.Command, flags *FormFlags, topics []string) error {
	a := o.app
	form, err := flags.Form(c, a.Pretty())
	if err != nil {
		return err
	}
	if o.offsets && flags.isTable() {
		return app.Usage(c, "--offsets cannot be combined with -f %s; with csv, add %%p and %%o to --columns", flags.layout)
	}
	committed, err := o.Committed(c)
	if err != nil {
		return err
	}
	match, err := matcher(c, o.regex, topics)
	if err != nil {
		return err
	}
	ctx, cancel := a.Limit(c.Context())
	defer cancel()
	if err := o.checkGroup(ctx, c); err != nil {
		return err
	}

	sink := NewSink(a, form)
	if err := o.decoding.Start(ctx, c, sink); err != nil {
		return err
	}
	o.decoding.hintAtSchemas(sink)
	if o.offsets {
		sink.prefix = func(b []byte, r *kgo.Record) []byte {
			if o.regex || len(topics) > 1 {
				b = append(append(b, r.Topic...), '/')
			}
			b = strconv.AppendInt(b, int64(r.Partition), 10)
			b = strconv.AppendInt(append(b, '@'), r.Offset, 10)
			return append(b, ' ', ' ')
		}
	}
	began := time.Now()
	if o.share != "" {
		err = o.asWorker(ctx, c, topics, sink)
	} else if o.group != "" {
		err = o.asMember(ctx, c, topics, committed, sink)
	} else {
		err = o.alone(ctx, c, topics, match, committed, sink)
	}
	if ferr := sink.Flush(); err == nil {
		err = ferr
	}
	deadline, limited := ctx.Deadline() // ctx may end a moment later than a connection that has the same deadline
	late := o.count > 0 && sink.Records < o.count && limited && !time.Now().Before(deadline)
	switch {
	case app.ClosedPipe(err):
		return nil
	case o.latest && err != nil && ctx.Err() != nil:
		return err
	case late && (err == nil || failure.From(err).Code == failure.CodeTimeout):
		f := &failure.Error{Code: failure.CodeTimeout, What: fmt.Sprintf("only %d of %s arrived within %s", sink.Records, humanize.Count(o.count, "record"), a.Timeout())}
		if why := (*failure.Error)(nil); errors.As(err, &why) {
			f.Why, f.Try = why.What, why.Try
		}
		return f
	case err != nil && !(ctx.Err() != nil && (errors.Is(err, ctx.Err()) || failure.From(err).Code == failure.CodeStopped)):
		var f *failure.Error
		if errors.As(err, &f) {
			return f
		}
		return records.WrapRead(err, topics, "could not read the rest of %s", strings.Join(topics, ", "))
	}
	a.Say("%s", app.Summary(sink.Records, sink.Bytes, "", time.Since(began)))
	return cmp.Or(o.Skips.Failure(), o.decoding.Failure())
}

// matcher returns a function that reports whether a topic is one of topics.
func matcher(c *cobra.Command, regex bool, topics []string) (func(string) bool, error) {
	if !regex {
		return func(t string) bool { return slices.Contains(topics, t) }, nil
	}
	var all []*regexp.Regexp
	for _, t := range topics {
		re, err := regexp.Compile("^(?:" + t + ")$")
		if err != nil {
			return nil, app.Usage(c, "%s: %s", t, err)
		}
		all = append(all, re)
	}
	return func(t string) bool {
		return slices.ContainsFunc(all, func(re *regexp.Regexp) bool { return re.MatchString(t) })
	}, nil
}

// alone consumes without a group.
func (o *consuming) alone(ctx context.Context, c *cobra.Command, topics []string, match func(string) bool, committed bool, sink *Sink) error {
	a := o.app
	cl, err := a.Client(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()
	named := topics
	if o.regex {
		found, err := cl.Admin.ListTopics(ctx)
		if err != nil {
			return failure.Wrap(err, "could not list the topics")
		}
		topics = slices.DeleteFunc(found.Names(), func(t string) bool { return !match(t) })
		if len(topics) == 0 && (o.span.To != nil || o.latest) {
			return failure.NotFound("topic", "matching "+strings.Join(named, ", "), "klamm topic list")
		}
	}
	if o.latest {
		return o.printLatest(ctx, c, cl, topics, committed, sink)
	}

	opts := records.ReadOptions{Committed: committed, Limit: o.count, Idle: sink.Flush, Note: a.Say, Skips: &o.Skips}
	opts.NoSecrets = !o.ShowSecrets
	opts.SkipDeleted = true // as Kafka's consumers do; Note says so
	if o.span.To == nil {
		opts.Grow = func(ctx context.Context) ([]records.Span, error) { return o.grown(ctx, cl, named, match) }
	}

	query := records.Query{Topics: topics, Partitions: o.Partitions, Range: o.span, ReadOptions: opts}
	if sink.decoding == nil {
		return records.Scan(ctx, cl, query, sink.Print)
	}

	round := decodingRound{sink: sink}
	query.Idle = round.flush
	err = records.Scan(ctx, cl, query, round.add)
	return cmp.Or(round.print(), err) // the records that wait came before the error
}

// grown returns all current partitions, each from its start.
func (o *consuming) grown(ctx context.Context, cl *client.Client, topics []string, match func(string) bool) ([]records.Span, error) {
	if o.regex {
		topics = nil
	}
	found, err := cl.Admin.ListTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	var spans []records.Span
	for _, t := range found.Sorted() {
		if t.Err != nil || !match(t.Topic) {
			continue
		}
		for _, p := range t.Partitions.Numbers() {
			if len(o.Partitions) == 0 || slices.Contains(o.Partitions, p) {
				spans = append(spans, records.Span{Topic: t.Topic, Partition: p, End: records.Open})
			}
		}
	}
	return spans, nil
}

// checkReset refuses a time that was written as the offset at which a new group starts.
func (o *consuming) checkReset(ctx context.Context, c *cobra.Command, topics []string) error {
	if !o.span.From.IsOffset() || o.regex {
		return nil
	}

	cl, err := o.app.Client(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()

	// The member deals with all other errors, such as a topic that does not exist yet.
	_, _, err = records.ResolveOnline(ctx, cl, topics, nil, o.span, false)
	if err != nil && failure.From(err).Code == failure.CodeUsage {
		return err
	}
	return nil
}

// asMember consumes as a member of the group, and commits the offsets of printed records.
func (o *consuming) asMember(ctx context.Context, c *cobra.Command, topics []string, committed bool, sink *Sink) error {
	a := o.app
	reset := kgo.NewOffset().AtStart()
	if !o.span.Unset {
		reset = o.span.From.ResetOffset()
	}
	if err := o.checkReset(ctx, c, topics); err != nil {
		return err
	}

	seen := records.NewGapCheck()
	opts := []kgo.Opt{
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { seen.Reset() }), // another member may have read on
		kgo.ConsumerGroup(o.group), kgo.ConsumeResetOffset(reset), kgo.FetchMaxWait(records.FetchWait), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.WithDecompressor(fetch.NewDecompressor()),
		// Commit offsets after control records too. Otherwise the group would never reach the end.
		kgo.KeepControlRecords(),
	}
	if o.span.From.NeedsAdjusting() {
		// The member's own client would read with the options of its group.
		reader, err := a.Client(ctx, c)
		if err != nil {
			return err
		}
		defer reader.Close()

		opts = append(opts, o.span.From.AdjustReset(reader, committed))
	}
	if o.regex {
		patterns := client.Map(topics, func(t string) string { return "^(?:" + t + ")$" })
		opts = append(opts, kgo.ConsumeRegex(), kgo.ConsumeTopics(patterns...))
	} else {
		opts = append(opts, kgo.ConsumeTopics(topics...))
	}
	if committed {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	cl, err := a.Client(ctx, c, opts...)
	if err != nil {
		return err
	}
	defer cl.CloseAllowingRebalance()
	if !o.regex {
		// For a topic that does not exist, the library would wait without an error.
		if _, err := records.LookUp(ctx, cl, topics); err != nil {
			return err
		}
	}
	store := new(tiers.Watch)
	if !o.regex {
		store.Topics = topics
	}
	err = o.poll(ctx, cl, seen, store, sink)
	end, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
	defer cancel()
	if cerr := cl.CommitMarkedOffsets(end); cerr != nil && err == nil {
		err = failure.Wrap(cerr, "printed %s, but could not commit the offsets of group %s", humanize.Count(sink.Records, "record"), o.group)
	}
	return err
}

// print prints a record that a group has received.
func (o *consuming) print(sink *Sink, r *kgo.Record) error {
	if err := records.RefuseSecrets(r); err != nil && !o.ShowSecrets {
		return err
	}
	return sink.Print(r)
}

// memberSilence is how long a member of a group gets nothing before it asks whether tiered storage is to blame.
const memberSilence = 5 * time.Second

// poll prints the records that this member receives, and marks them for the next commit after flushing the output.
func (o *consuming) poll(
	ctx context.Context, cl *client.Client, seen *records.GapCheck, store *tiers.Watch, sink *Sink,
) error {
	for ctx.Err() == nil && (o.count == 0 || sink.Records < o.count) {
		limited, cancel := context.WithTimeout(ctx, memberSilence)
		fetches := cl.PollFetches(limited)
		cancel()

		var fail error
		fetches.EachError(func(_ string, _ int32, err error) {
			if !errors.Is(err, context.Canceled) && !errors.Is(err, context.DeadlineExceeded) {
				fail = cmp.Or(fail, err)
			}
		})
		var printed []*kgo.Record
		for it := fetches.RecordIter(); fail == nil && !it.Done() && (o.count == 0 || sink.Records < o.count); {
			r := it.Next()
			if fail = seen.Follows(ctx, cl, r); fail == nil && !r.Attrs.IsControl() {
				fail = o.print(sink, r)
			}
			if fail == nil {
				printed = append(printed, r)
			}
		}
		err := sink.Flush()
		if err == nil {
			cl.MarkCommitRecords(printed...)
		}
		if fail = cmp.Or(fail, err); fail != nil {
			return fail
		}
		cl.AllowRebalance()

		if fetches.NumRecords() == 0 && ctx.Err() == nil {
			if news := store.News(ctx, cl); news != "" {
				o.app.Say("still waiting; %s", news)
			}
		}
	}
	return nil
}
