package catalog

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/client/statelog"
)

// Mode says which changes a scope accepts.
type Mode string

// The modes.
const (
	ReadWrite Mode = "READWRITE"
	ReadOnly  Mode = "READONLY"
	// ReadOnlyOverride is ReadOnly, and wins over the modes of narrower scopes.
	ReadOnlyOverride Mode = "READONLY_OVERRIDE"
	// Import accepts schemas with their ids, and does not check their compatibility.
	Import Mode = "IMPORT"
)

var modes = []Mode{ReadWrite, ReadOnly, ReadOnlyOverride, Import}

// Mode returns the mode that is set for a scope itself. For the default context, that is the effective mode.
func (c *Catalog) Mode(scope string) (Mode, error) {
	effective := c.EffectiveMode(scope)
	if _, ok := c.modes[scope]; !ok && scope != "" && effective != ReadOnlyOverride {
		return "", Errorf(ModeNotConfigured, "%q has no mode of its own. Add defaultToGlobal=true to see the one that applies.", scope)
	}
	return effective, nil
}

// EffectiveMode returns the mode that applies to a scope.
func (c *Catalog) EffectiveMode(scope string) Mode {
	var mode Mode
	for _, s := range enclosingScopes(scope) {
		if c.modes[s] == ReadOnlyOverride {
			return ReadOnlyOverride
		}
		mode = cmp.Or(mode, c.modes[s])
	}
	return cmp.Or(mode, ReadWrite)
}

// ModeChange is a request for a mode.
type ModeChange struct {
	Mode Mode `json:"mode"`
	// Force allows Import for a scope that has versions.
	Force bool `json:"-"`
}

// SetMode decides on a new mode for a scope.
func (c *Catalog) SetMode(scope string, change ModeChange) ([]statelog.Record, error) {
	mode := change.Mode
	if !slices.Contains(modes, mode) {
		return nil, Errorf(InvalidMode, "Mode %q is invalid. Use one of %v.", change.Mode, modes)
	}
	if err := checkScope(scope); err != nil {
		return nil, err
	}
	if mode == Import && !change.Force && c.EffectiveMode(scope) != Import {
		for _, subject := range c.subjectsIn(scope) {
			if c.checkExists(subject, Live) == nil {
				return nil, Errorf(NotPermitted, "Mode %s needs a scope without versions. Import into a new context, or add force=true.", Import)
			}
		}
	}
	return []statelog.Record{newRecord(subjectKey(keyMode, scope), modeValue{scope, mode})}, nil
}

// DeleteMode decides on the deletion of a scope's mode, and returns that mode.
func (c *Catalog) DeleteMode(scope string) (Mode, []statelog.Record, error) {
	mode, ok := c.modes[scope]
	if !ok {
		return "", nil, Errorf(SubjectNotFound, "%q has no mode of its own.", scope)
	}
	return mode, []statelog.Record{tombstone(subjectKey(keyMode, scope))}, nil
}

func (c *Catalog) checkWritable(scope string) error {
	if mode := c.EffectiveMode(scope); mode == ReadOnly || mode == ReadOnlyOverride {
		return Errorf(NotPermitted, "The mode of %q is %s. Set the mode %s first.", cmp.Or(scope, DefaultContext), mode, ReadWrite)
	}
	return nil
}
