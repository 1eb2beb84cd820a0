// Package properties is klamm config, which creates, checks, explains and converts a server.properties, and klamm init.
package properties

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/nodefile"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/node/nodeconfig"
	"github.com/klamm/klamm/internal/service/services"
)

// Noun returns klamm config.
func Noun(a *app.App, checks nodefile.Checks) *cobra.Command {
	return app.Noun("config", "", "Create, check, explain or migrate a server.properties", `  klamm config init > server.properties
  klamm config check server.properties
  klamm config explain log.retention.hours
  klamm config migrate kafka/server.properties > server.properties`,
		initial(a), check(a, checks), show(a), explain(a), migrate(a), users(a))
}

// keys returns all keys that a node knows.
func keys() *config.Set {
	set, err := nodeconfig.Keys()
	if err != nil {
		panic(fmt.Sprintf("cli: the keys of the rooms do not fit together: %v", err)) // a test of node says so first
	}
	return set
}

// source adds the flags of klamm server that affect the configuration.
func source(c *cobra.Command) (overrides *[]string, insecure *bool) {
	return c.Flags().StringArray("override", nil, "property that overrides the file, as key=value (repeatable)"),
		c.Flags().Bool("insecure-listen", false, "allow listeners that other machines can reach, like klamm server --insecure-listen")
}

// setting is one key with its effective value.
type setting struct {
	Key    string  `json:"key"`
	Value  *string `json:"value"`
	Source string  `json:"source"` // default, FILE:LINE, environment NAME, or flag --override
	Kind   string  `json:"type"`
	Effect string  `json:"no_effect,omitempty"` // why the key has no effect
}

// show returns klamm config print.
func show(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "print FILE", Short: "Print the effective value and the source of every setting", Args: app.Exactly("FILE"),
		Example: "  klamm config print server.properties\n  klamm config print server.properties --set         # without defaults\n  klamm config print server.properties -o json",
	}
	form := app.OutputFlag(c)
	overrides, insecure := source(c)
	set := c.Flags().Bool("set", false, "only the settings that you have set")
	c.RunE = func(c *cobra.Command, args []string) error {
		cfg, err := nodefile.ReadConfig(c, nodeconfig.Source{File: args[0], Environment: a.Environ, Overrides: *overrides, InsecureListen: *insecure})
		if err != nil {
			return err
		}
		var rows []setting
		for _, k := range cfg.Keys.Keys(config.Broker) {
			from, isSet := cfg.Origins[k.Name]
			if *set && !isSet {
				continue
			}
			if !isSet {
				from = "default"
			}
			row := setting{Key: k.Name, Source: from, Kind: k.Kind.String(), Effect: k.NoEffect}
			if v, null, _ := cfg.Keys.Value(config.Broker, k.Name, config.Layers{Static: cfg.Static}); !null {
				if k.Secret() {
					v = "(hidden)"
				}
				row.Value = &v
			}
			rows = append(rows, row)
		}
		return app.PrintList(a, form, app.List[setting]{
			Items: append(rows, serviceSettings(cfg)...),
			Columns: []app.Column[setting]{
				{Name: "key"},
				{Name: "value", Text: func(s setting) string { return valueText(s.Value) }},
				{Name: "source"}, {Name: "type", Wide: true}, {Name: "no_effect", Wide: true},
			},
		})
	}
	return c
}

// valueText returns a value for a table.
func valueText(v *string) string {
	if v == nil {
		return "null"
	}
	return *v
}

// explanation describes a key in one scope.
type explanation struct {
	Key      string   `json:"key"`
	Scope    string   `json:"scope"` // broker, topic, group, client-metrics, or the name of a service
	Doc      string   `json:"doc"`
	Type     string   `json:"type"`
	Default  *string  `json:"default"`
	Allowed  string   `json:"allowed"`
	Changes  string   `json:"changes"` // how to change it
	Synonyms []string `json:"synonyms,omitempty"`
	Since    string   `json:"since"`
	NoEffect string   `json:"no_effect,omitempty"`
}

// explain returns klamm config explain.
func explain(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "explain KEY...", Short: "Explain what settings do", Args: app.AtLeast("KEY"),
		Example: "  klamm config explain log.retention.hours\n  klamm config explain retention.ms min.insync.replicas\n" +
			"  klamm config explain klamm.connect.group.id     # a setting of a service\n  klamm config explain zookeeper.connect          # also settings that Kafka has removed",
		ValidArgsFunction: func(_ *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
			return slices.DeleteFunc(explainable(keys()), func(n string) bool { return !strings.HasPrefix(n, begun) || slices.Contains(args, n) }), cobra.ShellCompDirectiveNoFileComp
		},
	}
	form := app.OutputFlag(c)
	c.RunE = func(_ *cobra.Command, args []string) error {
		set := keys()
		var rows []explanation
		var fails []*failure.Error
		for _, key := range args {
			found := explanations(set, key)
			if len(found) == 0 {
				f := failure.NotFound("key", key, "klamm config init --all, which lists the keys of a node")
				if service := nodeconfig.ServiceOf(key); service != "" {
					f.Try = "docs/reference/keys.md, which lists the keys of " + services.Named(service).Title
				}
				if near := failure.Nearest(key, explainable(set)); near != "" {
					f.Try = "did you mean klamm config explain " + near + "?"
				}
				fails = append(fails, f)
			}
			rows = append(rows, found...)
		}
		return cmp.Or(app.PrintPages(a, form, 2, app.List[explanation]{
			Items: rows,
			Columns: []app.Column[explanation]{
				{Name: "key"}, {Name: "scope"}, {Name: "type"},
				{Name: "default", Text: func(e explanation) string { return valueText(e.Default) }},
				{Name: "allowed"}, {Name: "changes"}, {Name: "since"}, {Name: "no_effect"}, {Name: "doc"},
			},
		}, func(w io.Writer, e explanation) { e.print(a, w) }), app.Partly(a, len(rows), fails))
	}
	return c
}

// names returns the names of all keys, sorted and without duplicates.
func names(set *config.Set) (all []string) {
	for _, scope := range scopes() {
		for _, k := range set.Keys(scope) {
			all = append(all, k.Name)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func scopes() []config.Scope {
	return []config.Scope{config.Broker, config.Topic, config.Group, config.ClientMetrics}
}

// explanations returns what a name means in each scope that has it. It also explains keys that Kafka has removed.
func explanations(set *config.Set, name string) (all []explanation) {
	for _, scope := range scopes() {
		k, ok := set.Lookup(scope, name)
		if !ok {
			continue
		}
		e := explanation{
			Key:      name,
			Scope:    scope.String(),
			Doc:      k.Doc,
			Type:     k.Kind.String(),
			Allowed:  k.Allowed(),
			Synonyms: k.Synonyms,
			NoEffect: k.NoEffect,
			Since:    "Klamm " + releaseOf(k),
		}
		if !k.Null {
			e.Default = &k.Default
		}
		e.Allowed = cmp.Or(e.Allowed, typeText(k.Kind))
		e.Changes = "at run time: " + map[config.Scope]string{
			config.Topic: "klamm topic alter NAME --set " + name + "=VALUE", config.Group: "klamm kafka-configs --alter --group NAME --add-config " + name + "=VALUE",
			config.ClientMetrics: "klamm kafka-configs --alter --client-metrics NAME --add-config " + name + "=VALUE",
		}[scope]
		if scope == config.Broker {
			e.Changes = map[config.Update]string{
				config.ReadOnly:    "in server.properties, with a restart",
				config.PerBroker:   "at run time, for one broker: klamm cluster config --broker ID --set " + name + "=VALUE",
				config.ClusterWide: "at run time: klamm cluster config --set " + name + "=VALUE",
			}[k.Update]
		}
		if h, ok := historyOf(scope, name); ok {
			e.Since = h.text()
		}
		all = append(all, e)
	}
	if len(all) == 0 {
		all = serviceExplanations(name)
	}
	if len(all) == 0 {
		if h, ok := historyOf(config.Broker, name); ok {
			all = append(all, explanation{Key: name, Scope: config.Broker.String(), Doc: "Kafka has removed this key. " + sentence(farewell(name)), Allowed: "-", Type: "-", Changes: "not at all", Since: h.text(), NoEffect: farewell(name)})
		}
	}
	return all
}

// releaseOf returns the first release of Klamm that has one of Klamm's own keys.
func releaseOf(k *config.Key) string {
	switch {
	case k.Since != "":
		return k.Since
	case strings.HasPrefix(k.Name, "klamm."):
		return "0.3"
	}
	return "0.1"
}

// typeText describes the values of a type.
func typeText(k config.Kind) string {
	text := map[config.Kind]string{
		config.Boolean: "true or false", config.Int: "a whole number", config.Long: "a whole number", config.Short: "a whole number", config.Double: "a number",
		config.List: "a list, separated by commas", config.Class: "a Java class name, which is not loaded", config.Password: "text that is never shown",
	}[k]
	return cmp.Or(text, "text")
}

// sentence adds a capital letter and a full stop.
func sentence(s string) string {
	if s == "" {
		return ""
	}
	return strings.ToUpper(s[:1]) + s[1:] + "."
}

// print writes the page for people.
func (e *explanation) print(a *app.App, w io.Writer) {
	fmt.Fprintf(w, "%s  (%s)\n%s\n", a.Paint(w, "bold", e.Key), e.Scope, e.Doc)
	if e.NoEffect != "" && e.Type != "-" {
		fmt.Fprintf(w, "It has no effect in Klamm: %s.\n", e.NoEffect)
	}
	fmt.Fprintln(w)
	t := app.NewTable(w)
	if e.Type != "-" {
		t.Row("type", e.Type)
		t.Row("default", quoted(e.Default))
		t.Row("allowed", e.Allowed)
		t.Row("changes", e.Changes)
	}
	if len(e.Synonyms) > 0 {
		t.Row("falls back to", strings.Join(e.Synonyms, ", "))
	}
	t.Row("since", e.Since)
	_ = t.Flush()
}

// quoted returns a default for people, with a visible form of an empty one.
func quoted(v *string) string {
	switch {
	case v == nil:
		return "none"
	case *v == "":
		return `"" (empty)`
	}
	return *v
}
