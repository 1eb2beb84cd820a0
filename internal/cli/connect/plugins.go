package connect

import (
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/service/connect/rest"
	"github.com/klamm/klamm/internal/service/connectclient"
)

func plugins(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "plugins [CLASS]", Short: "List the connectors, converters and transforms, or the settings of one", Args: app.AtMostOne,
		Long: "List the built-in connectors and this machine's Java plugins, or a worker's with --url.\n" +
			"With a class, list its settings.",
		Example: `  klamm connect plugins
  klamm connect plugins --all                  # also converters, transforms and predicates
  klamm connect plugins FileStreamSource`,
	}
	c.AddCommand(addPlugins(a), removePlugins(a), listSets(a))
	form := app.OutputFlag(c)
	all := c.Flags().Bool("all", false, "include converters, transforms and predicates")
	home := pluginDirFlag(a, c)
	app.WorkerFlag(c)
	c.RunE = func(c *cobra.Command, args []string) (err error) {
		var w *connectclient.Client
		if c.Flags().Changed("url") {
			if w, err = newWorker(a, c); err != nil {
				return err
			}
			allowForJava(a, w)
		}
		if len(args) == 0 {
			l := app.List[rest.Plugin]{Columns: []app.Column[rest.Plugin]{
				{Name: "class"}, {Name: "type"}, {Name: "version", Wide: true}, {Name: "runtime", Sparse: true},
			}}
			if w != nil {
				l.Items, err = w.Plugins(c.Context(), *all)
			} else {
				l.Items, err = localPlugins(a, home(), *all)
			}
			if err != nil {
				return err
			}
			return app.PrintList(a, form, l)
		}
		l := app.List[rest.KeyDefinition]{Columns: []app.Column[rest.KeyDefinition]{
			{Name: "name"},
			{Name: "type", Text: func(k rest.KeyDefinition) string { return strings.ToLower(string(k.Type)) }},
			{Name: "default", JSON: "default_value", Text: describeDefault},
			{Name: "documentation"},
		}}
		if w != nil {
			l.Items, err = w.Keys(c.Context(), args[0])
		} else {
			l.Items, err = localKeys(a, c, home(), args[0])
		}
		if err != nil {
			return err
		}
		return app.PrintFound(a, form, l, nil, "the plugin has no keys")
	}
	return c
}

func describeDefault(k rest.KeyDefinition) string {
	if k.Required {
		return "(required)"
	}
	return humanize.OrDash(client.Deref(k.Default))
}
