package kafka

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/klamm/klamm/internal/cli/app"
)

// options are the options of a tool and the values from the command line. pflag describes them and holds the values, but
// parse reads them.
type options struct {
	tool  tool
	flags *pflag.FlagSet
	words *[]string // the words that belong to no option
}

// newOptions returns the options of a tool, including those that all tools share.
func (t tool) newOptions() options {
	f := pflag.NewFlagSet(t.name, pflag.ContinueOnError)
	f.Bool("help", false, "Print this text.")
	f.Bool("version", false, "Print the version.")
	if !t.local {
		f.String("bootstrap-server", "", "The `brokers` to connect to, host:port[,host:port].")
	}
	t.options(f)
	return options{t, f, new([]string)}
}

// clientConfig defines the option that names a file of properties for an administrative client.
func clientConfig(f *pflag.FlagSet) {
	f.String("command-config", "", "A `file` of properties for the client.")
}

// optional makes an option's argument optional. Without one, its value is alone.
func optional(f *pflag.FlagSet, name, alone string) { f.Lookup(name).NoOptDefVal = alone }

// parse reads a command line as Kafka's tools do (jopt-simple): --option value, --option=value and -option value are
// the same, words that belong to no option are ignored, -- ends the options, and an option with an argument takes the
// next word, whatever it looks like. Beyond that, the beginning of a name stands for the only option that has it.
// bad is an argument that its option does not accept; --help takes precedence over it.
func (o options) parse(args []string) (bad, err error) {
	for len(args) > 0 && args[0] != "--" {
		arg := args[0]
		args = args[1:]
		if !looksLikeOption(arg) {
			*o.words = append(*o.words, arg)
			continue
		}
		name, value, _ := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		f, err := o.find(name)
		if err != nil {
			return nil, err
		}
		_, list := f.Value.(pflag.SliceValue)
		switch {
		case f.NoOptDefVal == "true": // no argument
			value = "true"
		case value != "":
		case len(args) > 0 && (f.NoOptDefVal == "" || !looksLikeOption(args[0])):
			value, args = args[0], args[1:]
		case f.NoOptDefVal != "":
			value = f.NoOptDefVal
		default:
			return nil, saysf("Option %s requires an argument", f.Name)
		}
		if f.Changed && !list && f.NoOptDefVal != "true" && bad == nil {
			bad = saysf("Found multiple arguments for option %s, but you asked for only one", f.Name)
		}
		if o.flags.Set(f.Name, value) != nil && bad == nil {
			bad = saysf("Cannot parse argument '%s' of option %s", value, f.Name)
		}
		for o.tool.greedy && list && len(args) > 0 && !looksLikeOption(args[0]) {
			_ = o.flags.Set(f.Name, args[0]) // any text will do
			args = args[1:]
		}
	}
	return bad, nil
}

// find returns the option with a name, or with a name that begins like this.
func (o options) find(name string) (*pflag.Flag, error) {
	if now, ok := o.tool.old[name]; ok {
		name = now
	}
	if f := o.flags.Lookup(name); f != nil {
		return f, nil
	}
	var near []*pflag.Flag
	o.flags.VisitAll(func(f *pflag.Flag) {
		if len(name) > 1 && strings.HasPrefix(f.Name, name) {
			near = append(near, f)
		}
	})
	switch {
	case len(near) != 1 && o.tool.verbs != nil:
		return nil, saysf("unrecognized arguments: '--%s'", name)
	case len(near) != 1:
		return nil, saysf("%s is not a recognized option", name)
	}
	return near[0], nil
}

// looksLikeOption reports whether a word begins like an option.
func looksLikeOption(arg string) bool { return len(arg) > 1 && arg[0] == '-' }

// has reports whether an option was given.
func (o options) has(name string) bool { return o.flags.Changed(name) }

// given returns the names that were given on the command line.
func (o options) given(names ...string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(n string) bool { return !o.has(n) })
}

// hasAny reports whether any of the options was given.
func (o options) hasAny(names ...string) bool { return len(o.given(names...)) > 0 }

// text returns the argument of an option, or its default.
func (o options) text(name string) string { return o.flags.Lookup(name).Value.String() }

// all returns the arguments of an option that can be repeated.
func (o options) all(name string) []string {
	return o.flags.Lookup(name).Value.(pflag.SliceValue).GetSlice()
}

// number returns the argument of an option that takes a whole number, which parse has checked.
func (o options) number(name string) int64 {
	n, _ := strconv.ParseInt(o.text(name), 10, 64)
	return n
}

// need rejects a command line without the given options.
func (o options) need(names ...string) error {
	for _, n := range names {
		if !o.has(n) {
			return usagef("Missing required argument \"[%s]\"", n)
		}
	}
	return nil
}

// oneOf rejects a command line that does not have exactly one of the options.
func (o options) oneOf(names ...string) error {
	if len(o.given(names...)) != 1 {
		return usagef("Exactly one of the following arguments is required: %s", bracketed(names))
	}
	return nil
}

// not rejects options that cannot be combined with another one.
func (o options) not(used string, others ...string) error {
	for _, other := range o.given(others...) {
		if other != used && o.has(used) {
			return usagef("Option \"[%s]\" can't be used with option \"[%s]\"", used, other)
		}
	}
	return nil
}

// bracketed lists options as Java's tools do: [a], [b].
func bracketed(names []string) string { return "[" + strings.Join(names, "], [") + "]" }

// printHelp writes the examples and the options.
func (o options) printHelp(w io.Writer) {
	fmt.Fprintf(w, "%s\n\nExamples\n%s\n\nUsage\n  klamm %s [OPTION]...\n\n", o.tool.about, o.tool.example, o.tool.name)
	o.printOptions(w)
}

// printOptions writes the options, at the left margin as Apache's tools do.
func (o options) printOptions(w io.Writer) {
	const margin = "      " // pflag's room for one-letter names

	// pflag offers a value for a switch whose type says that it is one, and Apache's switches take none.
	type plainValue struct{ pflag.Value }
	plain := pflag.NewFlagSet("", pflag.ContinueOnError)
	o.flags.VisitAll(func(f *pflag.Flag) {
		shown := *f
		if f.Value.Type() == "bool" {
			shown.Value = plainValue{f.Value}
		}
		plain.AddFlag(&shown)
	})

	usages := strings.ReplaceAll("\n"+plain.FlagUsagesWrapped(100), "\n"+margin, "\n")
	fmt.Fprintf(w, "Option  Description\n------  -----------%s", usages)
}

// complete completes the names of options, and topics and groups after the options that take them.
func (o options) complete(a *app.App) app.Completion {
	return func(c *cobra.Command, args []string, begun string) ([]string, cobra.ShellCompDirective) {
		if len(args) > 0 && !strings.HasPrefix(begun, "-") {
			b := *a
			if _, err := o.parse(args[:len(args)-1]); err == nil && o.has("bootstrap-server") {
				b.SetConnection(o.text("bootstrap-server"), nil)
			}
			switch args[len(args)-1] {
			case "--topic":
				return b.CompleteTopics()(c, nil, begun)
			case "--group":
				return b.CompleteGroups()(c, nil, begun)
			}
		}
		var words []string
		o.flags.VisitAll(func(f *pflag.Flag) {
			if strings.HasPrefix("--"+f.Name, begun) && !f.Hidden {
				words = append(words, "--"+f.Name+"\t"+f.Usage)
			}
		})
		return words, cobra.ShellCompDirectiveDefault
	}
}
