package recordcmd

import (
	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/match"
)

// CELHelp is the part of a command's help that explains --cel.
const CELHelp = `A CEL expression (cel.dev) can use key, value, json (the parsed value), headers, topic, partition,
offset and timestamp. A record does not match if the expression fails, for example because a field
is missing.`

// SayFailures reports if an expression failed for some records. It is called after the last match.
func SayFailures(a *app.App, m *match.Matcher) {
	if n, first := m.Failures(); n > 0 {
		a.Say("the expression failed for %s: %s", humanize.Count(n, "record"), first)
	}
}
