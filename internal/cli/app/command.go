package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// Noun returns a command that only has subcommands. plural is an optional second name; without a subcommand, it means
// list.
func Noun(use, plural, short, example string, verbs ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: use, Short: short, Example: example, Args: cobra.ArbitraryArgs, RunE: OnlySubcommands}
	if plural != "" {
		c.Aliases = []string{plural}
	}
	c.AddCommand(verbs...)
	return c
}

// Plural inserts the subcommand list after the plural of a noun: klamm topics -o json means klamm topic list -o json.
func Plural(root *cobra.Command, args []string) []string {
	noun, _, err := root.Find(args)
	if err != nil {
		return args
	}
	for i, word := range args {
		if noun.HasAlias(word) && (i+1 == len(args) || strings.HasPrefix(args[i+1], "-")) {
			return slices.Insert(slices.Clone(args), i+1, "list")
		}
	}
	return args
}

// OnlySubcommands runs a command that only has subcommands: it shows the help, or refuses an unknown subcommand.
func OnlySubcommands(c *cobra.Command, args []string) error {
	if len(args) == 0 {
		return c.Help()
	}
	f := Usage(c, "%s has no command %q", c.CommandPath(), args[0])
	c.SuggestionsMinimumDistance = 2
	if near := c.SuggestionsFor(args[0]); len(near) > 0 {
		f.Try = c.CommandPath() + " " + near[0]
	}
	return f
}

// Exactly requires one argument for each name.
func Exactly(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		if len(args) < len(names) {
			return Usage(c, "%s is missing", names[len(args)])
		}
		if len(args) > len(names) {
			return Usage(c, "unexpected argument %q", args[len(names)])
		}
		return nil
	}
}

// AtMostOne allows no more than one argument.
func AtMostOne(c *cobra.Command, args []string) error {
	if len(args) > 1 {
		return Usage(c, "unexpected argument %q", args[1])
	}
	return nil
}

// AtLeast requires one argument for each name, and allows more.
func AtLeast(names ...string) cobra.PositionalArgs {
	return func(c *cobra.Command, args []string) error {
		return Exactly(names...)(c, args[:min(len(args), len(names))])
	}
}

// changes is the annotation of commands that change a cluster, files or settings. A test requires --dry-run of them.
const changes = "changes"

// Changes reports whether c changes something: it has the flags of DryRunFlag or HarmFlags.
func Changes(c *cobra.Command) bool { return c.Annotations[changes] != "" }

// Destroys reports whether c has the flags of HarmFlags.
func Destroys(c *cobra.Command) bool {
	return c.Flags().Lookup(confirmFlag) != nil && c.Annotations[mayLose] == ""
}

// DryRunFlag adds --dry-run to a command that changes something. With the flag, the command only reports what it would
// do, as far as the broker can tell.
func DryRunFlag(c *cobra.Command) *bool {
	if c.Annotations == nil {
		c.Annotations = map[string]string{}
	}
	c.Annotations[changes] = "yes"
	return c.Flags().Bool("dry-run", false, "show what would be done, without doing it")
}

// Verb returns did, or would in a dry run.
func Verb(dry bool, did, would string) string {
	if dry {
		return would
	}
	return did
}
