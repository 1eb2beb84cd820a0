package mirror

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/mirrors"
)

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME", Short: "Start to copy another cluster into this one", Args: app.Exactly("NAME"),
		Long: `Start to copy the topics of another cluster into this one, with their offsets, and with its groups, settings,
ACLs, quotas and schemas. The copies are read-only until you promote them. The mirror service does the work.

The file has the source's client properties, and these keys:
  topics.include, topics.exclude    regular expressions with commas between them; by default all but internal topics
  groups.include, groups.exclude    the same for groups
  klamm.max.bytes.per.second        a limit, such as 50MB

If the source is Klamm, the mirror is a standby: a failover returns to one instant of the source, so that transactions are
whole and exactly-once jobs stay exact. That sets the records of later transactions aside, and makes the source read-only when
it returns. --standby=false chooses a plain mirror, whose failover can split transactions.

The configuration is stored in a topic, so write secrets as references to the service's config providers, such as
${file:PATH:KEY}. A profile's file:PATH and env:NAME become references to the providers dir and env.

--dry-run shows what would be copied, what cannot be, and which rights are missing.`,
		Example: `  klamm mirror create old --config old.properties --dry-run
  klamm mirror create old --config old.properties
  klamm mirror create old --from-profile kafka --topics 'orders,billing\..*'
  klamm mirror create old --set bootstrap.servers=kafka1:9092`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	from := addSourceFlags(a, c)
	dry := app.DryRunFlag(c)
	form := app.OutputFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		values, err := from.read(a, c)
		if err != nil {
			return err
		}
		if len(values) == 0 {
			return app.Usage(c, "name the source with --config FILE or --from-profile NAME")
		}

		d, err := mirrors.Parse(args[0], values)
		if err != nil {
			return err
		}

		return runLong(a, c, func(ctx context.Context, store *mirrors.Store) error {
			if *dry {
				return check(ctx, a, form, d, store.CheckNew)
			}
			return define(ctx, a, form, d, store.Create, "created")
		})
	}
	return c
}

func alter(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "alter NAME", Short: "Change what a mirror copies, or how it connects", Args: app.Exactly("NAME"),
		Long: `Change the properties of a mirror. Those that you do not name stay as they are, also with --config. The source
must remain the same cluster, and topics that the mirror copies already stay in it.`,
		Example: `  klamm mirror alter old --topics 'orders,payments'
  klamm mirror alter old --set klamm.max.bytes.per.second=50MB
  klamm mirror alter old --unset topics.include --dry-run`,
		ValidArgsFunction: app.CompleteOnce(completeNames(a)),
	}
	from := addSourceFlags(a, c)
	unset := c.Flags().StringArray("unset", nil, "remove a property (repeatable)")
	_ = c.RegisterFlagCompletionFunc("unset", app.CompleteValues(ownKeys...))
	dry := app.DryRunFlag(c)
	form := app.OutputFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		changes, err := from.read(a, c)
		if err != nil {
			return err
		}
		if len(changes) == 0 && len(*unset) == 0 {
			return app.Usage(c, "nothing to change; use --set, --unset, --topics, --config or --from-profile")
		}

		return runLong(a, c, func(ctx context.Context, store *mirrors.Store) error {
			d, err := altered(ctx, store, args[0], changes, *unset)
			if err != nil {
				return err
			}
			if *dry {
				return check(ctx, a, form, d, store.CheckChange)
			}
			return define(ctx, a, form, d, store.Alter, "altered")
		})
	}
	return c
}

// altered returns the definition of a mirror with some properties changed, and others removed.
func altered(
	ctx context.Context, store *mirrors.Store, name string, changes map[string]string, unset []string,
) (*mirrors.Definition, error) {
	current, err := store.Describe(ctx, name)
	if err != nil {
		return nil, err
	}

	values := map[string]string{}
	maps.Copy(values, current.Config)
	maps.Copy(values, changes)

	keys := slices.Sorted(maps.Keys(values))
	for _, key := range unset {
		if !slices.Contains(keys, key) && !slices.Contains(ownKeys, key) {
			return nil, failure.Missing("property", key, "klamm mirror describe "+name+" -o wide", keys)
		}
		delete(values, key)
	}
	return mirrors.Parse(name, values)
}

// planner has the service try a definition. It may return a plan with an error.
type planner func(context.Context, *mirrors.Definition) (*mirrors.Plan, error)

// ask calls a planner, and shows that the command waits for the service.
func (p planner) ask(ctx context.Context, a *app.App, d *mirrors.Definition) (*mirrors.Plan, error) {
	progress := a.Progress("", 0)
	defer progress.Done()

	progress.Show("the mirror service checks " + d.Source())
	return p(ctx, d)
}

// check prints the plan of a dry run. It fails if the mirror could not work, or would have problems.
func check(ctx context.Context, a *app.App, form *app.Form, d *mirrors.Definition, try planner) error {
	plan, err := try.ask(ctx, a, d)
	if err != nil {
		return refused(a, plan, err)
	}

	page := func(w io.Writer, plan *mirrors.Plan) {
		fmt.Fprintf(w, "mirror %s would copy %s from %s\n", d.Name, summary(plan), d.Source())
		if plan.Standby {
			fmt.Fprintln(w, "it would be a standby")
		}
		printSection(w, false, plan.Items, []app.Column[mirrors.Item]{
			{Name: "kind"}, {Name: "name"}, {Name: "detail", Sparse: true},
		})
		printNotes(w, plan.Notes)
	}
	return cmp.Or(app.PrintPages(a, form, 1, planList(d, plan), page), problemError(d.Name, "would have", plan.Notes))
}

// define stores a definition, and tells what the mirror leaves out.
func define(ctx context.Context, a *app.App, form *app.Form, d *mirrors.Definition, save planner, did string) error {
	plan, err := save.ask(ctx, a, d)
	if err != nil {
		return refused(a, plan, err)
	}

	a.Say("%s mirror %s, which copies %s from %s", did, d.Name, summary(plan), d.Source())
	if plan.Standby {
		a.Say("it is a standby, so a failover keeps transactions whole, and makes the source read-only")
	}
	a.Say("to follow it: klamm mirror describe %s", d.Name)
	return app.PrintPages(a, form, 1, planList(d, plan), func(w io.Writer, plan *mirrors.Plan) { printNotes(w, plan.Notes) })
}

// refused returns err after the notes of a plan, which may be nil. They can name further rights that are missing.
func refused(a *app.App, plan *mirrors.Plan, err error) error {
	if plan != nil && !a.Quiet() {
		printNotes(a.Err, plan.Notes)
	}
	return err
}

func planList(d *mirrors.Definition, plan *mirrors.Plan) app.List[*mirrors.Plan] {
	plan.Items = append([]mirrors.Item{}, plan.Items...) // JSON has [], not null
	plan.Notes = append([]mirrors.Note{}, plan.Notes...)

	return app.List[*mirrors.Plan]{
		Items: []*mirrors.Plan{plan},
		ID:    func(*mirrors.Plan) string { return d.Name },
		Columns: []app.Column[*mirrors.Plan]{
			{Name: "source_cluster"},
			{Name: "items", Text: summary},
			{Name: "notes", Text: func(p *mirrors.Plan) string { return fmt.Sprint(len(p.Notes)) }},
		},
	}
}

// summary counts the items of a plan by their kinds.
func summary(plan *mirrors.Plan) string {
	kinds := []string{"topic"}
	counts := map[string]int{}
	for _, item := range plan.Items {
		if !slices.Contains(kinds, item.Kind) {
			kinds = append(kinds, item.Kind)
		}
		counts[item.Kind]++
	}

	var parts []string
	for _, kind := range kinds {
		noun := kind
		if kind == "acl" {
			noun = "ACL"
		}
		parts = append(parts, humanize.Count(counts[kind], noun))
	}
	return humanize.List(parts)
}
