package table

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/data/registryclient"
	"github.com/klamm/klamm/internal/service/sqlclient"
	"github.com/klamm/klamm/internal/service/tables"
)

// created is the result of klamm table create.
type created struct {
	*tables.Plan
	// Config has no secrets.
	Config map[string]string `json:"config"`
}

func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create TOPIC", Short: "Keep a topic or a materialized view as an Iceberg table", Args: app.Exactly("TOPIC"),
		Long: `Keep a topic or a materialized view as an Iceberg table. This adds a connector to a Connect worker, which
creates the table with the first record. The formats of keys and values come from the topic's records or schemas.

A compacted topic, a view and a captured database table give one row for each key. Other topics are appended.`,
		Example: `  klamm table create orders
  klamm table create shop.public.orders --name shop.orders --warehouse s3://lake/tables
  klamm table create clicks --partition-by 'hour(_timestamp)' --type price:double --interval 10s
  klamm table create orders --catalog https://catalog.example.com --warehouse sales --dry-run`,
		ValidArgsFunction: app.CompleteOnce(a.CompleteTopics()),
	}

	draft := draftFlags(c)
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	app.WorkerFlag(c)
	a.RegistryFlag(c)

	c.RunE = func(c *cobra.Command, args []string) error {
		d, err := draft(args[0])
		if err != nil {
			return app.Misuse(c, err)
		}
		planner, err := Planner(a, c)
		if err != nil {
			return err
		}

		return a.Run(c, func(ctx context.Context, cl *client.Client) error {
			planner.Cluster = cl
			plan, err := planner.Plan(ctx, d)
			if err != nil {
				return err
			}

			mask, err := planner.Worker.Mask(ctx, tables.Class)
			if err == nil && !*dry {
				err = planner.Create(ctx, plan)
			}
			if err != nil {
				return err
			}
			return printCreated(a, form, created{plan, mask.Redact(plan.Config)}, dry)
		})
	}
	return c
}

// Planner returns a planner with the registry and the SQL server of the command's cluster, as far as they are known. The caller
// sets its Cluster.
func Planner(a *app.App, c *cobra.Command) (p tables.Planner, err error) {
	if p.Worker, err = newWorker(a, c); err != nil {
		return p, err
	}
	known, err := a.Environment()
	if err != nil {
		return p, err
	}

	if a.KnowsRegistry() {
		if p.Registry, err = a.Registry(c); err != nil {
			return p, err
		}
		p.RegistryURL = tables.WithoutLogins(known.Registry[registryclient.KeyURL])
		p.ForeignRegistry = !known.OwnRegistry
	}

	if known.SQL != "" {
		web, err := a.ServiceClient()
		if err != nil {
			return p, err
		}
		p.SQL = sqlclient.New(known.SQL, web, a.Timeout())
	}

	return p, nil
}

// draftFlags adds the flags that describe a table, and returns the function that reads them.
func draftFlags(c *cobra.Command) func(topic string) (tables.Draft, error) {
	var d tables.Draft
	f := c.Flags()
	f.StringVar(&d.Name, "name", "", "the table's `NAMESPACE.TABLE` (default: the topic's name in the namespace default)")
	f.StringVar(&d.Warehouse, "warehouse", "",
		"the `URL` or directory for the files (default: the worker's klamm.connect.warehouse)")
	f.StringVar(&d.Catalog, "catalog", "",
		"keep the table in the REST catalog at this `URL`; --warehouse is then its name for one")
	appends := f.Bool("append", false, "add a row for each record, even of a compacted topic")
	upserts := f.Bool("upsert", false, "keep one row for each key")
	f.StringSliceVar(&d.Key, "key", nil, "the `COLUMNS` that identify a row, instead of the record's key; implies --upsert")
	f.StringVar(&d.PartitionBy, "partition-by", "",
		"`EXPRESSIONS` such as 'day(created),region' (default for appends: day(_timestamp))")
	interval := app.DurationFlag(c, "interval", 0, "the time between commits (default 1m)")
	f.StringArrayVar(&d.Types, "type", nil, "Iceberg's type for a column, as `COLUMN:TYPE` (repeatable)")
	format := f.String("format", "",
		"the format of the values, if the topic does not show it: "+strings.Join(tables.Formats(), ", "))
	pairs := f.StringArrayP("config", "c", nil, "setting of the connector as key=value (repeatable)")

	_ = c.RegisterFlagCompletionFunc("format", app.CompleteValues(tables.Formats()...))
	_ = c.RegisterFlagCompletionFunc("config", cobra.NoFileCompletions)

	return func(topic string) (_ tables.Draft, err error) {
		d.Topic = topic
		d.Interval = *interval
		d.Format = tables.Format(*format)

		switch {
		case *appends && *upserts:
			return d, app.Usage(c, "--append and --upsert cannot be combined")
		case *appends:
			d.Mode = tables.Append
		case *upserts:
			d.Mode = tables.Upsert
		}

		d.Config = map[string]string{}
		for i, pair := range *pairs {
			key, value, ok := strings.Cut(pair, "=")
			if !ok || key == "" { // it may be a secret
				return d, app.Usage(c, "-c number %d is not key=value", i+1)
			}
			d.Config[key] = value
		}

		// The worker has another current directory.
		if d.Warehouse != "" && d.Catalog == "" && !strings.Contains(d.Warehouse, ":/") {
			d.Warehouse, err = filepath.Abs(d.Warehouse)
		}
		return d, cmp.Or(err, d.Check())
	}
}

func printCreated(a *app.App, form *app.Form, result created, dry *bool) error {
	for _, warning := range result.Warnings {
		a.Say("warning: %s", warning)
	}

	format := ""
	if result.ValueFormat != "" {
		format = ", whose values are " + string(result.ValueFormat)
	}
	a.Say("%s table %s from topic %s%s", app.Verb(*dry, "created", "would create"), result.Name, result.Topic, format)
	if !*dry {
		a.Say("to follow it and to read it: klamm table describe %s", humanize.Quote(result.Name))
	}

	l := app.List[created]{
		Items: []created{result},
		Columns: []app.Column[created]{
			{Name: "name"}, {Name: "topic"}, {Name: "connector"}, {Name: "key_format"}, {Name: "value_format"},
		},
	}
	return app.PrintPages(a, form, 1, l, func(w io.Writer, result created) {
		if *dry {
			for _, key := range slices.Sorted(maps.Keys(result.Config)) {
				fmt.Fprintf(w, "%s=%s\n", key, result.Config[key])
			}
		}
	})
}
