package spec

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/service/connect/store"
	"github.com/klamm/klamm/internal/service/connect/transform"
	"github.com/klamm/klamm/internal/service/secrets"
)

const (
	// KeyRuntime is the key that a connector uses to choose between Java and this binary.
	KeyRuntime = "klamm.runtime"

	keyClass = "connector.class"
)

var converterKeys = []string{"key.converter", "value.converter", "header.converter"}

// Class is a class that a configuration uses.
type Class struct {
	// Key names the class, and Prefix comes before the keys of the class.
	Key, Prefix string
	// Name is the class. It is short only if Klamm lacks it, because a short name may mean another class to Java.
	Name string

	noun string
}

// Classes returns the classes of a connector and of its converters, transforms and predicates. The connector's comes first.
func (w *Worker) Classes(raw map[string]string) []Class {
	classes := []Class{{Key: keyClass, Name: strings.TrimSpace(raw[keyClass]), noun: "connector"}}
	for _, key := range converterKeys {
		name := cmp.Or(strings.TrimSpace(raw[key]), w.Config.String(key))
		classes = append(classes, Class{Key: key, Prefix: key + ".", Name: name, noun: "converter"})
	}

	for _, noun := range []string{"transform", "predicate"} {
		aliases := config.SplitList(raw[noun+"s"])
		for _, alias := range aliases[:min(len(aliases), maxAliases)] {
			prefix := noun + "s." + alias + "."
			name := strings.TrimSpace(raw[prefix+"type"])
			classes = append(classes, Class{Key: prefix + "type", Prefix: prefix, Name: name, noun: noun})
		}
	}

	for i, class := range classes {
		if !strings.Contains(class.Name, ".") {
			classes[i].Name = cmp.Or(w.builtIn(class), class.Name)
		}
	}

	// The check of the configuration deals with the others.
	return slices.DeleteFunc(classes, func(c Class) bool { return c.Name == "" || strings.Contains(c.Name, "${") })
}

// ForJava returns a configuration as Java's worker gets it.
func (w *Worker) ForJava(raw map[string]string) map[string]string {
	config := maps.Clone(raw)
	delete(config, KeyRuntime)

	if pattern := raw["topics.regex"]; pattern != "" {
		config["topics.regex"] = w.patternForJava(pattern)
	}

	if IsIcebergSink(raw) {
		adjustForApacheSink(config)
	}

	for _, class := range w.Classes(raw) {
		if raw[class.Key] != "" {
			config[class.Key] = class.Name
		}
	}

	return config
}

// JavaReason returns why a connector has to run in Java, or "" if it is for Parse to accept or refuse. Its error joins a
// *connect.KeyError for each thing that Java's worker would lack.
func (w *Worker) JavaReason(raw map[string]string) (string, error) {
	return w.JavaReasonAfter(store.Connector{}, raw)
}

// JavaReasonAfter is JavaReason for a configuration that replaces a stored connector's configuration.
func (w *Worker) JavaReasonAfter(stored store.Connector, raw map[string]string) (string, error) {
	if checkKeyCount(raw) != nil || strings.TrimSpace(raw[keyClass]) == "" {
		return "", nil
	}

	key, reason := w.findLack(raw)
	switch kept := keptRuntime(stored, raw); {
	case kept == store.RuntimeJava:
		key, reason = KeyRuntime, cmp.Or(reason, "it has used Apache's sink so far, and lacks "+KeyRuntime+"=klamm")
	case kept == store.RuntimeKlamm, reason == "":
		return "", nil
	}

	refuse := func(key string, problem any) error {
		return &connect.KeyError{Key: key, Reason: fmt.Sprintf("the connector needs Java because %s, but %v", reason, problem)}
	}

	installed, err := w.Installation()
	if err != nil {
		return "", refuse(key, err)
	}

	var missing []error
	for _, class := range append(w.Classes(raw), w.defaultsInPlaceOf(raw)...) {
		switch {
		case installed.Index.Has(class.Name):
		case class.Key == key: // nobody has it, so it may be misspelt, and Parse lists the choices
			return "", nil
		case class.Name == icebergSink && strings.HasPrefix(key, "iceberg."): // Parse says what is wrong with the key
			return "", nil
		case class.Name == icebergSink && key == KeyRuntime: // its set also brings Java's worker
			return "", refuse(class.Key, "no Java plugin has its class; "+remedyInJava(class))
		default:
			problem := fmt.Sprintf("no Java plugin has the %s %s; %s", class.noun, class.Name, remedyInJava(class))
			missing = append(missing, refuse(class.Key, problem))
		}
	}

	switch {
	case installed.IsEmpty() && key != KeyRuntime:
		return "", nil
	case installed.NoWorker != nil:
		return "", refuse(key, installed.NoWorker)
	case len(missing) > 0:
		return "", errors.Join(missing...)
	}

	return reason, nil
}

// defaultsInPlaceOf returns the worker's converters that a connector replaces. Java's worker does not start without them.
func (w *Worker) defaultsInPlaceOf(raw map[string]string) (classes []Class) {
	for _, class := range w.Classes(nil) {
		if !slices.Contains(w.Classes(raw), class) {
			class.Key = "the worker's " + class.Key
			classes = append(classes, class)
		}
	}

	return classes
}

// CheckForJava applies the worker's own rules to a new configuration that Java's worker is to run.
func (w *Worker) CheckForJava(raw map[string]string) error {
	if err := checkName(raw["name"]); err != nil {
		return &connect.KeyError{Key: "name", Reason: err.Error()}
	}
	if strings.ContainsAny(raw["name"], `/\%`) {
		return &connect.KeyError{Key: "name", Reason: `Java's workers cannot pass on a name with /, \ or %; choose another`}
	}
	if problems := checkAliases(raw); len(problems) > 0 {
		return problems[0]
	}

	tasks, _ := strconv.ParseInt(strings.TrimSpace(raw["tasks.max"]), 10, 64) // Java checks the syntax
	if err := w.CheckTasks(tasks); err != nil {
		return &connect.KeyError{Key: "tasks.max", Reason: err.Error()}
	}

	return w.CheckReferences(raw)
}

// CheckReferences joins a *connect.KeyError for each value that one of Kafka's own config providers cannot resolve. Java's
// worker would silently use the text of the reference.
func (w *Worker) CheckReferences(raw map[string]string) error {
	providers := w.providers()

	var problems []error
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		if _, err := providers.Expand(raw[key]); err != nil && unusableProvider(providers, raw[key]) == "" {
			problems = append(problems, &connect.KeyError{Key: key, Reason: err.Error()})
		}
	}

	return errors.Join(problems...)
}

// unusableProvider returns a provider that a value refers to and that Klamm lacks, or "".
func unusableProvider(providers *properties.Providers, value string) string {
	for _, reference := range secrets.References(value) {
		name, _, _ := strings.Cut(strings.TrimPrefix(reference, "${"), ":")
		if providers.Unusable[properties.KeyProviders+"."+name+".class"] != nil {
			return name
		}
	}

	return ""
}

// findLack returns the first key that keeps this binary from running a connector, and why. Both are empty if there is none.
func (w *Worker) findLack(raw map[string]string) (key, reason string) {
	switch {
	case AsksFor(raw, store.RuntimeJava):
		return KeyRuntime, KeyRuntime + " says so"
	case AsksFor(raw, store.RuntimeKlamm):
		return "", ""
	}

	for _, class := range w.Classes(raw) {
		if w.builtIn(class) == "" {
			return class.Key, fmt.Sprintf("Klamm lacks the %s %s", class.noun, class.Name)
		}
	}

	providers := w.providers()
	for _, key := range slices.Sorted(maps.Keys(raw)) {
		if name := unusableProvider(providers, raw[key]); name != "" {
			return key, "Klamm lacks the config provider " + name
		}
	}

	return w.findUnknownValue(raw)
}

// builtIn returns the full name of a class if this binary has it, and otherwise "".
func (w *Worker) builtIn(class Class) string {
	var names []string
	switch class.noun {
	case "connector":
		names = client.Map(w.Connectors, func(c connect.Connector) string { return c.Definition().Class })
	case "converter":
		names = client.Map(convert.Plugins(), func(p convert.Plugin) string { return p.Class })
	default:
		names = client.Map(transform.Plugins(), func(p transform.Plugin) string { return p.Class })
	}

	for _, name := range names {
		if Names(class.Name, name) {
			return name
		}
	}

	return ""
}

// findUnknownValue returns the key whose value only Java's connector carries out, and why. Both are empty if there is none.
func (w *Worker) findUnknownValue(raw map[string]string) (key, reason string) {
	plugin, err := w.Find(strings.TrimSpace(raw[keyClass]))
	if err != nil {
		return "", ""
	}

	values, _ := w.newConnector(raw).resolve(raw) // Parse reports the problems
	if key := findRefusedKey(plugin, values); key != "" {
		return key, "Klamm's own connector does not support its " + key
	}

	for _, key := range plugin.Definition().Keys {
		value := strings.TrimSpace(values[key.Name])
		if key.Validate == nil || value == "" {
			continue
		}

		switch err := key.Validate(value); {
		case errors.Is(err, connect.ErrNoDriver) && strings.HasPrefix(value, "jdbc:"):
			return key.Name, "Klamm lacks a driver for the database in " + key.Name
		case errors.Is(err, connect.ErrNotBuiltIn):
			return key.Name, "Klamm's own connector does not support its " + key.Name
		}
	}

	return "", ""
}
