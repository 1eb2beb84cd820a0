// Package transform has Connect's single message transforms and predicates, under the class names and with the keys of Kafka's,
// Debezium's, Confluent's and those of kafka-connect-transform-common.
package transform

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	transformPackage = "org.apache.kafka.connect.transforms."
	predicatePackage = transformPackage + "predicates."
)

// transform changes a record, and reports whether to keep it. It replaces what it changes and modifies no value or header in
// place, because the source may still use them.
type transform func(r *connect.Record) (keep bool, err error)

// predicate selects the records that a transform applies to.
type predicate func(r *connect.Record) bool

// Plugin describes a transform or a predicate.
type Plugin struct {
	connect.Definition
	// IsPredicate is set for a predicate.
	IsPredicate bool

	newTransform func(settings) (transform, error)
	newPredicate func(settings) (predicate, error)
}

// Plugins returns all transforms and predicates.
func Plugins() []Plugin { return slices.Clone(allPlugins()) }

var allPlugins = sync.OnceValue(func() []Plugin {
	return slices.Concat(
		castPlugins(), fieldPlugins(), flattenPlugins(), insertFieldPlugins(), timestampPlugins(), headerPlugins(), routerPlugins(),
		debeziumPlugins(), confluentPlugins(), commonPlugins(), predicatePlugins(),
	)
})

// Keys returns the keys of the transform or the predicate that a class names, or nil.
func Keys(class string) []connect.Key {
	for _, p := range allPlugins() {
		if p.isCalled(strings.TrimSpace(class)) {
			return slices.Concat(p.Keys, stepKeys(), []connect.Key{{Name: "type"}})
		}
	}

	return nil
}

func (p Plugin) isCalled(class string) bool { return class == p.Class || class == shortName(p.Class) }

// stepKeys returns the keys that every transform has.
func stepKeys() []connect.Key {
	return []connect.Key{{Name: "predicate"}, {Name: "negate", Type: connect.KeyBoolean}}
}

// Chain is the transforms of one task. It is not safe for concurrent use.
type Chain struct {
	// Warnings are about the keys of older versions.
	Warnings []string
	// Defaults replace nulls, one for each transform that does that.
	Defaults []*connect.Defaults
	// Warn gets the warnings of transforms about records. It is usually [connect.Env.Warn], and may be nil.
	Warn func(message string, args ...any)

	steps []step
	gaps  *unavailable.Detector
}

type step struct {
	alias, class string
	apply        transform
	selects      predicate // nil for all records
	negate       bool
	warnings     []string // each begins with a key, without its prefix
	defaults     *connect.Defaults
}

// Error says which transform has refused a record.
type Error struct {
	// Alias is the transform's name in the key "transforms", and Class is its class.
	Alias, Class string
	// Err is the reason.
	Err error
}

// Error names the transform and the reason.
func (e *Error) Error() string {
	return fmt.Sprintf("transform %s (%s): %v", e.Alias, shortName(e.Class), e.Err)
}

// Unwrap returns the reason.
func (e *Error) Unwrap() error { return e.Err }

// NewChain reads the keys "transforms" and "predicates" of a connector, and the keys below them. Its error joins a
// [*connect.KeyError] for each problem.
func NewChain(properties map[string]string) (*Chain, error) {
	config, _ := connect.Definition{Keys: unavailable.Keys()}.Parse(properties)
	var problems []error
	predicates := map[string]predicate{}
	for _, alias := range config.List("predicates") {
		prefix := "predicates." + alias + "."
		plugin, own, err := configure(config.Prefixed(prefix), true)
		if predicates[alias] = nil; err == nil {
			predicates[alias], err = plugin.newPredicate(settings{Config: own})
		}
		problems = append(problems, withPrefix(prefix, err)...)
	}
	chain := &Chain{gaps: unavailable.NewDetector(config)}
	for _, alias := range config.List("transforms") {
		if slices.ContainsFunc(chain.steps, func(s step) bool { return s.alias == alias }) {
			problems = append(problems, &connect.KeyError{Key: "transforms", Reason: fmt.Sprintf("%q is listed twice; rename one", alias)})
		}
		prefix := "transforms." + alias + "."
		s, err := chain.newStep(alias, config.Prefixed(prefix), predicates)
		chain.steps, problems = append(chain.steps, s), append(problems, withPrefix(prefix, err)...)
		for _, warning := range s.warnings {
			chain.Warnings = append(chain.Warnings, prefix+warning)
		}
		if s.defaults != nil {
			chain.Defaults = append(chain.Defaults, s.defaults)
		}
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	return chain, nil
}

func (c *Chain) newStep(alias string, properties map[string]string, predicates map[string]predicate) (s step, err error) {
	s.alias = alias
	plugin, config, err := configure(properties, false, stepKeys()...)
	if err != nil {
		return s, err
	}
	name, known := config.String("predicate"), false
	s.class, s.negate = plugin.Class, config.Bool("negate")
	if s.selects, known = predicates[name]; !known && (name != "" || s.negate) {
		return s, &connect.KeyError{Key: "predicate", Reason: fmt.Sprintf("%q is not listed in the key predicates", name)}
	}
	s.warnings = config.Warnings()
	if config.Bool(keyUseDefaults) {
		s.defaults = &connect.Defaults{Remedy: "transforms." + alias + "." + keyUseDefaults + "=false"}
	}
	s.apply, err = plugin.newTransform(settings{Config: config, defaults: s.defaults, gaps: c.gaps, warn: c.warner(alias)})
	return s, err
}

func (c *Chain) warner(alias string) func(text string) {
	var tally connect.Tally[string]
	return func(text string) {
		if count, due := tally.Add(text); due && c.Warn != nil {
			c.Warn("a transform "+text, "event", "connect_transform_lossy", "transform", alias, "count", count)
		}
	}
}

// configure finds the plugin that the key "type" names, and checks its keys.
func configure(properties map[string]string, isPredicate bool, more ...connect.Key) (Plugin, connect.Config, error) {
	class := strings.TrimSpace(properties["type"])
	var known []string
	for _, p := range allPlugins() {
		if p.IsPredicate != isPredicate {
			continue
		}
		if p.isCalled(class) {
			p.Keys = slices.Concat(p.Keys, more)
			config, err := p.Parse(properties)
			return p, config, err
		}

		// The other packages would make the message too long to read.
		isOther := strings.HasPrefix(p.Class, commonPackage) || strings.HasPrefix(p.Class, confluentPackage)
		if !isOther || strings.HasPrefix(class, strings.TrimSuffix(p.Class, shortName(p.Class))) {
			known = append(known, shortName(p.Class))
		}
	}
	reason := fmt.Sprintf("the class %q is unknown; use one of %s", class, strings.Join(slices.Sorted(slices.Values(known)), ", "))
	return Plugin{}, connect.Config{}, &connect.KeyError{Key: "type", Reason: reason}
}

func shortName(class string) string { return class[strings.LastIndexByte(class, '.')+1:] }

// withPrefix returns the key errors in err with their full keys.
func withPrefix(prefix string, err error) (problems []error) {
	switch err := err.(type) {
	case nil:
	case *connect.KeyError:
		problems = append(problems, &connect.KeyError{Key: prefix + err.Key, Reason: err.Reason})
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			problems = append(problems, withPrefix(prefix, inner)...)
		}
	default:
		problems = append(problems, &connect.KeyError{Key: prefix + "type", Reason: err.Error()})
	}
	return problems
}

// Apply transforms a record, and reports whether to keep it. An [*Error] means that the record is bad. Any other error is the
// fault of the settings, so the task must not skip the record.
func (c *Chain) Apply(r *connect.Record) (keep bool, err error) {
	for _, s := range c.steps {
		if s.selects != nil && s.selects(r) == s.negate {
			continue
		}

		keep, err := s.apply(r)
		if missed, ok := errors.AsType[*missedField](err); ok {
			return false, fmt.Errorf("transform %s (%s) would hide nothing in topic %s: %w", s.alias, shortName(s.class), r.Topic, missed)
		}
		if err != nil {
			return false, &Error{Alias: s.alias, Class: s.class, Err: err}
		}
		if !keep {
			return false, nil
		}
	}
	return true, nil
}
