package spec

import (
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/secrets"
)

// maxTypos is the most letters in which a misspelt key differs from the intended one.
const maxTypos = 2

// ShownWarnings returns Warnings without passwords and the values of config providers.
func (c *Connector) ShownWarnings() []string {
	shown := []string{}
	for _, warning := range c.Warnings {
		shown = append(shown, c.scrubber.Scrub(warning))
	}
	return shown
}

// unknownKey returns the warning about a key that none of keys defines.
func unknownKey(prefix, name string, keys []connect.Key) string {
	suggestion, least := "", maxTypos+1
	for _, key := range keys {
		if d := config.Distance(strings.ToLower(name), key.Name, least); d < least && !strings.HasSuffix(key.Name, "*") {
			suggestion, least = "; did you mean "+prefix+key.Name+"?", d
		}
	}
	return prefix + name + " is unknown and ignored" + suggestion
}

// uses reports whether a connector reads a key that it does not define.
func uses(definition connect.Definition, name, value string) bool {
	if definition.CheckUndefined == nil {
		return false
	}

	used, _ := definition.CheckUndefined(name, value) // Parse has reported the error
	return used
}

// warnOfUnresolved warns of a value that is still a reference after expansion. It ignores a value with other text around the
// reference, which may be a password that only looks like one.
func (c *Connector) warnOfUnresolved(key, value string) {
	if value = strings.TrimSpace(value); slices.Contains(secrets.References(value), value) {
		provider, _, _ := strings.Cut(strings.TrimPrefix(value, "${"), ":")
		c.Warnings = append(c.Warnings, fmt.Sprintf("%s refers to the config provider %s, which the worker lacks, so its text is used "+
			"as it is; set config.providers in the worker's file", key, provider))
	}
}
