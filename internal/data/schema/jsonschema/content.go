package jsonschema

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// content is the content model of an object or array: what it says about the properties or items that it does not declare.
type content struct {
	closed   bool
	rest     *node // a schema for them, other than true or false
	patterns []patternProperty
}

func newContent(rest *node, patterns []patternProperty) content {
	if rest != nil && rest.source.Kind == jsontree.Bool {
		return content{closed: rest.never, patterns: patterns}
	}
	return content{rest: rest, patterns: patterns}
}

func (m content) open() bool { return !m.closed && m.rest == nil && m.patterns == nil }

// cover returns the schema that a partially open model has for a name, or nil.
func (c *comparison) cover(m content, name string) *node {
	for _, p := range m.patterns {
		if !c.Spend(p.pattern.cost(name)) {
			break
		}
		if p.pattern.regexp != nil && p.pattern.regexp.MatchString(name) {
			return p.schema
		}
	}
	return m.rest
}

// member is a property or an item that only one of the schemas declares.
type member struct {
	noun       string // "property" or "item"
	rule       string // PROPERTY or ITEM
	name, path string
	shape      *shape
	tolerated  bool // the lenient policy accepts changes to the content model
}

// covered compares a member with the schema that the other side has for undeclared members.
func (c *comparison) covered(m member, verb string, old, new *shape) {
	ok := c.try(old, new, m.path) == nil
	c.compare(old, new, m.path)
	if ok {
		c.note(m.rule+verb+"_IS_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", m.path,
			"Only one schema declares the %s %s, and the other allows it.", m.noun, m.name)
		return
	}
	c.report(!m.tolerated, m.rule+verb+"_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL", m.path,
		"Only one schema declares the %s %s, and the other gives it a different type. Make the types agree.", m.noun, m.name)
}

func (c *comparison) removed(m member, now content) {
	switch cover := c.cover(now, m.name); {
	case now.open():
		c.note(m.rule+"_REMOVED_FROM_OPEN_CONTENT_MODEL", m.path, "The %s %s was removed, and may now hold anything.", m.noun, m.name)
	case cover != nil:
		c.covered(m, "_REMOVED", m.shape, c.shapes.of(cover))
	case m.shape.kind == kindNever:
		c.note(m.rule+"_WITH_FALSE_REMOVED_FROM_CLOSED_CONTENT_MODEL", m.path, "The forbidden %s %s was removed.", m.noun, m.name)
	default:
		c.report(!m.tolerated, m.rule+"_REMOVED_FROM_CLOSED_CONTENT_MODEL", m.path,
			"The %s %s was removed and is now forbidden, but old data may have it. Keep it.", m.noun, m.name)
	}
}

// added reports an added member where the old content model makes that simple. Otherwise it returns false.
func (c *comparison) added(m member, before content) bool {
	if before.open() && m.shape.kind == kindAny {
		c.note(m.rule+"_WITH_EMPTY_SCHEMA_ADDED_TO_OPEN_CONTENT_MODEL", m.path,
			"The %s %s was added, and may hold anything.", m.noun, m.name)
		return true
	}
	cover := c.cover(before, m.name)
	if cover != nil {
		c.covered(m, "_ADDED", c.shapes.of(cover), m.shape)
	}
	return cover != nil
}

// models compares the content models. rule is ADDITIONAL_PROPERTIES or ADDITIONAL_ITEMS.
func (c *comparison) models(old, new content, rule, path string, tolerated bool) {
	switch {
	case old.closed && !new.closed:
		c.note(rule+"_ADDED", path, "Undeclared content is now allowed.")
	case !old.closed && new.closed:
		c.report(!tolerated, rule+"_REMOVED", path, "Undeclared content is now forbidden, but old data may have some. Allow it.")
	case old.rest == nil && new.rest != nil:
		c.report(!tolerated, rule+"_NARROWED", path, "Undeclared content now has a schema, which old data may violate. Remove it.")
	case old.rest != nil && new.rest == nil:
		c.note(rule+"_EXTENDED", path, "Undeclared content no longer has a schema.")
	case old.rest != nil:
		c.compare(c.shapes.of(old.rest), c.shapes.of(new.rest), path)
	}
}

func (c *comparison) set(names []string) map[string]bool {
	c.Spend(len(names))
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

func sortedKeys[V any](a, b map[string]V) []string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.Sort(keys)
	return slices.Compact(keys)
}

func (c *comparison) object(old, new *node, path string) {
	if !c.Spend(len(old.properties) + len(new.properties)) {
		return
	}
	before := newContent(cmp.Or(old.additionalProperties, old.unevaluatedProperties), old.patternProperties)
	after := newContent(cmp.Or(new.additionalProperties, new.unevaluatedProperties), new.patternProperties)
	wasRequired, isRequired := c.set(old.required), c.set(new.required)
	for _, name := range sortedKeys(old.properties, new.properties) {
		was, is := c.shapes.of(old.properties[name]), c.shapes.of(new.properties[name])
		m := member{"property", "PROPERTY", name, join(join(path, "properties"), name), cmp.Or(is, was), c.lenient}
		hasDefault := is != nil && (new.properties[name].source.Get("default") != nil || is.annotation("default") != nil)
		switch {
		case is == nil:
			c.removed(m, after)
		case was == nil:
			c.addedProperty(m, before, isRequired[name], hasDefault)
		default:
			c.compare(was, is, m.path)
			if wasRequired[name] != isRequired[name] {
				c.requirement(name, join(join(path, "required"), name), isRequired[name], hasDefault)
			}
		}
	}
	c.dependencies(old, new, join(path, "dependencies"))
	c.models(before, after, "ADDITIONAL_PROPERTIES", join(path, "additionalProperties"), c.lenient)
	c.bounds(old, new, jsontree.Object, path)
}

func (c *comparison) requirement(name, path string, required, hasDefault bool) {
	switch {
	case !required:
		c.note("REQUIRED_ATTRIBUTE_REMOVED", path, "The property %s is now optional.", name)
	case hasDefault:
		c.note("REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED", path, "The property %s is now required, and has a default.", name)
	default:
		c.broken("REQUIRED_ATTRIBUTE_ADDED", path, "The property %s is now required, but old data may lack it. Give it a default.", name)
	}
}

func (c *comparison) addedProperty(m member, before content, required, hasDefault bool) {
	if c.added(m, before) && before.open() {
		return
	}
	rule, model := "OPTIONAL_PROPERTY", "_ADDED_TO_UNOPEN_CONTENT_MODEL"
	if before.open() {
		model = "_ADDED_TO_OPEN_CONTENT_MODEL"
	}
	if required {
		rule = "REQUIRED_PROPERTY_WITH_DEFAULT"
	}
	switch {
	case required && !hasDefault:
		c.broken("REQUIRED_PROPERTY"+model, m.path,
			"Old data may lack the required property %s. Make it optional, or give it a default.", m.name)
	case before.open() && !m.tolerated:
		c.broken(rule+model, m.path, "The other schema allows any value for the undeclared property %s. "+
			`Use the compatibility policy LENIENT, or start a subject with "additionalProperties": false.`, m.name)
	default:
		c.note(rule+model, m.path, "The property %s was added.", m.name)
	}
}

func (c *comparison) dependencies(old, new *node, path string) {
	split := func(n *node) (map[string]map[string]bool, map[string]*node) {
		c.Spend(len(n.dependencies))
		names, schemas := map[string]map[string]bool{}, map[string]*node{}
		for _, d := range n.dependencies {
			if d.schema != nil {
				schemas[d.property] = d.schema
			} else {
				names[d.property] = c.set(d.required)
			}
		}
		return names, schemas
	}
	const stricter = "The property %s has a new dependency, which old data may violate. Remove it."
	const looser = "The property %s has fewer dependencies."
	oldNames, oldSchemas := split(old)
	newNames, newSchemas := split(new)
	for _, name := range sortedKeys(oldNames, newNames) {
		switch change, _ := c.sets(oldNames[name], newNames[name]); {
		case oldNames[name] == nil:
			c.broken("DEPENDENCY_ARRAY_ADDED", join(path, name), stricter, name)
		case newNames[name] == nil:
			c.note("DEPENDENCY_ARRAY_REMOVED", join(path, name), looser, name)
		case change == "NARROWED":
			c.note("DEPENDENCY_ARRAY_NARROWED", join(path, name), looser, name)
		case change != "":
			c.broken("DEPENDENCY_ARRAY_"+change, join(path, name), stricter, name)
		}
	}
	for _, name := range sortedKeys(oldSchemas, newSchemas) {
		switch before, after := oldSchemas[name], newSchemas[name]; {
		case before == nil:
			c.broken("DEPENDENCY_SCHEMA_ADDED", join(path, name), stricter, name)
		case after == nil:
			c.note("DEPENDENCY_SCHEMA_REMOVED", join(path, name), looser, name)
		default:
			c.compare(c.shapes.of(before), c.shapes.of(after), join(path, name))
		}
	}
}

// arrayContent returns the schema of all items of a list, if any, and the content model of a tuple.
func arrayContent(n *node) (each *node, tuple content) {
	rest := cmp.Or(n.items, n.unevaluatedItems)
	if n.prefixItems != nil || n.resource.draft >= draft2020 && rest != nil && rest.source.Kind == jsontree.Bool {
		return nil, newContent(rest, nil)
	}
	// Without a tuple, additionalItems has no effect on payloads, but Confluent's rules compare it.
	source := n.source.Get("additionalItems")
	if i := slices.IndexFunc(n.children, func(child *node) bool { return child.source == source }); i >= 0 {
		tuple = newContent(n.children[i], nil)
	}
	return rest, tuple
}

func (c *comparison) array(old, new *node, path string) {
	if !c.Spend(len(old.children) + len(new.children)) {
		return
	}
	oldEach, before := arrayContent(old)
	newEach, after := arrayContent(new)
	items := join(path, "items")
	switch {
	case oldEach != nil && newEach != nil:
		c.compare(c.shapes.of(oldEach), c.shapes.of(newEach), items)
	case oldEach != nil:
		c.note("SCHEMA_REMOVED", items, "The items no longer have one schema.")
	case newEach != nil:
		c.broken("SCHEMA_ADDED", items, "The items now have a schema, which old data may violate. Remove it.")
	}
	for i := range max(len(old.prefixItems), len(new.prefixItems)) {
		m := member{noun: "item", rule: "ITEM", name: strconv.Itoa(i), path: join(items, strconv.Itoa(i))}
		switch {
		case i >= len(new.prefixItems):
			m.shape = c.shapes.of(old.prefixItems[i])
			c.removed(m, after)
		case i >= len(old.prefixItems):
			m.shape = c.shapes.of(new.prefixItems[i])
			c.addedItem(m, before)
		default:
			c.compare(c.shapes.of(old.prefixItems[i]), c.shapes.of(new.prefixItems[i]), m.path)
		}
	}
	c.models(before, after, "ADDITIONAL_ITEMS", join(path, "additionalItems"), false)
	c.bounds(old, new, jsontree.Array, path)
	if new.uniqueItems && !old.uniqueItems {
		c.broken("UNIQUE_ITEMS_ADDED", join(path, "uniqueItems"),
			"Items must now be unique, but old data may repeat some. Remove uniqueItems.")
	} else if old.uniqueItems && !new.uniqueItems {
		c.note("UNIQUE_ITEMS_REMOVED", join(path, "uniqueItems"), "Items may now repeat.")
	}
}

func (c *comparison) addedItem(m member, before content) {
	switch {
	case c.added(m, before):
	case before.open():
		c.broken("ITEM_ADDED_TO_OPEN_CONTENT_MODEL", m.path,
			"The other schema allows any value for the item %s. Leave it undeclared.", m.name)
	default:
		c.note("ITEM_ADDED_TO_CLOSED_CONTENT_MODEL", m.path, "The item %s was added.", m.name)
	}
}
