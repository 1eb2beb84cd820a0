package properties

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// report is what config check has found in a valid file.
type report struct {
	keysSet          int
	warnings, advice []string
	noEffect         []finding
}

// finding is a row of a report.
type finding struct {
	Kind string `json:"kind"` // warning, advice (about what may be intended), or no effect
	Key  string `json:"key"`
	Text string `json:"text"`
}

// check returns klamm config check.
func check(a *app.App, checks nodefile.Checks) *cobra.Command {
	c := &cobra.Command{
		Use: "check FILE", Short: "Check whether a node can start with a server.properties", Args: app.Exactly("FILE"),
		Example: "  klamm config check server.properties\n  KAFKA_NUM_PARTITIONS=6 klamm config check server.properties\n" +
			"  klamm config check --service connect connect-distributed.properties",
	}
	form := app.OutputFlag(c)
	overrides, insecure := source(c)
	service := c.Flags().String("service", "", "check the file of a standalone service: "+strings.Join(services.Names(), ", "))

	c.RunE = func(c *cobra.Command, args []string) (err error) {
		s := nodeconfig.Source{
			File: args[0], Environment: a.Environ, Overrides: *overrides, InsecureListen: *insecure, Strict: true,
		}

		var r report
		if c.Flags().Changed("service") {
			r, err = checkService(a, c, checks, *service, s)
		} else {
			r, err = checkNode(a, c, checks, s)
		}
		if err != nil {
			return err
		}

		rows := slices.Concat(findings("warning", r.warnings), findings("advice", r.advice), r.noEffect)
		if form.Human() {
			a.Say("%s is valid: %s set, %d without effect, %s",
				s.File, humanize.Count(r.keysSet, "key"), len(r.noEffect), humanize.Count(len(r.warnings), "warning"))
			if len(rows) == 0 {
				return nil
			}
		}

		return app.PrintList(a, form, app.List[finding]{
			Items:   rows,
			ID:      func(f finding) string { return f.Key },
			Columns: []app.Column[finding]{{Name: "kind"}, {Name: "key"}, {Name: "text"}},
		})
	}
	return c
}

func checkNode(a *app.App, c *cobra.Command, checks nodefile.Checks, s nodeconfig.Source) (report, error) {
	cfg, err := checks.Node(a, c, s)
	if err != nil {
		return report{}, err
	}

	unknown := nodefile.UnknownServiceKeys(cfg)
	r := report{
		keysSet:  len(cfg.Origins),
		warnings: slices.Concat(cfg.Warnings, unknown.Misspelled),
		advice:   slices.Concat(cfg.Advice(), unknown.Others),
	}

	for _, k := range cfg.NoEffect {
		why := "not supported for a single listener"
		if key, ok := cfg.Keys.LookupListener(k); ok && key.NoEffect != "" {
			why = key.NoEffect
		}
		r.noEffect = append(r.noEffect, finding{"no effect", k, why})
	}
	return r, nil
}

func checkService(a *app.App, c *cobra.Command, checks nodefile.Checks, name string, s nodeconfig.Source) (report, error) {
	if !slices.Contains(services.Names(), name) {
		return report{}, app.Usage(c, "--service %s: must be one of %s", name, strings.Join(services.Names(), ", "))
	}
	if err := nodefile.RefuseSecrets(c, s.Overrides, "write it into "+s.File); err != nil {
		return report{}, err
	}

	kind := services.Named(name)
	values, unknown, err := nodefile.CheckServiceFile(kind, s.File, s.Environment, s.Overrides)
	if err == nil {
		err = checks.Service(a, c, kind, s, values)
	}
	if err != nil {
		return report{}, err
	}

	r := report{keysSet: len(values), warnings: unknown.Misspelled, advice: unknown.Others}
	for _, key := range kind.Keys() {
		if _, isSet := values[key.Name]; isSet && key.NoEffect != "" {
			r.noEffect = append(r.noEffect, finding{"no effect", key.Name, key.NoEffect})
		}
	}
	return r, nil
}

func findings(kind string, texts []string) []finding {
	return client.Map(texts, func(text string) finding { return finding{Kind: kind, Text: text} })
}
