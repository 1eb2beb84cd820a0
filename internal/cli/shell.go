package cli

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
)

// shells are the shells that completion supports.
var shells = [...]string{"bash", "zsh", "fish", "powershell"}

// completion returns klamm completion.
func completion(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "completion SHELL", Short: "Print the completion script for bash, zsh, fish or powershell", Args: app.Exactly("SHELL"), ValidArgs: shells[:],
		Example: `  source <(klamm completion bash)      # also in ~/.bashrc, for new shells
  klamm completion zsh > "${fpath[1]}/_klamm"
  klamm completion fish > ~/.config/fish/completions/klamm.fish`,
		Long: "Print the completion script for a shell. It completes commands and flags, and the topics,\ngroups and settings of the cluster.",
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		root := c.Root()
		switch args[0] {
		case "bash":
			return root.GenBashCompletionV2(a.Out, true)
		case "zsh":
			return root.GenZshCompletion(a.Out)
		case "fish":
			return root.GenFishCompletion(a.Out, true)
		case "powershell":
			return root.GenPowerShellCompletionWithDesc(a.Out)
		}
		return app.Usage(c, "no completion for %q; the shells are %s", args[0], strings.Join(shells[:], ", "))
	}
	return c
}

// man returns klamm man.
func man(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "man --dir DIR", Short: "Write a manual page for each command", Args: app.Exactly(),
		Example: "  klamm man --dir /usr/local/share/man/man1\n  klamm man --dir /tmp/man && man /tmp/man/klamm-topic-create.1",
	}
	dir := c.Flags().String("dir", "", "directory to write to")
	dry := app.DryRunFlag(c)
	c.RunE = func(c *cobra.Command, _ []string) error {
		if *dir == "" {
			return app.Usage(c, "--dir is missing")
		}
		pages := 0
		var visit func(*cobra.Command)
		visit = func(c *cobra.Command) {
			pages++
			c.LocalFlags().VisitAll(func(f *pflag.Flag) {
				if !hasDefault(f) {
					f.DefValue = ""
				}
			})
			for _, sub := range c.Commands() {
				if sub.IsAvailableCommand() {
					visit(sub)
				}
			}
		}
		visit(c.Root())
		if *dry {
			a.Say("would write %s to %s", humanize.Count(pages, "page"), *dir)
			return nil
		}
		if err := os.MkdirAll(*dir, 0o755); err != nil {
			return failure.Input(err, "could not create %s", *dir)
		}
		// The date of the release, so that the same binary always writes the same pages.
		released := time.Date(2026, 11, 21, 0, 0, 0, 0, time.UTC)
		root := c.Root()
		root.DisableAutoGenTag = true
		if err := doc.GenManTree(root, &doc.GenManHeader{Title: "KLAMM", Section: "1", Date: &released, Source: "klamm " + app.Version, Manual: "Klamm"}, *dir); err != nil {
			return failure.Input(err, "could not write the pages to %s", *dir)
		}
		a.Say("wrote %s to %s", humanize.Count(pages, "page"), *dir)
		return nil
	}
	return c
}

// otherName returns the command that the program's name selects: kafka-topics for kafka-topics.sh. It is empty for klamm.
func otherName(root *cobra.Command, program string) string {
	name := filepath.Base(program)
	for _, ending := range []string{".exe", ".sh", ".bat"} {
		name = strings.TrimSuffix(name, ending)
	}
	for _, c := range root.Commands() {
		if c.GroupID == compat && c.Name() == name {
			return name
		}
	}
	return ""
}
