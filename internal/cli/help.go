package cli

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
)

// help writes the help of a command: description, examples, usage, subcommands and flags. top lists the commands of the
// root in the order in which to show them.
func help(c *cobra.Command, top []*cobra.Command) {
	w := c.OutOrStdout()
	text := cmp.Or(c.Long, c.Short)
	fmt.Fprintln(w, strings.TrimSpace(text))
	if c.HasExample() {
		fmt.Fprintf(w, "\nExamples\n%s\n", strings.TrimRight(c.Example, "\n"))
	}
	fmt.Fprint(w, "\nUsage\n")
	switch {
	case !c.HasParent():
		fmt.Fprintf(w, "  %s COMMAND\n", c.CommandPath())
		for _, g := range c.Groups() {
			section(w, g, top)
		}
	case c.HasAvailableSubCommands():
		if !isNoun(c) {
			fmt.Fprintf(w, "  %s\n", c.UseLine())
		}
		fmt.Fprintf(w, "  %s COMMAND\n", c.CommandPath())
		list(w, "Commands", c.Commands())
	default:
		fmt.Fprintf(w, "  %s\n", c.UseLine())
	}
	if f := c.LocalFlags(); f.HasAvailableFlags() {
		fmt.Fprintf(w, "\nFlags\n%s", usages(f, app.TerminalWidth(w)))
	}
	if c.HasParent() {
		fmt.Fprintf(w, "\n%s --help lists the global flags, such as --brokers and --timeout.\n", c.Root().Name())
	}
}

// isNoun reports whether a command has subcommands, and no arguments of its own.
func isNoun(c *cobra.Command) bool { return c.HasSubCommands() && c.Use == c.Name() }

// section lists the commands of a group. Those that few people need are listed by name only.
func section(w io.Writer, g *cobra.Group, all []*cobra.Command) {
	var members []*cobra.Command
	var names []string
	for _, c := range all {
		if c.GroupID == g.ID {
			members = append(members, c)
			names = append(names, c.Name())
		}
	}
	if g.ID != compat && g.ID != other {
		list(w, g.Title, members)
		return
	}
	const width = 78
	fmt.Fprintf(w, "\n%s\n  %s\n", g.Title, strings.Join(app.BreakWords(strings.Join(names, ", "), width), "\n  "))
}

// list writes commands, a line each.
func list(w io.Writer, title string, all []*cobra.Command) {
	width := 0
	for _, c := range all {
		width = max(width, len(c.Name()))
	}
	fmt.Fprintf(w, "\n%s\n", title)
	for _, c := range all {
		if c.IsAvailableCommand() {
			fmt.Fprintf(w, "  %-*s  %s\n", width, c.Name(), c.Short)
		}
	}
}

// usages returns the flags as pflag describes them, with plain names for their types and without defaults that mean that
// the flag is not set. It breaks lines at width, if that is not 0.
func usages(f *pflag.FlagSet, width int) string {
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	f.VisitAll(func(f *pflag.Flag) {
		shown := *f
		shown.Value = plainValue{f.Value}
		if !hasDefault(f) {
			shown.DefValue = ""
		}
		plain.AddFlag(&shown)
	})
	return plain.FlagUsagesWrapped(width)
}

// hasDefault reports whether a flag has a default other than a value that means that it is not set.
func hasDefault(f *pflag.Flag) bool {
	return f.DefValue != "-1" && f.DefValue != "[]" && f.DefValue != "0s"
}

// plainValue is a value whose type has the name that people know.
type plainValue struct{ pflag.Value }

// Type implements pflag.Value.
func (v plainValue) Type() string {
	switch t := v.Value.Type(); t {
	case "stringArray", "strings", "stringSlice":
		return "string"
	case "int16", "int32", "int32Slice", "uint":
		return "int"
	default:
		return t
	}
}

// helpCommand returns klamm help COMMAND. It refuses an unknown command, for which cobra's own shows the parent's help.
func helpCommand() *cobra.Command {
	c := &cobra.Command{Use: "help [COMMAND]", Short: "Show the help of a command", Example: "  klamm help topic create"}
	c.RunE = func(c *cobra.Command, args []string) error {
		of, rest, err := c.Root().Find(args)
		if err != nil || of == nil {
			of, rest = c.Root(), args
		}
		if len(rest) > 0 {
			return app.OnlySubcommands(of, rest)
		}
		return of.Help()
	}
	c.ValidArgsFunction = func(c *cobra.Command, args []string, begun string) (words []string, _ cobra.ShellCompDirective) {
		if of, rest, err := c.Root().Find(args); err == nil && len(rest) == 0 {
			for _, sub := range of.Commands() {
				if sub.IsAvailableCommand() && strings.HasPrefix(sub.Name(), begun) {
					words = append(words, sub.Name()+"\t"+sub.Short)
				}
			}
		}
		return words, cobra.ShellCompDirectiveNoFileComp
	}
	return c
}
