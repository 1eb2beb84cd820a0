package manifest

import (
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/client/failure"
)

const (
	// maxVisits and maxMergeDepth limit what aliases can make of a small file.
	maxVisits     = 5_000_000
	maxMergeDepth = 16
)

// node is a value in a file. Its methods report what is wrong to the loader and return a zero value, so that one run
// finds all mistakes.
type node struct {
	loader *loader
	yaml   *yaml.Node // nil if the key is absent
	key    string
	place  Place // of the key, or of the parent if the key is absent
}

func (n node) child(key string, line int, value *yaml.Node) node {
	if value != nil && value.Kind == yaml.AliasNode {
		value = value.Alias
	}
	child := node{loader: n.loader, yaml: value, key: key, place: Place{n.place.File, line}}

	n.loader.visits++
	if n.loader.visits > maxVisits {
		child.yaml = nil
	}
	if value != nil && !strings.HasPrefix(value.ShortTag(), "!!") {
		child.fail("the tag %s is not supported; put a value that begins with ! in quotes", value.Tag)
	}
	return child
}

func (n node) fail(format string, args ...any) { n.loader.report(n.place.Sprintf(format, args...)) }

func (n node) warn(format string, args ...any) {
	n.loader.Warnings = append(n.loader.Warnings, n.place.Sprintf(format, args...))
}

// check reports an error in the value, and returns whether there is none.
func (n node) check(err error) bool {
	if err != nil {
		n.fail("%s: %v", n.key, err)
	}
	return err == nil
}

func (n node) isPresent() bool { return n.yaml != nil }

func (n node) isEmpty() bool { return n.yaml == nil || n.yaml.ShortTag() == "!!null" }

func (n node) is(kind yaml.Kind) bool { return n.yaml != nil && n.yaml.Kind == kind }

// entries returns the values of a mapping, including those that << merges into it.
func (n node) entries() []node { return n.entriesWithin(maxMergeDepth) }

func (n node) entriesWithin(depth int) (entries []node) {
	switch {
	case n.isEmpty():
		return nil
	case !n.is(yaml.MappingNode):
		n.fail(`%s must consist of lines such as "name: value", without dashes before them`, n.key)
		return nil
	case depth == 0:
		n.fail("<< is nested more than %d times, or refers to itself", maxMergeDepth)
		return nil
	}

	var merged []node
	lines := map[string]int{}
	for pair := range slices.Chunk(n.yaml.Content, 2) {
		key := n.child("a key", pair[0].Line, pair[0]).scalar()
		entry := n.child(key, pair[0].Line, pair[1])

		switch {
		case pair[0].ShortTag() == "!!merge":
			for _, source := range entry.items() {
				merged = append(merged, source.entriesWithin(depth-1)...)
			}
		case lines[key] > 0:
			entry.fail("%s is also in line %d; remove one of them", key, lines[key])
		default:
			lines[key] = entry.place.Line
			entries = append(entries, entry)
		}
	}

	for _, entry := range merged {
		if lines[entry.key] == 0 {
			lines[entry.key] = entry.place.Line
			entries = append(entries, entry)
		}
	}
	return entries
}

// get returns the value of a key, which may be absent.
func (n node) get(key string) node {
	for _, entry := range n.entries() {
		if entry.key == key {
			return entry
		}
	}
	return n.child(key, n.place.Line, nil)
}

// allow reports all keys except the known ones, and returns n.
func (n node) allow(known ...string) node {
	for _, entry := range n.entries() {
		if !slices.Contains(known, entry.key) {
			entry.unknown(known)
		}
	}
	return n
}

func (n node) unknown(known []string) {
	if nearest := failure.Nearest(n.key, known); nearest != "" {
		n.fail("unknown key %q; did you mean %s?", n.key, nearest)
		return
	}
	n.fail("unknown key %q; the keys here are %s", n.key, strings.Join(known, ", "))
}

// items returns the items of a list. Any other value is a list of one.
func (n node) items() (items []node) {
	if n.isEmpty() {
		return nil
	}
	if !n.is(yaml.SequenceNode) {
		return []node{n}
	}

	for _, item := range n.yaml.Content {
		items = append(items, n.child(n.key, item.Line, item))
	}
	return items
}

// required reports a value that is absent or empty, and returns n.
func (n node) required() node {
	if n.yaml == nil {
		n.fail("the key %s is missing", n.key)
	} else if n.isEmpty() || n.yaml.Value == "" && len(n.yaml.Content) == 0 {
		n.fail("%s has no value", n.key)
	}
	return n
}

// text returns a single value as it is written, or "" if it is absent.
func (n node) text() string {
	if n.isPresent() && n.isEmpty() {
		n.fail("%s has no value", n.key)
		return ""
	}
	return n.scalar()
}

func (n node) scalar() string {
	switch {
	case n.yaml == nil:
		return ""
	case n.is(yaml.SequenceNode) && len(n.yaml.Content) == 1 && "["+n.yaml.Content[0].Value+"]" == Hidden:
		return Hidden // without its quotes
	case !n.is(yaml.ScalarNode):
		n.fail("%s must be a single value; put it in quotes, and render templates first", n.key)
	}
	return n.yaml.Value
}

// oneOf returns the choice that the value spells in any case, or "" if it is absent.
func (n node) oneOf(choices ...string) string {
	for _, choice := range choices {
		if strings.EqualFold(n.text(), choice) {
			return choice
		}
	}

	if !n.isEmpty() {
		n.fail("%s is %q; write one of %s", n.key, n.text(), strings.Join(choices, ", "))
	}
	return ""
}

func (n node) isTrue() bool {
	return slices.Contains([]string{"true", "yes", "on"}, n.oneOf("true", "false", "yes", "no", "on", "off"))
}

// number returns a whole number from least to most, or 0 if it is absent.
func (n node) number(least, most int64) int64 {
	if !n.isPresent() {
		return 0
	}

	number, err := strconv.ParseInt(plainNumber(n.text()), 10, 64)
	if err != nil || number < least || number > most {
		n.fail("%s is %q; write a whole number from %d to %d", n.key, n.text(), least, most)
		return 0
	}
	return number
}
