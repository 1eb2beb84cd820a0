package generate

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
)

// Noun returns klamm generate.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("generate", "", "Generate files for Grafana and Prometheus", `  klamm generate grafana --dir boards
  klamm generate prometheus > prometheus.yml
  klamm generate alerts > klamm-alerts.yml`,
		grafana(a), prometheus(a), alerts(a))
}

// grafana returns klamm generate grafana.
func grafana(a *app.App) *cobra.Command {
	boards := func() []string {
		files := slices.Sorted(maps.Keys(Grafana()))
		return client.Map(files, func(file string) string { return strings.TrimSuffix(file, ".json") })
	}
	c := &cobra.Command{
		Use: "grafana [BOARD]", Short: "Print a Grafana board, or write all boards to a directory",
		Example: "  klamm generate grafana                      # list the boards\n" +
			"  klamm generate grafana klamm-overview > overview.json\n" +
			"  klamm generate grafana --dir /etc/grafana/boards",
		ValidArgsFunction: app.CompleteOnce(func(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
			return boards(), cobra.ShellCompDirectiveNoFileComp
		}),
		Args: app.AtMostOne,
	}
	form := app.OutputFlag(c)
	dry := app.DryRunFlag(c)
	dir := c.Flags().String("dir", "", "write all boards to this directory, and overwrite existing ones")
	c.RunE = func(c *cobra.Command, args []string) error {
		all := Grafana()
		switch {
		case len(args) == 1:
			b, ok := all[strings.TrimSuffix(args[0], ".json")+".json"]
			if !ok {
				f := failure.NotFound("board", args[0], "klamm generate grafana")
				if near := failure.Nearest(args[0], boards()); near != "" {
					f.Try = "klamm generate grafana " + near
				}
				return f
			}
			_, err := a.Out.Write(b)
			return err
		case *dir == "":
			type board struct {
				Name string `json:"name"`
			}
			var rows []board
			for _, n := range boards() {
				rows = append(rows, board{n})
			}
			return app.PrintList(a, form, app.List[board]{
				Items: rows, ID: func(b board) string { return b.Name },
				Columns: []app.Column[board]{{Name: "name"}},
			})
		}
		if !*dry {
			if err := os.MkdirAll(*dir, 0o755); err != nil {
				return failure.Input(err, "could not create %s", *dir)
			}
		}
		for _, file := range slices.Sorted(maps.Keys(all)) {
			path := filepath.Join(*dir, file)
			if *dry {
				a.Say("would write %s", path)
				continue
			}
			if err := app.WriteFile(path, all[file], 0o644); err != nil {
				return failure.Input(err, "could not write %s", path)
			}
			a.Say("wrote %s", path)
		}
		return nil
	}
	return c
}

// prometheus returns klamm generate prometheus.
func prometheus(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "prometheus", Short: "Print a Prometheus scrape configuration", Args: app.Exactly(),
		Example: "  klamm generate prometheus > prometheus.yml\n" +
			"  klamm generate prometheus --target klamm-1:9644 --target klamm-2:9644 --service sql-1:8088",
	}
	targets := c.Flags().StringArray("target", []string{"localhost:9644"},
		"host:port of a node's admin listener (repeatable; default localhost:9644)")
	c.Flags().Lookup("target").DefValue = "[]" // the usage names it
	services := c.Flags().StringArray("service", nil, "host:port of a service that runs alone, such as a SQL server (repeatable)")
	c.RunE = func(*cobra.Command, []string) error {
		_, err := a.Out.Write(Prometheus(*targets, *services))
		return err
	}
	return c
}

// alerts returns klamm generate alerts.
func alerts(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "alerts", Short: "Print Prometheus alert rules", Args: app.Exactly(),
		Example: "  klamm generate alerts > klamm-alerts.yml",
	}
	c.RunE = func(*cobra.Command, []string) error {
		_, err := a.Out.Write(Alerts())
		return err
	}
	return c
}
