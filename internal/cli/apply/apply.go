// Package apply is klamm apply and klamm cluster export, which keep a cluster in files.
package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/table"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/connectclient"
	"github.com/klamm/klamm/internal/service/converge"
)

// maxFailures is how many failed changes are described.
const maxFailures = 20

// run is one run of klamm apply.
type run struct {
	app  *app.App
	form *app.Form
	harm *app.Harm

	paths      []string
	secretsDir string
	prune      bool
	options    converge.Options

	files   *manifest.Manifest
	cluster converge.Cluster
}

// Command returns klamm apply.
func Command(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "apply", Short: "Make a cluster match YAML files", Args: app.Exactly(),
		Long: `Make topics, queues, teams, users, ACLs, quotas, schemas and connectors match YAML files: those that
klamm cluster export writes, or Strimzi's KafkaTopic, KafkaUser and KafkaConnector. All files are checked
before the first change. A change that can delete records needs confirmation. An example of a file:

  version: 1
  topics:
    orders:
      partitions: 6
      config:
        retention.ms: 30d`,
		Example: `  klamm apply -f cluster.yaml --dry-run
  klamm apply -f cluster.yaml
  klamm apply -f shop/ --prune --prefix shop. --check`,
	}
	r := &run{app: a, form: app.OutputFlag(c), harm: app.HarmFlags(c)}
	a.RegistryFlag(c)
	app.WorkerFlag(c)

	flags := c.Flags()
	flags.StringArrayVarP(&r.paths, "file", "f", nil, "YAML file, directory of them, or - for standard input (repeatable)")
	flags.BoolVar(&r.options.CompareOnly, "check", false, "change nothing, and exit with 6 if the cluster differs")
	flags.BoolVar(&r.prune, "prune", false, "delete what begins with --prefix and is not in the files")
	flags.StringArrayVar((*[]string)(&r.options.Prune), "prefix", nil, "beginning of the names to prune (repeatable)")
	flags.BoolVar(&r.options.Revoke, "revoke", true,
		"revoke the other rights of the users and groups in the files; --revoke=false keeps them")
	flags.StringVar(&r.secretsDir, "secrets", "", "directory with secrets in files called NAME/KEY")
	flags.BoolVar(&r.options.RewriteSecrets, "rewrite-secrets", false, "set the passwords that cannot be compared")

	c.RunE = func(c *cobra.Command, _ []string) error { return r.run(c) }
	return c
}

func (r *run) run(c *cobra.Command) error {
	switch {
	case len(r.paths) == 0:
		return app.Usage(c, "name a file or a directory with -f")
	case r.prune && len(r.options.Prune) == 0 || slices.Contains(r.options.Prune, ""):
		return app.Usage(c, "--prune needs a --prefix that is not empty, such as --prefix shop.")
	case !r.prune && len(r.options.Prune) > 0:
		return app.Usage(c, "--prefix only says what --prune deletes")
	}

	a := r.app
	files, err := manifest.Load(r.paths, manifest.Options{Stdin: a.In, Environ: a.Environ, SecretsDir: r.secretsDir})
	if err != nil {
		return err
	}
	warn(a, files.Warnings)
	warn(a, client.Map(files.Incomplete, func(gap string) string { return "the export was incomplete: " + gap }))

	r.files = files
	if len(files.Schemas) > 0 || files.Compatibility != "" || r.prune && files.Has[manifest.Schemas] {
		if r.cluster.Registry, err = a.Registry(c); err != nil {
			return err
		}
	}
	if len(files.Connectors)+len(files.Tables) > 0 || r.prune && (files.Has[manifest.Connectors] || files.Has[manifest.Tables]) {
		if r.cluster.Worker, err = newWorker(a, c); err != nil {
			return err
		}
	}
	if len(files.Tables) > 0 {
		if r.cluster.Tables, err = table.Planner(a, c); err != nil {
			return err
		}
	}

	return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
		r.cluster.Client = cl
		r.cluster.SQLServer = a.SQLServer()
		plan, err := converge.NewPlan(ctx, r.cluster, files, r.options)
		if err != nil {
			return err
		}
		warn(a, plan.Warnings)

		// People see the plan before they confirm it, and programs get it with what was done.
		if r.form.Human() {
			printPlan(a, plan.Changes)
			return r.carryOut(ctx, plan)
		}
		return cmp.Or(r.carryOut(ctx, plan), printChanges(a, r.form, plan.Changes))
	})
}

func (r *run) carryOut(ctx context.Context, plan *converge.Plan) error {
	all := humanize.Count(len(plan.Changes), "change")
	switch {
	case len(plan.Changes) == 0:
		r.app.Say("nothing to change")
		return nil
	case r.options.CompareOnly:
		return &failure.Error{Code: failure.CodeUnhealthy, What: "the cluster needs " + all + " to match the files"}
	case *r.harm.DryRun:
		r.app.Say("would make %s", all)
		return nil
	}
	if err := r.confirm(plan.Changes); err != nil {
		return err
	}

	fails := plan.Apply(ctx)
	if len(fails) == 0 {
		r.app.Say("made %s", all)
		r.watchConnectors(ctx, plan.Changes)
		return r.verify(ctx)
	}

	done := len(slices.DeleteFunc(slices.Clone(plan.Changes), func(c *converge.Change) bool { return !c.Done }))
	r.app.Say("made %d of %s, and %d failed; the same command continues", done, all, len(fails))
	return app.Partly(r.app, done, fails[:min(len(fails), maxFailures)])
}

// watchConnectors says which new connectors do not work. The exit code stays, because the cluster matches the files.
func (r *run) watchConnectors(ctx context.Context, changes []*converge.Change) {
	warnings, notes := converge.WatchNewConnectors(ctx, r.cluster, changes)
	r.app.Warn(warnings...)
	for _, note := range notes {
		r.app.Say("note: %s", text.Visible(note))
	}
}

// verify makes sure that a second run would change nothing.
func (r *run) verify(ctx context.Context) error {
	left, err := converge.Await(ctx, r.cluster, r.files, r.options)
	if err != nil { // the files may have changed this user's own password or rights
		f := failure.From(err)
		warn(r.app, []string{"could not read the changes back: " + cmp.Or(f.Why, f.What)})
		return nil
	}
	if len(left) == 0 {
		return nil
	}

	names := client.Map(left, func(c *converge.Change) string { return c.Kind + " " + c.Name })
	return &failure.Error{
		Code: failure.CodeUnhealthy,
		What: "the cluster has accepted all changes, but still differs in " + humanize.List(names),
		Why:  "a broker lags behind, or something else changes them too",
		Try:  "the same command with --dry-run",
	}
}

func (r *run) confirm(changes []*converge.Change) error {
	var names []string
	for _, c := range changes {
		if c.Loss != "" {
			names = append(names, c.Confirm)
		}
	}
	slices.Sort(names)
	names = slices.Compact(names)

	refusal := r.harm.AskAll(r.app, names, "accept what its change deletes")
	if refusal == nil {
		return nil
	}

	refusal.What = "nothing was changed, because data or rights of " + humanize.List(names) + " would be deleted"
	return refusal
}

// warn ignores -q, because a warning says that the cluster may differ from the files.
func warn(a *app.App, warnings []string) {
	for _, warning := range warnings {
		fmt.Fprintln(a.Err, "warning:", text.Visible(warning))
	}
}

func printPlan(a *app.App, changes []*converge.Change) {
	colours := map[string]string{converge.Create: "green", converge.Update: "yellow", converge.Delete: "red"}

	for _, c := range changes {
		fmt.Fprintln(a.Out, a.Paint(a.Out, colours[c.Action], c.Action), c.Kind, text.Visible(c.Name))
		for _, detail := range c.Details {
			fmt.Fprintln(a.Out, " ", text.Visible(detail))
		}
		if c.Loss != "" {
			fmt.Fprintln(a.Out, " ", a.Paint(a.Out, "red", "DELETES"), text.Visible(c.Loss))
		}
	}
}

func printChanges(a *app.App, form *app.Form, changes []*converge.Change) error {
	return app.PrintList(a, form, app.List[*converge.Change]{
		Items: changes,
		ID:    func(c *converge.Change) string { return c.Name },
		Columns: []app.Column[*converge.Change]{
			{Name: "action"},
			{Name: "kind"},
			{Name: "name"},
			{Name: "details", Text: func(c *converge.Change) string { return strings.Join(c.Details, "; ") }},
			{Name: "loss"},
			{Name: "done"},
		},
	})
}

func newWorker(a *app.App, c *cobra.Command) (*connectclient.Client, error) {
	url, web, err := a.Worker(c)
	worker := &connectclient.Client{URL: url, HTTP: web, Timeout: a.Timeout()}
	if !a.TimeoutSet() {
		worker.Timeout += rest.JavaTimeout
	}
	return worker, err
}
