package topic

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/match"
	"github.com/klamm/klamm/internal/client/subjects"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasing"
)

// eraseCommand is one run of klamm topic erase.
type eraseCommand struct {
	a    *app.App
	form *app.Form
	harm *app.Harm
	wait *bool

	selection erasures.Selection
	offsets   []string
	pattern   match.Pattern
}

// erase returns klamm topic erase.
func erase(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "erase NAME...", Short: "Erase single records from topics, disks and the tier", Args: app.AtLeast("NAME"),
		Example: `  klamm topic erase orders customers --key 42      # shows the records, and asks
  klamm topic erase orders --offset 3:1000 --dry-run
  klamm topic erase orders --cel 'json.email == "ada@example.com"' --confirm orders --wait`,
		Long: `Erase records for good, while producers and consumers go on. All other records keep their offsets.

When the command returns, no reader gets the records, and no restore brings them back. The brokers
then rewrite their files; --wait ends when no disk of the cluster has the bytes. In a compacted
topic or a table, it also appends a delete for each key, so that views and sinks drop its row.
In a queue it cancels the jobs; --key and --cel also find the delayed and the dead ones.

` + recordcmd.CELHelp,
	}

	e := &eraseCommand{a: a, form: app.OutputFlag(c), harm: app.HarmFlags(c)}
	f := c.Flags()
	f.StringArrayVar(&e.selection.Keys, "key", nil, "erase all records of this key (repeatable)")
	f.StringVar(&e.selection.Encoding.Format, "key-format", "", "how --key is given: "+strings.Join(keys.Formats(), ", "))
	f.StringArrayVar(&e.offsets, "offset", nil, "erase the record at PARTITION:OFFSET (repeatable)")
	f.StringVar(&e.pattern.CEL, "cel", "", "erase the records for which a CEL expression is true")
	f.BoolVar(&e.selection.AllVersions, "all-versions", false,
		"in a compacted topic or a table, erase all records of the selected keys")
	e.wait = f.Bool("wait", false, "return when no disk of the cluster has the records")
	a.RegistryFlag(c)
	c.MarkFlagsMutuallyExclusive("key", "offset", "cel")

	c.ValidArgsFunction = a.CompleteTopics()
	_ = c.RegisterFlagCompletionFunc("confirm", a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("key-format", app.CompleteValues(keys.Formats()...))
	c.RunE = e.run
	return c
}

func (e *eraseCommand) run(c *cobra.Command, names []string) error {
	matcher, err := e.parse(c, names)
	if err != nil {
		return err
	}

	ctx, cancel := e.a.Limit(c.Context())
	defer cancel()
	cl, err := e.a.Client(ctx, c)
	if err != nil {
		return err
	}
	defer cl.Close()

	results, err := e.find(ctx, cl, names)
	if err != nil {
		return err
	}
	if matcher != nil {
		recordcmd.SayFailures(e.a, matcher)
	}
	findTableCopies(ctx, e.a, cl).NoteIn(results)

	if err := e.confirm(results); err != nil {
		return err
	}
	if !*e.harm.DryRun {
		err = e.apply(ctx, cl, results)
	}
	if !e.form.Human() {
		err = cmp.Or(err, app.PrintList(e.a, e.form, app.List[*erasures.Plan]{
			Items:   results,
			Columns: []app.Column[*erasures.Plan]{{Name: "topic"}, {Name: "records"}, {Name: "deletes"}, {Name: "request"}},
		}))
	}
	return cmp.Or(err, unsearched(results))
}

// unsearched returns the failure for the records that an expression could not look into, or nil.
func unsearched(results []*erasures.Plan) error {
	for _, r := range results {
		if r.Unsearched != "" {
			return &failure.Error{
				Code: failure.CodePartly,
				What: fmt.Sprintf("topic %s may have more such records", r.Topic),
				Why:  r.Unsearched,
				Try:  "--registry URL, with the schema registry of the topic",
			}
		}
	}
	return nil
}

// parse completes the selection. The matcher is nil without --cel.
func (e *eraseCommand) parse(c *cobra.Command, names []string) (matcher *match.Matcher, err error) {
	switch i := slices.IndexFunc(names, topics.IsPattern); {
	case i >= 0:
		return nil, app.Usage(c, "%s is a pattern; name each topic", names[i])
	case len(e.selection.Keys)+len(e.offsets) == 0 && e.pattern.CEL == "":
		return nil, app.Usage(c, "--key, --offset or --cel is missing")
	case len(e.offsets) > 0 && len(names) > 1:
		return nil, app.Usage(c, "--offset means another record in each topic; name only one")
	}

	for _, arg := range e.offsets {
		position, err := erasures.ParsePosition(arg)
		if err != nil {
			return nil, app.Usage(c, "--offset %v", err)
		}
		e.selection.Positions = append(e.selection.Positions, position)
	}

	e.selection.Encoding.Registry = func() (*subjects.Registry, error) { return e.a.Registry(c) }
	if e.pattern.CEL != "" {
		if matcher, err = e.pattern.Compile(); err != nil {
			return nil, app.Misuse(c, err)
		}
		e.selection.Filter = matcher.MatchDecoded
	}
	return matcher, nil
}

// find searches all topics before anything is erased in one of them.
func (e *eraseCommand) find(ctx context.Context, cl *client.Client, names []string) (results []*erasures.Plan, err error) {
	for _, name := range names {
		if slices.ContainsFunc(results, func(r *erasures.Plan) bool { return r.Topic == name }) {
			continue
		}

		topic, err := topics.FindOne(ctx, cl, name)
		if err != nil {
			return nil, err
		}
		plans, err := e.search(ctx, cl, topic)
		if err != nil {
			return nil, err
		}

		// The topics of a queue have to stay in their order, also if the user has named one of them before.
		for _, plan := range plans {
			results = slices.DeleteFunc(results, func(r *erasures.Plan) bool { return r.Topic == plan.Topic && r.Queue == "" })
			results = append(results, plan)
		}
	}
	return results, nil
}

func (e *eraseCommand) search(ctx context.Context, cl *client.Client, topic kadm.TopicDetail) ([]*erasures.Plan, error) {
	progress := e.a.Progress("searched", 0)
	defer progress.Done()

	s := e.selection
	s.Progress = func(searched, total int64) {
		progress.Show(fmt.Sprintf("searching topic %s: %d %%", topic.Topic, 100*searched/max(total, 1)))
	}
	return erasures.FindAll(ctx, cl, topic, s)
}

// confirm shows what goes, and asks.
func (e *eraseCommand) confirm(results []*erasures.Plan) error {
	var names []string
	for _, r := range results {
		if err := e.show(r); err != nil {
			return err
		}
		if name := cmp.Or(r.Queue, r.Topic); !r.IsEmpty() && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	if len(names) == 0 || *e.harm.DryRun {
		return nil
	}
	if f := e.harm.AskAll(e.a, names, "erase these records"); f != nil {
		return f
	}
	return nil
}

// show says what a plan does.
func (e *eraseCommand) show(p *erasures.Plan) error {
	switch {
	case p.IsEmpty():
		e.a.Say("topic %s has no such record", p.Topic)
	case p.Records == 0:
		e.a.Say("topic %s has no such record now; %s erase any earlier ones from its files and backups", p.Topic, e.harm.Will())
	default:
		if err := e.preview(p); err != nil {
			return err
		}

		deletes := ""
		if p.Deletes > 0 {
			deletes = ", and append " + humanize.Count(p.Deletes, "delete")
		}
		e.a.Say("%s erase %s from topic %s%s", e.harm.Will(), humanize.Count(p.Records, "record"), p.Topic, deletes)
	}

	for _, note := range p.Notes {
		e.a.Say("%s", note)
	}
	return nil
}

// preview prints the first records of a plan, unless nobody is going to decide by them. The logs of scripts must not keep what is
// being erased.
func (e *eraseCommand) preview(p *erasures.Plan) error {
	if !e.form.Human() || !*e.harm.DryRun && !e.a.Interactive() {
		return nil
	}

	err := app.PrintTable(e.a.Out, false, p.Preview, []app.Column[*kgo.Record]{
		{Name: "partition", Text: func(r *kgo.Record) string { return fmt.Sprint(r.Partition) }},
		{Name: "offset", Text: func(r *kgo.Record) string { return fmt.Sprint(r.Offset) }},
		{Name: "key", Text: func(r *kgo.Record) string { return excerpt(r.Key) }},
		{Name: "value", Text: func(r *kgo.Record) string { return excerpt(r.Value) }},
	})
	if more := p.Records - len(p.Preview); more > 0 {
		fmt.Fprintf(e.a.Out, "and %d more\n", more)
	}
	return err
}

// excerpt returns the beginning of a key or a value, on one line.
func excerpt(data []byte) string {
	const width = 60
	if data == nil {
		return "(null)"
	}

	text := strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) || r == utf8.RuneError {
			return '.'
		}
		return r
	}, string(data[:min(len(data), width)]))
	if len(data) > width {
		text += "..."
	}
	return text
}

// apply erases the records of all plans, and says so.
func (e *eraseCommand) apply(ctx context.Context, cl *client.Client, results []*erasures.Plan) error {
	request, err := erasures.ApplyAll(ctx, cl, results)
	if err != nil || request == "" {
		return err
	}

	for _, r := range results {
		if r.Request != "" && r.Records > 0 {
			e.a.Say("erased %s from topic %s", humanize.Count(r.Records, "record"), r.Topic)
		}
	}

	if *e.wait {
		if err := awaitErasures(ctx, e.a, cl, erasing.Filter{Request: request}); err != nil {
			return err
		}

		except := ""
		if slices.ContainsFunc(results, func(r *erasures.Plan) bool { return len(r.Notes) > 0 }) {
			except = ", except as noted above"
		}
		e.a.Say("no disk of the cluster has them any more%s", except)
	}
	e.a.Say("klamm topic erasures --request %s shows what still has a copy", request)
	return nil
}
