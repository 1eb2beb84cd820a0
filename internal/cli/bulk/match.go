// Package bulk holds the subcommands of klamm topic that process many records: grep, sample, count, export, import and
// replay.
package bulk

import (
	"github.com/spf13/cobra"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// celHelp is the part of a command's help that explains --cel.
const celHelp = `A CEL expression (cel.dev) can use key, value, json (the parsed value), headers, topic, partition,
offset and timestamp. A record does not match if the expression fails, for example because a field
is missing.`

// addPatternFlags adds the flags to a command.
func addPatternFlags(m *records.Pattern, c *cobra.Command) {
	f := c.Flags()
	f.BoolVarP(&m.Regex, "regex", "e", false, "treat PATTERN as a regular expression")
	f.BoolVarP(&m.IgnoreCase, "ignore-case", "i", false, "ignore case")
	f.BoolVar(&m.Invert, "invert", false, "select records that do not match")
	f.StringVar(&m.CEL, "cel", "", "search with a CEL expression instead of PATTERN")
	f.StringSliceVar(&m.In, "in", nil, "search only in key, value or headers")
	_ = c.RegisterFlagCompletionFunc("in", app.CompleteValues(records.Places()...))
}

// sayFailures reports if an expression failed for some records. It is called after the last match.
func sayFailures(a *app.App, m *records.Matcher) {
	if n, first := m.Failures(); n > 0 {
		a.Say("the expression failed for %s: %s", humanize.Count(n, "record"), first)
	}
}
