package spec

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/process/version"
	"github.com/klamm/klamm/internal/service/connect/transform"
	"github.com/klamm/klamm/internal/service/secrets"
)

// Connector is the checked configuration of a connector or of one of its tasks. Its converters and transforms serve one task.
type Connector struct {
	// Name is the connector's name.
	Name string
	// Plugin is the implementation.
	Plugin connect.Connector
	// Config holds the worker's keys for a connector and the plugin's own, with references resolved.
	Config connect.Config
	// Key, Value and Header convert the parts of a record.
	Key, Value, Header Converter
	// Transforms changes records.
	Transforms *transform.Chain
	// ExactlyOnce says that a source commits its records and offsets in transactions.
	ExactlyOnce bool
	// Warnings are about keys that were ignored.
	Warnings []string
	// Worker is the worker's configuration.
	Worker *Worker

	trusted  bool
	scrubber secrets.Scrubber
	groups   []topicGroup
	mistakes []mistake
	defaults []*connect.Defaults // of the converters
}

// Converter is a converter with the class that names it.
type Converter struct {
	convert.Converter
	// Class is the class as it is configured.
	Class string
}

// Parse checks the configuration of a connector. Its error joins a *connect.KeyError for each problem, and shows no secret. It does
// no I/O, except for config providers.
func (w *Worker) Parse(raw map[string]string) (*Connector, error) { return w.ParseTask(raw, raw) }

// ParseTask is like Parse for a task of the connector whose configuration is of.
func (w *Worker) ParseTask(of, raw map[string]string) (*Connector, error) {
	if err := checkKeyCount(of); err != nil {
		return nil, err
	}

	c := w.newConnector(of)
	values, problems := c.resolve(raw)
	var err error
	if c.Plugin, err = w.Find(strings.TrimSpace(values["connector.class"])); err != nil {
		problems = append(problems, &connect.KeyError{Key: "connector.class", Reason: err.Error()})
	}
	if len(problems) == 0 {
		problems = checkLimits(values)
	}
	if len(problems) == 0 {
		problems = c.parse(values)
	}
	if len(problems) > 0 {
		w.suggestPlugin(of, problems)
	}
	var errs []error
	for _, p := range problems {
		errs = append(errs, &connect.KeyError{Key: cmp.Or(p.Key, "connector.class"), Reason: c.Scrub(p.Reason)})
	}
	if len(errs) > 0 {
		// A misspelled key often explains why another is missing.
		for _, m := range c.mistakes {
			if !m.leaks {
				errs = append(errs, &m.KeyError)
			}
		}
		return nil, errors.Join(errs...)
	}
	return c, nil
}

func (w *Worker) newConnector(raw map[string]string) *Connector {
	trusted := slices.ContainsFunc(w.Trusted, func(trusted map[string]string) bool { return maps.Equal(trusted, raw) })
	return &Connector{Worker: w, trusted: trusted}
}

// IsTrusted reports whether the configuration is one of [Worker.Trusted].
func (c *Connector) IsTrusted() bool { return c.trusted }

// Env returns the environment for calls of the plugin.
func (c *Connector) Env(task int, log *slog.Logger) connect.Env {
	return connect.Env{
		Name: c.Name, Task: task, Config: c.Config, Logger: c.Logger(log),
		CheckPath: c.CheckPath, CheckTrustStore: c.CheckTrustStore, AllowsListener: c.Worker.allowsListener,
	}
}

// WarnOfDefaults makes the converters and transforms warn through env, as when they replace a null with a default.
func (c *Connector) WarnOfDefaults(env connect.Env) {
	c.Transforms.Warn = env.Warn
	for _, d := range slices.Concat(c.defaults, c.Transforms.Defaults) {
		d.Warn = env.Warn
	}
}

// ReplacedNulls returns how many nulls the converters have replaced with defaults.
func (c *Connector) ReplacedNulls() (count uint64) {
	for _, d := range c.defaults {
		count += d.Count()
	}

	return count
}

// Version returns the version of a plugin.
func Version(d connect.Definition) string { return cmp.Or(d.Version, version.Current) }

// resolve expands references, and notes what must not be shown.
func (c *Connector) resolve(raw map[string]string) (values map[string]string, problems []*connect.KeyError) {
	providers := c.Worker.providers()
	providers.CheckFile = c.files().CheckProvided

	hidden := c.Worker.secrets()
	values = make(map[string]string, len(raw))
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		value, provided, err := secrets.Expand(providers, raw[key])
		if err != nil {
			problems = append(problems, &connect.KeyError{Key: key, Reason: err.Error()})
		}
		if value == raw[key] {
			c.warnOfUnresolved(key, value)
		}

		values[key] = value
		hidden = append(hidden, provided...)
	}

	c.scrubber = secrets.NewScrubber(append(hidden, secretsOf(values, c.Worker.secretKeys(raw))...))
	if values["name"] != raw["name"] {
		problems = append(problems, &connect.KeyError{Key: "name", Reason: "a name cannot refer to a config provider"})
	}
	return values, problems
}

func (c *Connector) parse(values map[string]string) []*connect.KeyError {
	definition := c.Plugin.Definition()
	definition.Keys = slices.Concat(CommonKeys(c.Plugin), definition.Keys)
	var err error
	c.Config, err = definition.Parse(values)
	c.Name = c.Config.String("name")
	problems := KeyErrors(err)
	valid := err == nil
	c.Warnings = append(c.Warnings, c.Config.Warnings()...)

	c.mistakes = c.findMistakes(definition)
	for _, m := range c.mistakes {
		if m.leaks {
			problems = append(problems, &m.KeyError)
		} else {
			c.Warnings = append(c.Warnings, m.Error())
		}
	}

	upgraded := c.Config.Prefixed("")
	for _, key := range slices.Sorted(maps.Keys(upgraded)) {
		isMistake := slices.ContainsFunc(c.mistakes, func(m mistake) bool { return m.Key == key })
		if !isMistake && !defines(definition.Keys, key) && !uses(definition, key, upgraded[key]) {
			c.Warnings = append(c.Warnings, unknownKey("", key, definition.Keys))
		}
	}

	c.Transforms, err = transform.NewChain(values)
	if err == nil {
		c.Warnings = append(c.Warnings, c.Transforms.Warnings...)
	}
	problems = slices.Concat(problems, KeyErrors(err), c.setConverters(c.Config, c.Worker.Config), c.checkOverrides())
	if IsSink(c.Plugin) {
		return append(problems, c.checkSink()...)
	}
	if valid {
		problems = append(problems, c.checkSource()...)
	}
	return append(problems, c.parseTopicGroups()...)
}

func (c *Connector) checkSource() []*connect.KeyError {
	replayer, ok := c.Plugin.(connect.Replayer)
	replays := ok && replayer.CanReplay(c.Config)
	c.ExactlyOnce = replays && c.Worker.ExactlyOnce()
	reason := "the worker writes at least once, because of exactly.once.source.support or offset.storage.file.filename"
	if !replays {
		reason = "with this configuration, the source cannot be read again from an offset, so it is at least once"
	}
	if !c.ExactlyOnce && c.Config.String("exactly.once.support") == "required" {
		return []*connect.KeyError{{Key: "exactly.once.support", Reason: reason}}
	}
	return nil
}

func (c *Connector) checkSink() (problems []*connect.KeyError) {
	const keyDeadLetters = "errors.deadletterqueue.topic.name"
	topics, pattern, deadLetters := c.Config.List("topics"), c.Config.String("topics.regex"), c.Config.String(keyDeadLetters)
	if (len(topics) == 0) == (pattern == "") {
		const reason = "set either topics or topics.regex"
		return []*connect.KeyError{{Key: "topics", Reason: reason}, {Key: "topics.regex", Reason: reason}}
	}
	const loop = "the connector would read its own dead letters; choose another topic in " + keyDeadLetters
	if slices.Contains(topics, deadLetters) {
		problems = append(problems, &connect.KeyError{Key: "topics", Reason: loop})
	}
	if whole, _, err := config.Pattern(pattern); err == nil && deadLetters != "" && whole.MatchString(deadLetters) {
		problems = append(problems, &connect.KeyError{Key: "topics.regex", Reason: loop})
	}
	if deadLetters != "" && c.Config.String("errors.tolerance") != "all" {
		c.Warnings = append(c.Warnings, fmt.Sprintf("%s has no effect without errors.tolerance=all", keyDeadLetters))
	}
	return problems
}
