package cluster

import (
	"context"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/health"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/impact"
	"github.com/klamm/klamm/internal/client/nodes"
	"github.com/klamm/klamm/internal/client/settings"
)

// step is the change of one key.
type step struct {
	// Broker is null for all brokers.
	Broker *int32 `json:"broker"`
	settings.Step
}

// brokerText returns the id of a broker, or all.
func brokerText(id *int32) string { return humanize.Or(id, "all", humanize.Number) }

// config returns klamm cluster config.
func config(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "config [KEY...]", Short: "Show or change the configuration of brokers",
		Long: `Shows or changes the configuration of brokers.

If a change can delete records of the topics that inherit it, the command warns. It needs confirmation if they
would lose records within 12 hours. The name to confirm is "brokers".`,
		Example: `  klamm cluster config                         # settings that differ from the default
  klamm cluster config --all --broker 1
  klamm cluster config log.retention.ms -o wide
  klamm cluster config --set log.retention.ms=86400000   # on all brokers
  klamm cluster config --broker 1 --unset log.cleaner.threads`,
	}
	form := app.OutputFlag(c)
	all := c.Flags().Bool("all", false, "include settings that have their default value")
	broker := c.Flags().Int32("broker", -1, "id of a single broker (default: all brokers)")
	flags := app.AddConfigFlags(c, a.CompleteBrokerSettings(), a.CompleteBrokerConfigs())
	harm := app.LossFlags(c)
	dry := harm.DryRun
	c.ValidArgsFunction = a.CompleteBrokerConfigs()
	_ = c.RegisterFlagCompletionFunc("broker", a.CompleteNodes())
	c.RunE = func(c *cobra.Command, keys []string) error {
		changes, err := flags.Changes(c)
		if err != nil {
			return err
		}
		if c.Flags().Changed("broker") && *broker < 0 {
			return app.Usage(c, "--broker %d: not a broker id", *broker)
		}
		switch {
		case len(changes) > 0 && (len(keys) > 0 || *all):
			return app.Usage(c, "keys to show and changes cannot be combined")
		case len(changes) == 0 && *dry:
			return app.Usage(c, "--dry-run needs --set, --unset, --append or --subtract")
		}
		return app.RunWith(a, c, health.Describe, false, func(ctx context.Context, cl *client.Client, s *health.Cluster) error {
			ids := s.Active()
			if *broker >= 0 {
				if !slices.Contains(ids, *broker) {
					return nodes.Missing(*broker)
				}
				ids = []int32{*broker}
			}
			got := settings.Describe(ctx, cl, settings.Query{
				Kind: kmsg.ConfigResourceTypeBroker, Names: humanize.IDTexts(ids), Documentation: len(changes) == 0 && (form.Wide() || !form.Human()),
			})
			var only *int32
			if *broker >= 0 {
				only = broker
			}
			if len(changes) > 0 {
				job := configChange{changes: changes, only: only, dry: *dry, harm: harm}
				return job.run(ctx, a, form, cl, got, ids)
			}
			return show(a, form, got, ids, only, keys, *all)
		})
	}
	return c
}

// show prints the keys. A key has one row if all brokers have the same value, otherwise a row for each broker.
func show(a *app.App, form *app.Form, got map[string]*settings.Resource, ids []int32, only *int32, keys []string, all bool) error {
	var fails []*failure.Error
	var able []int32
	for _, id := range ids {
		if f := got[strconv.Itoa(int(id))].Failure("could not read the configuration of broker %d", id); f != nil {
			fails = append(fails, f)
			continue
		}
		able = append(able, id)
	}
	byKey := map[string][]nodes.Setting{}
	var order []string
	for _, id := range able {
		for _, row := range got[strconv.Itoa(int(id))].Rows {
			if _, seen := byKey[row.Key]; !seen {
				order = append(order, row.Key)
			}
			byKey[row.Key] = append(byKey[row.Key], nodes.Setting{Broker: &id, Row: row})
		}
	}
	slices.Sort(order)
	if len(keys) > 0 && len(able) > 0 {
		for _, k := range keys {
			if len(byKey[k]) == 0 {
				fails = append(fails, got[strconv.Itoa(int(able[0]))].Unknown("broker", k))
			}
		}
		order = slices.DeleteFunc(slices.Clone(keys), func(k string) bool { return len(byKey[k]) == 0 })
	}
	var rows []nodes.Setting
	for _, k := range order {
		list := byKey[k]
		if len(keys) == 0 && !all && !slices.ContainsFunc(list, func(s nodes.Setting) bool { return !s.IsDefault() }) {
			continue
		}
		same := len(list) == len(able)
		for _, s := range list[1:] {
			same = same && s.Text() == list[0].Text() && s.Source == list[0].Source
		}
		if same && only == nil {
			list = []nodes.Setting{{Row: list[0].Row}}
		}
		rows = append(rows, list...)
	}
	return app.PrintFound(a, form, app.List[nodes.Setting]{
		Items: rows,
		ID:    func(s nodes.Setting) string { return s.Key },
		Columns: app.ConfigColumns(func(s nodes.Setting) settings.Row { return s.Row },
			app.Column[nodes.Setting]{Name: "broker", Text: func(s nodes.Setting) string { return brokerText(s.Broker) }}),
	}, fails, "all keys have their default values; --all shows them")
}

// configChange is a change of the configuration of all brokers or of one.
type configChange struct {
	changes []settings.Change
	only    *int32 // nil for all brokers
	dry     bool
	harm    *app.Harm
}

// run makes the change. got has the present configuration of the brokers with the given ids.
func (j configChange) run(
	ctx context.Context, a *app.App, form *app.Form, cl *client.Client, got map[string]*settings.Resource, ids []int32,
) error {
	name := ""
	layer := kmsg.ConfigSourceDynamicDefaultBrokerConfig
	whose := "all brokers"
	if j.only != nil {
		name = strconv.Itoa(int(*j.only))
		layer = kmsg.ConfigSourceDynamicBrokerConfig
		whose = "broker " + name
	}

	of := got[strconv.Itoa(int(ids[0]))]
	if f := of.Failure("could not read the configuration of broker %d", ids[0]); f != nil {
		return f
	}
	plan, fails := of.Plan("broker", layer, j.changes)
	if len(fails) > 0 {
		return app.Partly(a, 0, fails)
	}

	warnings, harms := impact.Defaults{Layer: layer, Broker: j.only, Config: of, Steps: plan}.Warnings(ctx, cl, a.SQLServer())
	a.Warn(warnings...)
	if harms && !j.dry {
		if err := j.harm.AskToChange(a, "brokers"); err != nil {
			return err
		}
	}

	for _, o := range settings.Alter(ctx, cl, kmsg.ConfigResourceTypeBroker, []string{name}, j.changes, j.dry) {
		if f := o.Failure("could not change the configuration of %s", whose); f != nil {
			return f
		}
	}
	steps := make([]step, len(plan))
	verb := app.Verb(j.dry, "changed", "would change")
	for i, s := range plan {
		steps[i] = step{j.only, s}
		if form.Human() {
			a.Say("%s %s: %s", verb, whose, s)
		}
		for _, id := range ids {
			row, ok := got[strconv.Itoa(int(id))].Row(s.Key)
			if j.only == nil && ok && row.From() == kmsg.ConfigSourceDynamicBrokerConfig {
				a.Say("note: broker %d keeps its own value; to remove it: klamm cluster config --broker %d --unset %s",
					id, id, s.Key)
			}
		}
	}
	if form.Human() {
		return nil
	}
	return app.PrintList(a, form, app.List[step]{
		Items:   steps,
		ID:      func(s step) string { return s.Key },
		Columns: []app.Column[step]{{Name: "broker"}, {Name: "key"}, {Name: "old"}, {Name: "new"}},
	})
}
