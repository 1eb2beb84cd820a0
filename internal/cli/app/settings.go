package app

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/manifest"
	"github.com/klamm/klamm/internal/client/settings"
)

// ConfigFlags holds the flags of a command that changes configuration: --set, --unset, --append and --subtract.
type ConfigFlags struct{ set, unset, add, subtract []string }

// AddConfigFlags adds the flags that change configuration to a command. values completes key=value, keys completes keys.
func AddConfigFlags(c *cobra.Command, values, keys Completion) *ConfigFlags {
	f := &ConfigFlags{}
	fs := c.Flags()
	fs.StringArrayVarP(&f.set, "set", "s", nil, "change a setting, as key=value (repeatable)")
	fs.StringArrayVar(&f.unset, "unset", nil, "reset a setting to its default (repeatable)")
	fs.StringArrayVar(&f.add, "append", nil, "add to a list, as key=value (repeatable)")
	fs.StringArrayVar(&f.subtract, "subtract", nil, "remove from a list, as key=value (repeatable)")
	for _, name := range []string{"set", "append", "subtract"} {
		_ = c.RegisterFlagCompletionFunc(name, values)
	}
	_ = c.RegisterFlagCompletionFunc("unset", keys)
	return f
}

// Changes returns the changes that the flags ask for, sorted by key. Each key may appear once.
func (f *ConfigFlags) Changes(c *cobra.Command) ([]settings.Change, error) {
	var changes []settings.Change
	for _, group := range []struct {
		flag string
		op   kmsg.IncrementalAlterConfigOp
		args []string
	}{
		{"set", kmsg.IncrementalAlterConfigOpSet, f.set},
		{"unset", kmsg.IncrementalAlterConfigOpDelete, f.unset},
		{"append", kmsg.IncrementalAlterConfigOpAppend, f.add},
		{"subtract", kmsg.IncrementalAlterConfigOpSubtract, f.subtract},
	} {
		for _, arg := range group.args {
			key, value, hasValue := strings.Cut(arg, "=")
			key = strings.TrimSpace(key)
			ch := settings.Change{Key: key, Op: group.op}
			switch unset := group.op == kmsg.IncrementalAlterConfigOpDelete; {
			case key == "":
				return nil, Usage(c, "--%s %s: the key is missing", group.flag, arg)
			case unset && hasValue:
				return nil, Usage(c, "--unset %s: expected a key without a value", arg)
			case !unset && !hasValue:
				return nil, Usage(c, "--%s %s: expected key=value", group.flag, arg)
			case !unset:
				ch.Value = new(manifest.WithoutUnit(key, value))
			}
			if slices.ContainsFunc(changes, func(other settings.Change) bool { return other.Key == key }) {
				return nil, Usage(c, "%s is changed twice", key)
			}
			changes = append(changes, ch)
		}
	}
	slices.SortStableFunc(changes, func(x, y settings.Change) int { return strings.Compare(x.Key, y.Key) })
	return changes, nil
}

// ConfigColumns returns the columns for a list of items that have a Row, after the caller's own columns.
func ConfigColumns[T any](row func(T) settings.Row, before ...Column[T]) []Column[T] {
	return append(before,
		Column[T]{Name: "key", Text: func(t T) string { return row(t).Key }},
		Column[T]{Name: "value", Text: func(t T) string { return row(t).Text() }},
		Column[T]{Name: "default", Text: func(t T) string {
			if r := row(t); r.Default != nil || r.IsDefault() {
				return settings.ValueText(r.Default, r.Sensitive)
			}
			return "-"
		}},
		Column[T]{Name: "source", Text: func(t T) string { return row(t).FromText() }},
		Column[T]{Name: "type", Wide: true, Text: func(t T) string { return humanize.OrDash(row(t).Type) }},
		Column[T]{Name: "documentation", Wide: true, Text: func(t T) string { return humanize.OrDash(row(t).Documentation) }},
	)
}
