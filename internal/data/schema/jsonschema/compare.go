package jsonschema

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/changes"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// Changes compares the schemas by Confluent's rules. Paths look like #/properties/price/maximum. A subschema that several
// places refer to is reported at the first.
func (s *Schema) Changes(old schema.Schema, o schema.Options) []schema.Change {
	previous, ok := old.(*Schema)
	if !ok {
		return changes.OtherType(old, s)
	}
	c := comparison{lenient: o.Lenient, shapes: shapes{}, reported: map[pair]bool{}, verdicts: map[pair]*cause{}}
	root := c.shapes.of(s.root)
	c.compare(c.shapes.of(previous.root), root, "#/")
	c.Reserved(o, func(name string) bool { return root.node.properties[name] != nil })
	return c.Result()
}

type pair struct{ old, new *shape }

// cause is the first breaking change that a trial found.
type cause struct{ rule, path string }

// comparison lists changes. To choose among branches it runs trials, which list nothing and stop at a breaking change.
type comparison struct {
	changes.List
	lenient  bool
	shapes   shapes
	reported map[pair]bool

	trials   int // that are in progress
	failure  *cause
	verdicts map[pair]*cause // of trials; nil means compatible, which is assumed while a pair is in progress
	assumed  []pair          // the compatible pairs, in order
}

func (c *comparison) report(breaking bool, rule, path, format string, args ...any) {
	if c.trials == 0 {
		c.Add(breaking, rule, path, format, args...)
	} else if breaking && c.failure == nil {
		c.failure = &cause{rule, path}
	}
}

func (c *comparison) broken(rule, path, format string, args ...any) {
	c.report(true, rule, path, format, args...)
}
func (c *comparison) note(rule, path, format string, args ...any) {
	c.report(false, rule, path, format, args...)
}

func join(path, step string) string { return changes.Join(strings.TrimSuffix(path, "/"), "/"+step) }

// try returns why new cannot read what old allows, or nil.
func (c *comparison) try(old, new *shape, path string) *cause {
	outer := c.failure
	c.failure = nil
	c.trials++
	c.compare(old, new, path)
	c.trials--
	failure := c.failure
	c.failure = outer
	return failure
}

func (c *comparison) compare(old, new *shape, path string) {
	if c.failure != nil || !c.Enter() {
		return
	}
	defer c.Leave()
	p := pair{old, new}
	if c.trials == 0 {
		if !c.reported[p] {
			c.reported[p] = true
			c.kinds(old, new, path)
		}
		return
	}
	if verdict, ok := c.verdicts[p]; ok {
		c.failure = verdict
		return
	}
	start := len(c.assumed)
	c.verdicts[p], c.assumed = nil, append(c.assumed, p)
	if c.kinds(old, new, path); c.failure != nil {
		// Verdicts since then may rest on the assumption that this pair is compatible.
		for _, later := range c.assumed[start:] {
			delete(c.verdicts, later)
		}
		c.verdicts[p], c.assumed = c.failure, c.assumed[:start]
	}
}

func (s *shape) enumerates() bool { return s.kind == "enum" || s.kind == "const" }

func (c *comparison) kinds(old, new *shape, path string) {
	c.Spend(len(old.node.source.Items) + len(new.node.source.Items))
	switch {
	case old.combined() && new.combined():
		c.combinations(old, new, path)
	case c.throughBranch(old, new, path):
		return
	case old.numeric() && new.numeric():
		c.number(old, new, path)
	case old.enumerates() && new.enumerates():
		c.enum(old, new, path)
	case old.kind != new.kind:
		// Kafka Connect has written bytes with different types over time.
		bytes := old.annotation("connect.type").Str() == "bytes" && new.annotation("connect.type").Str() == "bytes"
		if old.kind != kindNever && new.kind != kindAny && !bytes {
			c.broken("TYPE_CHANGED", path,
				"The type changed from %s to %s. Keep the old type, at least as a branch of oneOf.", old.kind, new.kind)
		}
		return
	case old.kind == "string":
		c.string(old.node, new.node, path)
	case old.kind == "object":
		c.object(old.node, new.node, path)
	case old.kind == "array":
		c.array(old.node, new.node, path)
	case old.kind == "not":
		c.negation(c.shapes.of(old.node.not), c.shapes.of(new.node.not), join(path, "not"))
	}
	c.annotations(old, new, path)
}

func (c *comparison) annotations(old, new *shape, path string) {
	if c.trials > 0 {
		return
	}
	for _, keyword := range [...]string{"$id", "title", "description", "default"} {
		if c.key(old.annotation(keyword)) != c.key(new.annotation(keyword)) && (keyword != "$id" || new.node.resource.draft <= draft7) {
			c.note(strings.ToUpper(strings.TrimPrefix(keyword, "$"))+"_CHANGED", path, "The %s changed.", keyword)
		}
	}
	// Confluent's rules pass over these in silence.
	for _, keyword := range [...]string{"format", "patternProperties", "propertyNames", "contains", "if", "then", "else"} {
		if c.key(old.annotation(keyword)) != c.key(new.annotation(keyword)) {
			c.note("UNCHECKED_KEYWORD_CHANGED", join(path, keyword), "%s changed. No rule checks whether old data satisfies it.", keyword)
		}
	}
}

func (c *comparison) key(v *jsontree.Value) string {
	if v == nil || !c.Spend(1) {
		return ""
	}
	k := key(v)
	c.Spend(len(k) / bytesPerStep)
	return k
}

func (c *comparison) negation(old, new *shape, path string) {
	switch {
	case c.try(new, old, path) != nil:
		c.broken("NOT_TYPE_EXTENDED", path, "The schema excludes values that it used to allow. Exclude only what it did before.")
	case c.trials == 0 && c.key(old.node.source) != c.key(new.node.source):
		c.note("NOT_TYPE_NARROWED", path, "The schema excludes fewer values.")
	}
}

func (c *comparison) bounds(old, new *node, kind jsontree.Kind, path string) {
	for i := range limits {
		l := &limits[i]
		if l.kind != kind {
			continue
		}
		switch before, after := effectiveBound(old, l), effectiveBound(new, l); {
		case before == nil && after == nil:
		case before == nil:
			c.broken(l.rule+"_ADDED", join(path, l.keyword),
				"%s %s was added, and old data may violate it. Remove it.", l.keyword, after.text)
		case after == nil:
			c.note(l.rule+"_REMOVED", join(path, l.keyword), "%s was removed.", l.keyword)
		case before.value != after.value:
			direction, rule := after.value.Compare(before.value), l.rule+"_INCREASED"
			if direction < 0 {
				rule = l.rule + "_DECREASED"
			}
			message := "%s changed from %s to %s."
			if direction != l.sign {
				message += " Old data may violate it, so keep the old value."
			}
			c.report(direction != l.sign, rule, join(path, l.keyword), message, l.keyword, before.text, after.text)
		}
	}
}

func effectiveBound(n *node, l *limit) *bound {
	b := n.bound(l.keyword)
	if b == nil && l.keyword == "minContains" && n.contains != nil && n.resource.draft >= draft2019 {
		return &bound{l, "1", decimal(1)}
	}
	return b
}

func (c *comparison) string(old, new *node, path string) {
	c.bounds(old, new, jsontree.String, path)
	switch before, after := old.pattern, new.pattern; {
	case before == nil && after == nil:
	case before == nil:
		c.broken("PATTERN_ADDED", join(path, "pattern"), "The pattern %q was added, and old data may violate it. Remove it.", after.text)
	case after == nil:
		c.note("PATTERN_REMOVED", join(path, "pattern"), "The pattern was removed.")
	case before.text != after.text:
		c.broken("PATTERN_CHANGED", join(path, "pattern"),
			"The pattern changed from %q to %q. Keep it or remove it.", before.text, after.text)
	}
}

func (c *comparison) number(old, new *shape, path string) {
	c.bounds(old.node, new.node, jsontree.Number, path)
	const changed = "multipleOf changed from %s to %s."
	const remedy = " Old data may violate it, so use a divisor of the old value."
	switch before, after, at := old.node.multipleOf, new.node.multipleOf, join(path, "multipleOf"); {
	case before == nil && after == nil:
	case before == nil:
		c.broken("MULTIPLE_OF_ADDED", at, "multipleOf %s was added, and old data may violate it. Remove it.", after.Text)
	case after == nil:
		c.note("MULTIPLE_OF_REMOVED", at, "multipleOf was removed.")
	case !c.Spend(8*len(before.Text)+8*len(after.Text)) || before.Decimal() == after.Decimal():
	case before.Decimal().MultipleOf(after.Decimal()):
		c.note("MULTIPLE_OF_REDUCED", at, changed, before.Text, after.Text)
	case after.Decimal().MultipleOf(before.Decimal()):
		c.broken("MULTIPLE_OF_EXPANDED", at, changed+remedy, before.Text, after.Text)
	default:
		c.broken("MULTIPLE_OF_CHANGED", at, changed+remedy, before.Text, after.Text)
	}
	if old.kind == "integer" && new.kind == "number" {
		c.note("TYPE_EXTENDED", path, "The type changed from integer to number.")
	} else if old.kind != new.kind {
		c.broken("TYPE_NARROWED", path, "The type changed from number to integer, but old data may have fractions. Keep the type.")
	}
}

func (c *comparison) enum(old, new *shape, path string) {
	values := func(s *shape) map[string]bool {
		if s.kind == "const" {
			return s.node.equal
		}
		return s.node.enum
	}
	if change, lost := c.sets(values(old), values(new)); lost {
		c.broken("ENUM_ARRAY_"+change, join(path, new.kind), "Values that old data may hold are no longer allowed. Keep them.")
	} else if change != "" {
		c.note("ENUM_ARRAY_"+change, join(path, new.kind), "More values are allowed.")
	}
}

// sets returns EXTENDED, NARROWED, CHANGED, or "" for equal sets, and whether old has an element that new lacks.
func (c *comparison) sets(old, new map[string]bool) (change string, lost bool) {
	kept := 0
	for k := range old {
		if c.Spend(1+len(k)/bytesPerStep) && new[k] {
			kept++
		}
	}
	switch lost, gained := kept < len(old), kept < len(new); {
	case lost && gained:
		return "CHANGED", true
	case lost:
		return "NARROWED", true
	case gained:
		return "EXTENDED", false
	}
	return "", false
}

// throughBranch handles a plain schema that became one branch of a combination, or the reverse. It reports whether it
// found a compatible branch.
func (c *comparison) throughBranch(old, new *shape, path string) bool {
	for _, branch := range new.parts {
		if (new.kind != "allOf" || len(new.parts) == 1) && c.try(old, branch, path) == nil {
			c.compare(old, branch, path)
			if len(new.parts) > 1 {
				c.note("SUM_TYPE_EXTENDED", path, "The schema became one of several branches.")
			}
			return true
		}
		if !c.Spend(1) {
			break
		}
	}
	for _, branch := range old.parts {
		if (old.kind == "allOf" || len(old.parts) == 1) && c.try(branch, new, path) == nil {
			c.compare(branch, new, path)
			if len(old.parts) > 1 {
				c.note("PRODUCT_TYPE_NARROWED", path, "Fewer constraints apply.")
			}
			return true
		}
		if !c.Spend(1) {
			break
		}
	}
	return false
}

func (c *comparison) combinations(old, new *shape, path string) {
	if old.kind != new.kind {
		fromOne, toOne := len(old.parts) == 1, len(new.parts) == 1
		if new.kind != "anyOf" && !(fromOne && (toOne || new.kind == "oneOf")) && !(toOne && old.kind == "allOf") {
			c.broken("COMBINED_TYPE_CHANGED", path, "%s became %s, which old data may violate. Keep the keyword.", old.kind, new.kind)
			return
		}
		c.note("COMBINED_TYPE_EXTENDED", path, "%s became %s.", old.kind, new.kind)
	}
	before, after := c.distinct(old.parts), c.distinct(new.parts)
	switch {
	case len(before) < len(after) && new.kind == "allOf":
		c.broken("PRODUCT_TYPE_EXTENDED", path, "More constraints apply, and old data may violate them. Remove the new ones.")
	case len(before) < len(after):
		c.note("SUM_TYPE_EXTENDED", path, "A branch was added.")
	case len(before) > len(after) && old.kind == "allOf":
		c.note("PRODUCT_TYPE_NARROWED", path, "Fewer constraints apply.")
	case len(before) > len(after):
		c.broken("SUM_TYPE_NARROWED", path, "A branch was removed, but old data may need it. Keep it.")
	}
	at := func(i int) string { return join(path, fmt.Sprint(old.kind, "/", i)) }
	partners := match(len(before), len(after), func(i, j int) bool { return c.try(before[i], after[j], at(i)) == nil }, c.Spend)
	matched, reason := 0, ""
	for i, j := range partners {
		if j >= 0 {
			matched++
			c.compare(before[i], after[j], at(i))
		} else if reason == "" && c.trials == 0 && i < len(after) {
			if why := c.try(before[i], after[i], at(i)); why != nil {
				reason = why.rule + " at " + why.path
			}
		}
	}
	if matched < min(len(before), len(after)) {
		c.broken("COMBINED_TYPE_SUBSCHEMAS_CHANGED", path, "A branch has no compatible counterpart (%s). Keep it, and add a new branch.",
			cmp.Or(reason, "its changes are breaking"))
	}
}

// distinct drops the branches that repeat an earlier one.
func (c *comparison) distinct(branches []*shape) []*shape {
	if branches[0].part {
		return branches
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(slices.Clone(branches), func(s *shape) bool {
		k := s.kind + c.key(s.node.source)
		repeated := seen[k]
		seen[k] = true
		return repeated
	})
}

// match pairs as many of n old branches as possible with different ones of m new branches, by augmenting paths. It returns
// the partner of each old branch, or -1. It tries the same position first, so an unchanged list takes linear time.
func match(n, m int, fits func(i, j int) bool, spend func(int) bool) []int {
	partners, owners := slices.Repeat([]int{-1}, n), slices.Repeat([]int{-1}, m)
	visited := make([]int, m) // in which round, from 1
	shift := 0                // of the last pair, which follows insertions and removals
	var assign func(i, round int) bool
	assign = func(i, round int) bool {
		for k := 0; k < m && spend(1); k++ {
			j := (i + shift + k) % m
			if visited[j] == round || !fits(i, j) {
				continue
			}
			if visited[j] = round; owners[j] < 0 || assign(owners[j], round) {
				partners[i], owners[j] = j, i
				return true
			}
		}
		return false
	}
	for i := range n {
		if assign(i, i+1) {
			shift = ((partners[i]-i)%m + m) % m
		}
	}
	return partners
}
