package connect

import (
	"context"
	"encoding/hex"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/service/connect/install"
	"github.com/klamm/klamm/internal/service/connect/install/maven"
)

func addPlugins(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "add [SET|ZIP|JAR|GROUP:ARTIFACT:VERSION]...",
		Short: "Install Java plugins or JDBC drivers on this machine",
		Long: "Install Java plugins, or libraries such as JDBC drivers, on this machine. They need Java 17 or later.\n" +
			"A set is a tested plugin with all that it needs; klamm connect plugins sets lists them.\n" +
			"The first use also fetches Apache's worker, which runs them. Without arguments, only that is installed.",
		Example: `  klamm connect plugins add iceberg avro
  klamm connect plugins add com.h2database:h2:2.3.232
  klamm connect plugins add vendor-connector-1.2.zip --kafka-home /opt/kafka`,
		Args: cobra.ArbitraryArgs,

		ValidArgsFunction: completeSources,
	}

	o := install.Options{Progress: a.Say}
	home := pluginDirFlag(a, c)
	dry := app.DryRunFlag(c)
	c.Flags().StringVar(&o.KafkaHome, "kafka-home", "", "use the worker of this Kafka installation, and fetch none")
	c.Flags().StringVar(&o.SHA256, "sha256", "", "the checksum that the file must have")
	c.Flags().StringVar(&o.Name, "name", "", "install under this name (default: the artifact's or file's)")
	c.Flags().StringVar(&o.Into, "into", "", "add libraries to this plugin only")
	c.Flags().StringSliceVar(&o.Exclude, "exclude", nil, "dependencies to leave out, as GROUP or GROUP:ARTIFACT")
	c.Flags().StringArrayVar(&o.Repositories, "repository", nil,
		"URL of a Maven repository, or central; repeatable (env KLAMM_MAVEN_REPOSITORIES; default: central)")

	c.RunE = func(c *cobra.Command, args []string) error {
		if err := checkAddFlags(c, o, args); err != nil {
			return err
		}
		o.DryRun = *dry
		if len(o.Repositories) == 0 {
			o.Repositories = strings.Fields(strings.ReplaceAll(a.Env("KLAMM_MAVEN_REPOSITORIES"), ",", " "))
		}

		ctx, cancel := a.Limit(c.Context())
		defer cancel()
		if _, err := install.FindJava(ctx); err != nil {
			return &failure.Error{Code: failure.CodeConfig, What: err.Error()}
		}

		changes, err := home().Add(ctx, args, o)
		if err != nil {
			return installFailure(err)
		}
		if len(changes) == 0 {
			a.Say("Apache's worker is already installed in %s", home().Dir)
		}
		for _, change := range changes {
			if change.Unchanged {
				a.Say("plugin %s %s is already installed in %s", change.Added.Name, change.Added.Version, home().Dir)
				continue
			}
			a.Say("%s %s", app.Verb(*dry, "added", "would add"), describeChange(change, home()))
		}
		return nil
	}
	return c
}

// completeSources offers the sets that begin with a word, or else archives. A shell cannot offer both.
func completeSources(_ *cobra.Command, _ []string, word string) (names []string, _ cobra.ShellCompDirective) {
	for _, s := range install.Sets() {
		if word != "" && strings.HasPrefix(s.Name, word) {
			names = append(names, s.Name)
		}
	}

	if len(names) > 0 {
		return names, cobra.ShellCompDirectiveNoFileComp
	}
	return []string{"zip", "jar", "gz", "tgz", "tar"}, cobra.ShellCompDirectiveFilterFileExt
}

type setRow struct {
	install.Set
	// Installed is the version on this machine, if any.
	Installed string `json:"installed"`
}

func listSets(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:     "sets",
		Short:   "List the tested Java plugins that add knows by name",
		Example: "  klamm connect plugins sets",
		Args:    cobra.NoArgs,
	}
	form := app.OutputFlag(c)
	home := pluginDirFlag(a, c)

	c.RunE = func(*cobra.Command, []string) error {
		installed, err := home().Installed()
		if err != nil {
			return installFailure(err)
		}

		l := app.List[setRow]{
			Columns: []app.Column[setRow]{{Name: "name"}, {Name: "version"}, {Name: "installed"}, {Name: "summary"}},
		}
		for _, s := range install.Sets() {
			row := setRow{Set: s}
			if i := slices.IndexFunc(installed, func(p install.Plugin) bool { return p.Source == s.Source() }); i >= 0 {
				row.Installed = installed[i].Version
			}
			l.Items = append(l.Items, row)
		}
		return app.PrintList(a, form, l)
	}
	return c
}

func removePlugins(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "remove NAME...",
		Short: "Remove Java plugins or libraries from this machine",
		Long:  "Remove Java plugins or libraries from this machine. Connectors that need them fail, and keep their offsets.",
		Example: `  klamm connect plugins remove iceberg
  klamm connect plugins remove debezium-connector-jdbc/h2   # a library in a plugin
  klamm connect plugins remove worker                       # Apache's worker`,
		Args: app.AtLeast("NAME"),
	}
	home := pluginDirFlag(a, c)
	dry := app.DryRunFlag(c)

	c.ValidArgsFunction = func(*cobra.Command, []string, string) (ids []string, _ cobra.ShellCompDirective) {
		installed, _ := home().Installed() // an error gives no words
		for _, p := range installed {
			ids = append(ids, p.ID())
		}
		return ids, cobra.ShellCompDirectiveNoFileComp
	}

	c.RunE = func(c *cobra.Command, args []string) (err error) {
		ctx, cancel := a.Limit(c.Context())
		defer cancel()

		if *dry {
			_, err = home().Folders(args...)
		} else {
			err = home().Remove(ctx, args...)
		}
		if err != nil {
			return installFailure(err)
		}
		a.Say("%s %s from %s", app.Verb(*dry, "removed", "would remove"), strings.Join(args, ", "), home().Dir)
		return nil
	}
	return c
}

// pluginDirFlag adds --dir. The function that it returns works once the flags are parsed.
func pluginDirFlag(a *app.App, c *cobra.Command) func() install.Home {
	dir := c.Flags().String("dir", "",
		"directory of Java plugins (env KLAMM_PLUGINS; default: klamm/plugins in your data directory)")

	return func() install.Home {
		if *dir != "" {
			return install.Home{Dir: *dir}
		}
		return install.HomeFrom(a.Env)
	}
}

func checkAddFlags(c *cobra.Command, o install.Options, args []string) error {
	sum, err := hex.DecodeString(o.SHA256)
	switch {
	case c.Flags().Changed("sha256") && (err != nil || len(sum) != 32):
		return app.Usage(c, "--sha256 needs a checksum of 64 hexadecimal digits")
	case (o.SHA256 != "" || o.Name != "") && len(args) != 1:
		return app.Usage(c, "--sha256 and --name need exactly one file or artifact")
	case o.Into != "" && len(args) == 0:
		return app.Usage(c, "--into needs a file or an artifact")
	}
	return nil
}

func describeChange(change install.Change, home install.Home) string {
	p := change.Added
	what := "plugin " + p.ID()
	switch {
	case p.Name == install.WorkerName && p.Source != "":
		what = "the worker of " + p.Source
	case p.Name == install.WorkerName:
		what = "Apache's worker"
	case p.Library:
		what = "library " + p.ID()
	}

	text := strings.TrimSpace(what+" "+p.Version) + " to " + home.Dir
	if change.Replaced != nil {
		text += ", in place of " + change.Replaced.Source
	}
	for _, class := range p.Connectors {
		text += "\n  " + class
	}
	for _, other := range change.Overlaps {
		text += "\nplugin " + other + " has the same connector, and Java uses the later version; remove one of them"
	}
	for _, warning := range change.Warnings {
		text += "\nwarning: " + warning
	}
	return text
}

func installFailure(err error) error {
	f := &failure.Error{Code: failure.CodeInput, What: err.Error()}
	switch {
	case errors.Is(err, context.Canceled):
		f.Code = failure.CodeStopped
	case errors.Is(err, context.DeadlineExceeded):
		f.Code = failure.CodeTimeout
	case errors.Is(err, maven.ErrNotFound):
		f.Code = failure.CodeNotFound
		f.Try = "check the coordinates, use --repository central --repository URL, or --exclude a dependency"
	case errors.Is(err, install.ErrNotInstalled), errors.Is(err, fs.ErrNotExist):
		f.Code = failure.CodeNotFound
	}
	return f
}
