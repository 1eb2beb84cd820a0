package apply

import (
	"context"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/service/converge"
)

// Export returns klamm cluster export.
func Export(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "export", Short: "Print a cluster's topics, users, schemas and more as a file for klamm apply",
		Long: `Print topics, queues, teams, users, ACLs, quotas, schemas, connectors and tables as YAML for klamm apply.
Secrets appear as [hidden]. If a part cannot be read, the file says so, and the exit code is 7.`,
		Example: "  klamm cluster export > cluster.yaml\n  klamm cluster export --only topics,queues --prefix shop.",
		Args:    app.Exactly(),
	}
	a.RegistryFlag(c)
	app.WorkerFlag(c)

	names := client.Map(manifest.Sections(), func(s manifest.Section) string { return string(s) })
	only := c.Flags().StringSlice("only", names, "sections to export")
	_ = c.RegisterFlagCompletionFunc("only", app.CompleteValues(names...))
	prefixes := c.Flags().StringArray("prefix", nil, "export only names with this beginning (repeatable)")

	c.RunE = func(c *cobra.Command, _ []string) error {
		var sections []manifest.Section
		for _, name := range *only {
			if !slices.Contains(names, name) {
				return app.Usage(c, "--only %s: the sections are %s", name, strings.Join(names, ", "))
			}
			sections = append(sections, manifest.Section(name))
		}

		cluster, err := knownServices(a, c)
		if err != nil {
			return err
		}

		return a.RunLong(c, func(ctx context.Context, cl *client.Client) error {
			cluster.Client = cl
			exported, err := converge.Export(ctx, cluster, sections, *prefixes)
			if err != nil {
				return err
			}
			return printExport(a, exported)
		})
	}
	return c
}

// knownServices assumes no default ports, where the services of another cluster may listen.
func knownServices(a *app.App, c *cobra.Command) (cluster converge.Cluster, err error) {
	known, err := a.Environment()
	cluster.SQLServer = known.SQL
	if err == nil && known.Registry != nil {
		cluster.Registry, err = a.Registry(c)
	}
	if url, _ := c.Flags().GetString("url"); err == nil && (known.Connect != "" || url != "") {
		cluster.Worker, err = newWorker(a, c)
	}
	return cluster, err
}

func printExport(a *app.App, exported *manifest.Manifest) error {
	for _, note := range exported.Warnings {
		a.Say("note: %s", note)
	}
	if err := exported.Write(a.Out); err != nil || len(exported.Incomplete) == 0 {
		return err
	}

	return &failure.Error{
		Code: failure.CodePartly,
		What: "the export is incomplete",
		Why:  strings.Join(exported.Incomplete, "\n"),
		Try:  "--only and --prefix to export less, or a user with more rights",
	}
}
