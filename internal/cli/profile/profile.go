// Package profile is klamm profile, which manages named clusters.
package profile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/data/registryclient"
)

// Noun returns klamm profile.
func Noun(a *app.App) *cobra.Command {
	return app.Noun("profile", "profiles", "Manage named clusters and their connection settings", `  klamm profile create prod --brokers kafka-1:9092,kafka-2:9092 --protect
  klamm profile use prod
  klamm topic list --profile local`,
		list(a), use(a), create(a), edit(a), show(a), remove(a))
}

// row is a profile in the output.
type row struct {
	Name       string            `json:"name"`
	Current    bool              `json:"current"`
	Brokers    []string          `json:"brokers"`
	Registry   string            `json:"registry"`
	Connect    string            `json:"connect,omitempty"`
	SQL        string            `json:"sql,omitempty"`
	Protect    bool              `json:"protect"`
	Colour     string            `json:"colour"`
	Properties map[string]string `json:"properties"`
}

// newRow returns the row of a profile, without secrets.
func newRow(name string, all *app.Profiles) row {
	p := all.All[name]
	r := row{Name: name, Current: name == all.Current, Brokers: p.Brokers, Protect: p.Protect, Colour: p.Colour, Properties: map[string]string{}}
	r.Registry = client.WithoutPasswords(p.Registry)
	r.Connect = p.Connect
	r.SQL = p.SQL
	for k, v := range p.Properties {
		if k == registryclient.KeyURL {
			v = client.WithoutPasswords(v)
		}
		for _, secret := range []string{"password", "token", "jaas", "key.pem", "keystore.key", "secret", "user.info"} {
			if strings.Contains(k, secret) && !app.IsReference(v) {
				v = "(hidden)"
			}
		}
		r.Properties[k] = v
	}
	return r
}

// table returns the list of profiles to print.
func table(rows []row) app.List[row] {
	return app.List[row]{
		Items: rows,
		Columns: []app.Column[row]{
			{Name: "name"},
			{Name: "current", Text: func(r row) string { return humanize.Yes(r.Current) }},
			{Name: "brokers", Text: func(r row) string { return strings.Join(r.Brokers, ",") }},
			{Name: "protect", Text: func(r row) string { return humanize.Yes(r.Protect) }},
			{Name: "colour", Wide: true},
			{Name: "properties", Wide: true, Text: func(r row) string { return humanize.OrDash(strings.Join(pairs(r.Properties), " ")) }},
		},
	}
}

// pairs returns properties as key=value, sorted.
func pairs(properties map[string]string) []string {
	return client.Map(slices.Sorted(maps.Keys(properties)), func(k string) string { return k + "=" + properties[k] })
}

// list returns klamm profile list.
func list(a *app.App) *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List profiles", Args: app.Exactly(), Example: "  klamm profile list\n  klamm profile list -o wide"}
	form := app.OutputFlag(c)
	c.RunE = withProfiles(a, func(all *app.Profiles, _ []string) error {
		rows := client.Map(all.Names(), func(n string) row { return newRow(n, all) })
		return app.PrintFound(a, form, table(rows), nil, "no profiles yet; create one with klamm profile create NAME --brokers HOST:PORT")
	})
	return c
}

// complete completes profile names.
func complete(a *app.App) app.Completion {
	return app.CompleteOnce(func(_ *cobra.Command, _ []string, begun string) ([]string, cobra.ShellCompDirective) {
		all, err := a.Profiles()
		if err != nil {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		return slices.DeleteFunc(all.Names(), func(n string) bool { return !strings.HasPrefix(n, begun) }), cobra.ShellCompDirectiveNoFileComp
	})
}

// missing returns the failure for an unknown profile.
func missing(name string, all *app.Profiles) error {
	return failure.Missing("profile", name, "klamm profile list", all.Names())
}

// use returns klamm profile use.
func use(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "use NAME", Short: "Set the current profile, which commands use by default", Args: app.Exactly("NAME"), ValidArgsFunction: complete(a),
		Example: "  klamm profile use prod\n  klamm profile use ''          # no current profile",
	}
	dry := app.DryRunFlag(c)
	c.RunE = withProfiles(a, func(all *app.Profiles, args []string) error {
		if _, ok := all.All[args[0]]; !ok && args[0] != "" {
			return missing(args[0], all)
		}
		all.Current = args[0]
		is, cleared := "the current profile is now", "cleared the current profile"
		if *dry {
			is, cleared = "the current profile would be", "would clear the current profile"
		} else if err := all.Save(); err != nil {
			return err
		}
		if args[0] == "" {
			a.Say("%s", cleared)
			return nil
		}
		a.Say("%s %s: %s", is, args[0], strings.Join(all.All[args[0]].Brokers, ","))
		return nil
	})
	return c
}

// create returns klamm profile create.
func create(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "create NAME --brokers HOST:PORT", Short: "Create a profile", Args: app.Exactly("NAME"),
		Example: `  klamm profile create local --brokers localhost:9092
  klamm profile create prod -b kafka-1:9092,kafka-2:9092 --protect --colour red`,
		Long: "Create a profile from the brokers (-b) and client properties (-X) on the command line. Instead of\na secret, a property can name its source: file:PATH, env:NAME or cmd:COMMAND.",
	}
	dry := app.DryRunFlag(c)
	protect := c.Flags().Bool("protect", false, "require --confirm NAME for commands that delete something")
	colour := c.Flags().String("colour", "", "colour of the profile's name on a terminal: red, yellow, green or blue")
	registry := c.Flags().String("registry", "", "URL of the cluster's schema registry")
	workers := c.Flags().String("connect", "", "URLs of the cluster's Connect workers")
	sqlServers := c.Flags().String("sql", "", "URLs of the cluster's SQL servers, which then run the statements of klamm sql")
	use := c.Flags().Bool("use", false, "make it the current profile; the first one becomes that unless you add --use=false")
	force := c.Flags().Bool("force", false, "replace a profile with the same name")
	_ = c.RegisterFlagCompletionFunc("colour", app.CompleteValues("red", "yellow", "green", "blue"))
	c.RunE = withProfiles(a, func(all *app.Profiles, args []string) error {
		name := args[0]
		if name == "" || strings.ContainsAny(name, " \t\n/") {
			return app.Usage(c, "invalid profile name %q: spaces and slashes are not allowed", name)
		}
		if _, ok := all.All[name]; ok && !*force {
			return &failure.Error{Code: failure.CodeExists, What: "profile " + name + " exists already", Try: "--force, which replaces it"}
		}
		brokers, properties, err := a.Said()
		if err != nil {
			return err
		}
		p := app.Profile{Brokers: client.SplitBrokers(brokers), Registry: *registry, Properties: properties, Protect: *protect, Colour: *colour}
		p.Connect = *workers
		p.SQL = *sqlServers
		if err := p.Check(); err != nil {
			return app.Usage(c, "could not create profile %s: %s", name, err)
		}
		all.All[name] = p
		isFirst := len(all.All) == 1 && !c.Flags().Changed("use") && all.Current != name
		if *use || isFirst {
			all.Current = name
		}
		if *dry {
			a.Say("would create profile %s in %s", name, all.Path())
			if isFirst {
				a.Say("it would become the current profile, because it is the first; --use=false prevents that")
			}
			return nil
		}
		if err := all.Save(); err != nil {
			return err
		}
		a.Say("created profile %s", name)
		if all.Current == name {
			a.Say("it is now the current profile, which commands use by default")
		}
		if isFirst {
			a.Say("every command without -b or --profile now goes to %s, because this is your first profile",
				strings.Join(p.Brokers, ","))
			a.Say("to undo that: klamm profile use ''; to avoid it: --use=false")
		}
		return nil
	})
	return c
}

// show returns klamm profile show.
func show(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "show [NAME]", Short: "Show a profile without its secrets", ValidArgsFunction: complete(a),
		Example: "  klamm profile show          # the current profile\n  klamm profile show prod -o yaml",
		Args:    app.AtMostOne,
	}
	form := app.OutputFlag(c)
	c.RunE = withProfiles(a, func(all *app.Profiles, args []string) error {
		name := all.Current
		if len(args) == 1 {
			name = args[0]
		}
		if _, ok := all.All[name]; !ok {
			if name == "" {
				return &failure.Error{Code: failure.CodeNotFound, What: "there is no current profile", Try: "klamm profile use NAME"}
			}
			return missing(name, all)
		}
		return app.PrintPages(a, form, 1, table([]row{newRow(name, all)}), func(w io.Writer, r row) {
			t := app.NewTable(w)
			t.Row("profile", r.Name)
			t.Row("brokers", strings.Join(r.Brokers, ","))
			if r.Registry != "" {
				t.Row("registry", r.Registry)
			}
			if r.Connect != "" {
				t.Row("connect", r.Connect)
			}
			if r.SQL != "" {
				t.Row("sql", r.SQL)
			}
			t.Row("current", humanize.Yes(r.Current))
			t.Row("protect", humanize.Yes(r.Protect))
			t.Row("colour", humanize.OrDash(r.Colour))
			for _, kv := range pairs(r.Properties) {
				t.Row("-X", kv)
			}
			t.Row("file", all.Path())
			_ = t.Flush()
		})
	})
	return c
}

// edit returns klamm profile edit, which saves the edited file only if it is valid.
func edit(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "edit", Short: "Edit the profiles in $VISUAL or $EDITOR", Args: app.Exactly(),
		Example: "  klamm profile edit\n  EDITOR=nano klamm profile edit",
	}
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		path, text, err := editable(a)
		if err != nil {
			return err
		}
		editor := cmp.Or(a.Env("VISUAL"), a.Env("EDITOR"), "vi")
		dir, err := os.MkdirTemp("", "klamm-profile-*")
		if err != nil {
			return err
		}
		draft := filepath.Join(dir, "config.yaml")
		if err := os.WriteFile(draft, text, 0o600); err != nil {
			return err
		}
		run := exec.CommandContext(c.Context(), "sh", "-c", editor+` "$0"`, draft)
		run.Stdin, run.Stdout, run.Stderr = a.In, app.Unfiltered(a.Err), app.Unfiltered(a.Err)
		if err := run.Run(); err != nil {
			_ = os.RemoveAll(dir)
			return failure.Input(err, "the editor %s failed; nothing was changed", editor)
		}
		edited, err := app.ReadProfilesFile(draft)
		if err != nil {
			return err
		}
		if bytes.Equal(edited, text) {
			_ = os.RemoveAll(dir)
			a.Say("nothing was changed")
			return nil
		}
		if err := app.ParseProfiles(edited, &app.Profiles{}); err != nil {
			f := failure.Input(err, "the edited profiles are invalid; nothing was changed")
			f.Try = "your edits are in " + draft
			return f
		}
		defer os.RemoveAll(dir)
		if *dry {
			a.Say("would change %s", path)
			return nil
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			return failure.Input(err, "could not save the profiles")
		}
		if err := app.WriteFile(path, edited, 0o600); err != nil {
			return failure.Input(err, "could not save the profiles")
		}
		a.Say("changed %s", path)
		return nil
	}
	return c
}

// editable returns the profiles file as it is, even if it is invalid, or a first version.
func editable(a *app.App) (path string, text []byte, err error) {
	path = a.ProfilesPath()
	if path == "" {
		return "", nil, &failure.Error{Code: failure.CodeInput, What: "could not find the profiles", Why: "neither XDG_CONFIG_HOME nor HOME is set", Try: "set HOME"}
	}
	text, err = app.ReadProfilesFile(path)
	if err == nil {
		return path, text, nil
	}
	if !os.IsNotExist(err) {
		return "", nil, failure.Input(err, "could not read the profiles")
	}
	var b bytes.Buffer
	fmt.Fprintln(&b, "# Named clusters. properties are client properties with the names of librdkafka or Java.\n# Instead of a secret, write where it is: file:PATH, env:NAME or cmd:COMMAND.")
	enc := yaml.NewEncoder(&b)
	enc.SetIndent(2)
	err = enc.Encode(app.Profiles{Version: 1, Current: "local", All: map[string]app.Profile{"local": {Brokers: []string{app.DefaultBroker}}}})
	return path, b.Bytes(), err
}

// remove returns klamm profile delete.
func remove(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "delete NAME", Short: "Delete a profile", Args: app.Exactly("NAME"), ValidArgsFunction: complete(a),
		Example: "  klamm profile delete old\n  klamm profile delete old -y",
	}
	harm := app.HarmFlags(c)
	c.RunE = withProfiles(a, func(all *app.Profiles, args []string) error {
		if _, ok := all.All[args[0]]; !ok {
			return missing(args[0], all)
		}
		if *harm.DryRun {
			a.Say("would delete profile %s", args[0])
			return nil
		}
		if err := harm.Ask(a, args[0], "delete it"); err != nil {
			return err
		}
		delete(all.All, args[0])
		if all.Current == args[0] {
			all.Current = ""
		}
		if err := all.Save(); err != nil {
			return err
		}
		a.Say("deleted profile %s", args[0])
		return nil
	})
	return c
}

// withProfiles returns the RunE of a command that begins by reading the profiles.
func withProfiles(a *app.App, f func(all *app.Profiles, args []string) error) func(*cobra.Command, []string) error {
	return func(_ *cobra.Command, args []string) error {
		all, err := a.Profiles()
		if err != nil {
			return err
		}
		return f(all, args)
	}
}
