package catalog

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client/statelog"
)

// The compatibility policies, which affect only JSON Schema.
const (
	strict  = "STRICT"
	lenient = "LENIENT"
)

// Config holds the settings of a scope. A scope is a subject, a context (":.test:"), the default context (""), or all contexts
// (":.__GLOBAL:"). A zero field is not set.
type Config struct {
	Alias            *string         `json:"alias,omitempty"` // the subject that this one stands for
	Normalize        *bool           `json:"normalize,omitempty"`
	ValidateFields   *bool           `json:"validateFields,omitempty"`
	Level            Level           `json:"compatibilityLevel,omitempty"`
	Policy           string          `json:"compatibilityPolicy,omitempty"`
	Group            string          `json:"compatibilityGroup,omitempty"` // only versions that agree in this metadata property are compared
	DefaultMetadata  *Metadata       `json:"defaultMetadata,omitempty"`
	OverrideMetadata *Metadata       `json:"overrideMetadata,omitempty"`
	DefaultRuleSet   json.RawMessage `json:"defaultRuleSet,omitempty"`
	OverrideRuleSet  json.RawMessage `json:"overrideRuleSet,omitempty"`
}

// Config returns what is set for a scope itself. For the default context, that is the effective config.
func (c *Catalog) Config(scope string) (Config, error) {
	if scope == "" {
		return c.EffectiveConfig(scope), nil
	}
	config, ok := c.configs[scope]
	if !ok {
		return config, Errorf(LevelNotConfigured, "%q has no config of its own. Add defaultToGlobal=true to see the one that applies.", scope)
	}
	return config, nil
}

// EffectiveConfig returns the config that applies to a scope. Each field comes from the narrowest scope that sets it.
func (c *Catalog) EffectiveConfig(scope string) Config {
	config := Config{Alias: c.configs[scope].Alias}
	for _, s := range enclosingScopes(scope) {
		fallback := c.configs[s]
		fallback.Alias = nil
		config = config.or(fallback)
	}
	config.Level = cmp.Or(config.Level, c.defaultLevel)
	return config
}

// ResolveAlias returns the subject that a subject is an alias for, or the subject itself.
func (c *Catalog) ResolveAlias(subject string) string {
	if alias := c.configs[subject].Alias; alias != nil && *alias != "" {
		context, _ := Split(subject)
		return Qualify(context, *alias)
	}
	return subject
}

// SetConfig decides on a change of the fields that are set in change.
func (c *Catalog) SetConfig(scope string, change Config) (records []statelog.Record, err error) {
	if change.Level != "" {
		if change.Level, err = ParseLevel(string(change.Level)); err != nil {
			return nil, err
		}
	}
	switch change.Policy = strings.ToUpper(change.Policy); {
	case !slices.Contains([]string{"", strict, lenient}, change.Policy):
		return nil, Errorf(InvalidLevel, "Compatibility policy %q is invalid. Use %s or %s.", change.Policy, strict, lenient)
	case hasRules(change.DefaultRuleSet):
		return nil, refuseRules("defaultRuleSet")
	case hasRules(change.OverrideRuleSet):
		return nil, refuseRules("overrideRuleSet")
	case change.ValidateFields != nil && *change.ValidateFields:
		return nil, Errorf(NotPermitted, "validateFields is not supported: this registry has no data contracts. Remove it.")
	}
	if err := cmp.Or(
		checkScope(scope), change.DefaultMetadata.check("defaultMetadata"), change.OverrideMetadata.check("overrideMetadata"), c.checkWritable(scope),
	); err != nil {
		return nil, err
	}
	return []statelog.Record{newRecord(subjectKey(keyConfig, scope), configValue{scope, change.or(c.configs[scope])})}, nil
}

// DeleteConfig decides on the deletion of a scope's config, and returns that config.
func (c *Catalog) DeleteConfig(scope string) (Config, []statelog.Record, error) {
	config, err := c.Config(scope)
	if err != nil {
		return config, nil, Errorf(SubjectNotFound, "%q has no config of its own.", scope)
	}
	if _, ok := c.configs[scope]; !ok {
		return config, nil, nil
	}
	if err := c.checkWritable(scope); err != nil {
		return config, nil, err
	}
	return config, []statelog.Record{tombstone(subjectKey(keyConfig, scope))}, nil
}

// or returns the config with the fields that it lacks taken from fallback.
func (c Config) or(fallback Config) Config {
	c.Alias = cmp.Or(c.Alias, fallback.Alias)
	c.Normalize = cmp.Or(c.Normalize, fallback.Normalize)
	c.ValidateFields = cmp.Or(c.ValidateFields, fallback.ValidateFields)
	c.Level = cmp.Or(c.Level, fallback.Level)
	c.Policy = cmp.Or(c.Policy, fallback.Policy)
	c.Group = cmp.Or(c.Group, fallback.Group)
	c.DefaultMetadata = cmp.Or(c.DefaultMetadata, fallback.DefaultMetadata)
	c.OverrideMetadata = cmp.Or(c.OverrideMetadata, fallback.OverrideMetadata)
	if isAbsent(c.DefaultRuleSet) {
		c.DefaultRuleSet = fallback.DefaultRuleSet
	}
	if isAbsent(c.OverrideRuleSet) {
		c.OverrideRuleSet = fallback.OverrideRuleSet
	}
	return c
}

func isAbsent(value json.RawMessage) bool { return len(value) == 0 || string(value) == "null" }

// enclosingScopes returns the scopes whose settings apply to a scope, the narrowest first.
func enclosingScopes(scope string) []string {
	context, _ := Split(scope)
	return []string{scope, Qualify(context, ""), Qualify(globalContext, "")}
}
