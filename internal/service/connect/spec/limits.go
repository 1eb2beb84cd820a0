package spec

import (
	"errors"
	"fmt"
	"regexp/syntax"
	"slices"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/foundation/config"
)

// The worker's keys for its limits.
const (
	// KeyMaxTasks limits the tasks that one worker runs.
	KeyMaxTasks = "max.tasks"
	// KeyMaxConnectorTasks limits the tasks of one connector.
	KeyMaxConnectorTasks = "max.tasks.per.connector"
)

// Limits on the configuration of a connector. Checking it takes time for each pair of a key and an alias.
const (
	maxKeys    = 2000
	maxAliases = 100 // of transforms, of predicates, and of groups of topics
)

// What a configuration takes in memory, in bytes.
const (
	entryBytes = 64 // for a key in a map

	parsedCopies  = 32        // for each byte, with the items of lists and the messages about them
	problemBytes  = 2 << 10   // for each key and alias, which may be wrong
	patternBytes  = 2 << 10   // for each regular expression
	patternCopies = 200       // for each of its bytes
	repeatBytes   = 400 << 10 // if it has repetitions, which config.Pattern limits
	classBytes    = 20 << 10  // for each Unicode class in it
)

// Size returns the bytes that a configuration takes as a map.
func Size(values map[string]string) (n int64) {
	for key, value := range values {
		n += int64(entryBytes + len(key) + len(value))
	}

	return n
}

// Cost estimates the bytes that Parse takes for a configuration, and that its result keeps.
func Cost(values map[string]string) int64 {
	n := parsedCopies*Size(values) + int64(problemBytes*min(len(values), maxKeys))
	for key, value := range values {
		patterns := strings.Count(value, ",") + 1
		if strings.HasPrefix(key, "transforms.") && strings.Contains(value, "[") && !holdsPatterns(key) {
			patterns = strings.Count(value, "=~") // it may be a JSONPath
		} else if !holdsPatterns(key) {
			continue
		}

		repeating := min(patterns, strings.Count(value, "{"))
		n += int64(patternBytes*patterns + patternCopies*len(value) + repeatBytes*repeating + classBytes*countClasses(value))
	}

	return n
}

// CheckTasks returns an error if a connector may not have n tasks.
func (w *Worker) CheckTasks(n int64) error {
	if limit := w.Config.Int(KeyMaxConnectorTasks); n > limit {
		return fmt.Errorf("%d tasks exceed the limit of %d for one connector; lower tasks.max, "+
			"or raise klamm.connect.%s on all workers", n, limit, KeyMaxConnectorTasks)
	}

	return nil
}

// ParseNew is Parse for a configuration that is about to be stored. A stored one may have a larger tasks.max, as long as the
// connector does not use it, and mistakes that do not leak.
func (w *Worker) ParseNew(raw map[string]string) (*Connector, error) {
	c, err := w.Parse(raw)
	if err != nil {
		return nil, err
	}

	var problems []error
	for _, m := range c.mistakes {
		problems = append(problems, &m.KeyError)
	}
	if err := w.CheckTasks(c.Config.Int("tasks.max")); err != nil {
		problems = append(problems, &connect.KeyError{Key: "tasks.max", Reason: err.Error()})
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}

	return c, nil
}

// checkKeyCount comes before all other checks.
func checkKeyCount(values map[string]string) error {
	if len(values) > maxKeys {
		reason := fmt.Sprintf("the configuration has %d keys, and the limit is %d; split the connector", len(values), maxKeys)
		return &connect.KeyError{Key: "connector.class", Reason: reason}
	}

	return nil
}

func checkAliases(values map[string]string) (problems []*connect.KeyError) {
	for _, key := range []string{"transforms", "predicates", "topic.creation.groups"} {
		if n := len(config.SplitList(values[key])); n > maxAliases {
			reason := fmt.Sprintf("the list has %d aliases, and the limit is %d; split the connector", n, maxAliases)
			problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
		}
	}

	return problems
}

// checkLimits refuses lists and regular expressions that would take much time or memory to parse.
func checkLimits(values map[string]string) []*connect.KeyError {
	problems := checkAliases(values)
	for key, value := range values {
		if holdsPatterns(key) && isExcessive(value) {
			reason := "the regular expression is too large: it may have 32 KiB, 20 Unicode classes, and repetitions of 2,000 " +
				"characters in all; simplify it"
			problems = append(problems, &connect.KeyError{Key: key, Reason: reason})
		}
	}

	slices.SortFunc(problems, func(a, b *connect.KeyError) int { return strings.Compare(a.Key, b.Key) })
	return problems
}

// holdsPatterns reports whether a key of some plugin may have regular expressions.
func holdsPatterns(key string) bool {
	words := []string{"regex", "pattern", "include", "exclude", "whitelist", "blacklist"}
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(key, word) })
}

// isExcessive reports whether a regular expression, or one in a list, expands far beyond its text. Its plugin reports other
// faults.
func isExcessive(value string) bool {
	tooLarge := func(pattern string) bool {
		if !strings.Contains(pattern, "{") && countClasses(pattern) == 0 {
			return false
		}

		_, _, err := config.Pattern(pattern)
		_, invalid := errors.AsType[*syntax.Error](err)
		return err != nil && !invalid
	}

	return tooLarge(value) || slices.ContainsFunc(config.SplitList(value), tooLarge)
}

func countClasses(pattern string) int {
	return strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`)
}
