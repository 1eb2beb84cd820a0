package spec

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/foundation/config"
	"github.com/klamm/klamm/internal/service/connect/transform"
)

// keyUnused lists the keys that have no effect on purpose, and beginnings of keys such as transforms.hide.
const keyUnused = "klamm.unused.keys"

// mistake is a key that has no effect, although the user clearly expects one. A new configuration is refused for any mistake. A
// stored one keeps running with a warning, unless the mistake leaks.
type mistake struct {
	connect.KeyError
	// leaks is set if the key was meant to hide something.
	leaks bool
}

// Mistakes joins a *connect.KeyError for each mistake in the configuration of a Java connector, whose plugins define some keys.
func Mistakes(values map[string]string, defined []string) error {
	var problems []error
	for _, m := range findMistakes(values, append(defined, KeyRuntime, keyUnused, keyAllowCasts),
		func(string) bool { return false }) {
		problems = append(problems, &m.KeyError)
	}

	return errors.Join(problems...)
}

// findMistakes checks the keys of a connector that runs here. definition has the worker's keys too.
func (c *Connector) findMistakes(definition connect.Definition) []mistake {
	values := c.Config.Prefixed("")
	maps.DeleteFunc(values, func(key, _ string) bool { return !c.Config.IsSet(key) })

	var defined []string
	define := func(prefix string, keys []connect.Key) {
		for _, k := range keys {
			defined = append(defined, prefix+k.Name)
		}
	}

	define("", definition.Keys)
	for _, key := range []string{"key.converter", "value.converter", "header.converter"} {
		define(key+".", convert.Keys(values[key]))
	}
	for _, kind := range []string{"transforms", "predicates"} {
		for _, alias := range c.Config.List(kind) {
			prefix := kind + "." + alias + "."
			define(prefix, transform.Keys(values[prefix+"type"]))
		}
	}
	for _, kind := range clientKinds {
		if len(c.Config.Prefixed(kind+".override.")) > 0 {
			defined = append(defined, client.Map(client.PropertyNames(), func(name string) string { return kind + ".override." + name })...)
		}
	}

	return findMistakes(values, defined, func(key string) bool { return uses(definition, key, values[key]) })
}

// findMistakes returns the keys that are one slip away from a defined one, and the transforms and predicates that are not listed.
// A defined name that ends in "*" stands for a family of keys. isUsed reports whether the connector reads a key that is not
// defined.
func findMistakes(values map[string]string, defined []string, isUsed func(key string) bool) (found []mistake) {
	unused := config.SplitList(values[keyUnused])
	reported := map[string]bool{}

	for _, key := range slices.Sorted(maps.Keys(values)) {
		isMeant := slices.ContainsFunc(unused, func(name string) bool { return key == name || strings.HasPrefix(key, name+".") })
		if isMeant {
			continue
		}

		m, ok := unlisted(values, key)
		if !ok && !slices.Contains(defined, key) && !isUsed(key) {
			m, ok = misspelled(values, key, defined)
		}

		if ok && !reported[m.Key] {
			reported[m.Key] = true
			found = append(found, m)
		}
	}

	return found
}

// unlisted returns a mistake if a key belongs to a transform or a predicate that its list lacks.
func unlisted(values map[string]string, key string) (mistake, bool) {
	kind, rest, _ := strings.Cut(key, ".")
	if kind != "transforms" && kind != "predicates" || !strings.Contains(rest, ".") {
		return mistake{}, false
	}
	if slices.ContainsFunc(config.SplitList(values[kind]), func(alias string) bool { return strings.HasPrefix(rest, alias+".") }) {
		return mistake{}, false
	}

	alias, _, _ := strings.Cut(rest, ".")
	prefix := kind + "." + alias
	m := mistake{leaks: hides(values, key)}

	// The first key stands for all of the alias.
	m.Key = key
	for other := range values {
		if strings.HasPrefix(other, prefix+".") {
			m.Key = min(m.Key, other)
			m.leaks = m.leaks || hides(values, other)
		}
	}

	m.Reason = fmt.Sprintf("it has no effect, because the key %s does not list %s; add it there, or add %s to %s to keep it off",
		kind, alias, prefix, keyUnused)
	return m, true
}

// misspelled returns a mistake if an undefined key is one slip away from a defined one, or from the beginning of a family.
func misspelled(values map[string]string, key string, defined []string) (mistake, bool) {
	isInFamily := slices.ContainsFunc(defined, func(name string) bool { return connect.Key{Name: name}.Matches(key) })
	words := strings.Split(key, ".")

	for _, name := range defined {
		intended := name
		if family, ok := strings.CutSuffix(name, ".*"); ok {
			length := strings.Count(family, ".") + 1
			if isInFamily || len(words) <= length || !config.IsSlip(strings.Join(words[:length], "."), family) {
				continue
			}

			intended = family + "." + strings.Join(words[length:], ".")
		} else if !isNear(key, name) {
			continue
		}

		// If the intended key is set too, this one is more likely a leftover, such as topic beside topics.
		leaks := hides(values, intended)
		if values[intended] != "" && !leaks {
			continue
		}

		reason := fmt.Sprintf("it is unknown; did you mean %s? If not, add it to %s", intended, keyUnused)
		return mistake{KeyError: connect.KeyError{Key: key, Reason: reason}, leaks: leaks}, true
	}

	return mistake{}, false
}

// isNear reports whether a key is a slip for a defined name. A leak cannot be undone, so a list that hides gets more room.
func isNear(key, name string) bool {
	// The prefix of a transform or a converter is right, and must not make its short keys look long.
	if strings.HasPrefix(name, "transforms.") || strings.HasPrefix(name, "predicates.") {
		words := strings.SplitN(name, ".", 3)
		rest, ok := strings.CutPrefix(key, words[0]+"."+words[1]+".")
		return ok && len(words) == 3 && config.IsSlip(rest, words[2])
	}

	stem, isExclusion := strings.CutSuffix(name, ".exclude.list")
	if isExclusion && !strings.Contains(key, "include") {
		short := stem + ".exclude"
		return key == short || config.IsSlip(key, short) || config.IsSlip(key, name) || config.Distance(key, name, 3) < 3
	}

	return config.IsSlip(key, name)
}

// hides reports whether a key keeps tables, columns, fields or records from being published.
func hides(values map[string]string, key string) bool {
	words := strings.Split(strings.ToLower(key), ".")
	hiding := []string{"exclude", "include", "blacklist", "whitelist", "mask"}
	if slices.ContainsFunc(words, func(word string) bool { return slices.Contains(hiding, word) }) && words[0] != "topic" {
		// Other keys with such a word add something, as include.schema.changes does.
		isList := strings.HasSuffix(words[len(words)-1], "list")
		return isList || words[0] == "transforms" || words[0] == "column"
	}
	if words[0] != "transforms" || len(words) < 3 {
		return strings.HasPrefix(key, "column.truncate.")
	}

	class := values[strings.Join(strings.SplitN(key, ".", 3)[:2], ".")+".type"]
	return slices.ContainsFunc([]string{"MaskField", "Drop", "SetNull"}, func(name string) bool { return strings.Contains(class, name) })
}
