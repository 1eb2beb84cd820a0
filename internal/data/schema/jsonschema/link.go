package jsonschema

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

// metaDefinitions stands in for a metaschema. The compiler checks values against its root; these are the parts that schemas
// refer to.
const metaDefinitions = `{"definitions": {
	"nonNegativeInteger": {"type": "integer", "minimum": 0},
	"nonNegativeIntegerDefault0": {"$ref": "#/definitions/nonNegativeInteger"},
	"positiveInteger": {"$ref": "#/definitions/nonNegativeInteger"},
	"positiveIntegerDefault0": {"$ref": "#/definitions/nonNegativeInteger"},
	"schemaArray": {"type": "array", "items": {"$ref": "#"}, "minItems": 1},
	"stringArray": {"type": "array", "items": {"type": "string"}, "uniqueItems": true},
	"simpleTypes": {"enum": ["null", "boolean", "integer", "number", "string", "array", "object"]}
}}`

// link resolves the references that root uses, directly or not, and refuses loops and excessive expansion.
func (c *compiler) link(root *node) error {
	reached := []*node{root}
	seen := map[*node]bool{root: true, nil: true}
	entered := map[*resource]bool{}
	for i := 0; i < len(reached); i++ {
		n := reached[i]
		if err := c.resolveRefs(n); err != nil {
			return err
		}
		next := []*node{n.ref, n.dynamicRef}
		if !n.onlyRef() {
			next = append(next, n.children...)
		}
		if anchors := n.resource.dynamicAnchors; !entered[n.resource] {
			entered[n.resource] = true
			for _, name := range slices.Sorted(maps.Keys(anchors)) {
				next = append(next, anchors[name])
			}
		}
		for _, m := range next {
			if !seen[m] {
				seen[m] = true
				reached = append(reached, m)
			}
		}
	}
	sizes := expansion{}
	for _, n := range reached {
		if _, err := sizes.of(n, "", 0); err != nil {
			return err
		}
	}
	return nil
}

func (c *compiler) resolveRefs(n *node) (err error) {
	if n.refText != "" {
		if n.ref, _, err = c.resolve(n.resource, n.refText); err != nil {
			return err
		}
	}
	if n.dynamicText != "" {
		var fragment string
		if n.dynamicRef, fragment, err = c.resolve(n.resource, n.dynamicText); err != nil {
			return err
		}
		if n.dynamicRef.resource.dynamicAnchors[fragment] == n.dynamicRef {
			n.dynamicAnchor = &fragment
		}
	}
	return nil
}

func (c *compiler) resolve(from *resource, reference string) (target *node, fragment string, err error) {
	r := from
	u, fragment, err := resolveURL(from.url, reference)
	if name, _, _ := strings.Cut(reference, "#"); name != "" {
		r = cmp.Or(c.resources[name], c.resources[strings.TrimPrefix(name, "./")])
		if err == nil {
			r = cmp.Or(c.resources[u.String()], r)
		}
		if r == nil && draftOf(name) != 0 {
			meta, err := c.document(name, metaDefinitions)
			if err != nil {
				return nil, "", err
			}
			meta.meta, r = draftOf(name), meta.resource
		}
		if r == nil {
			return nil, "", fmt.Errorf("the $ref %q is unknown, and URLs are never fetched; "+
				"register that schema, and add a reference named %q",
				walk.Clip(reference), walk.Clip(name))
		}
	}
	if fragment == "" || fragment[0] == '/' {
		target, err = c.pointer(r.root, fragment)
	} else {
		target, err = r.anchors[fragment], nil
	}
	if err != nil {
		return nil, "", fmt.Errorf("the target of the $ref %q: %w", walk.Clip(reference), err)
	}
	if target == nil {
		return nil, "", fmt.Errorf("the $ref %q points to nothing; check its spelling", walk.Clip(reference))
	}
	return target, fragment, nil
}

// pointer returns the schema at a JSON pointer, or nil. It may be under a keyword that the compiler does not know.
func (c *compiler) pointer(root *node, pointer string) (*node, error) {
	v, r := root.source, root.resource
	for _, step := range strings.Split(pointer, "/")[1:] {
		if v = c.member(v, strings.ReplaceAll(strings.ReplaceAll(step, "~1", "/"), "~0", "~")); v == nil {
			return nil, nil
		}
		if n := c.nodes[v]; n != nil {
			r = n.resource
		}
	}
	return c.compile(v, r)
}

func (c *compiler) member(v *jsontree.Value, name string) *jsontree.Value {
	if v.Kind != jsontree.Object {
		if i, err := strconv.Atoi(name); err == nil && i >= 0 && i < len(v.Items) {
			return &v.Items[i]
		}
		return nil
	}
	if c.members[v] == nil {
		c.members[v] = make(map[string]*jsontree.Value, len(v.Items))
		for i := range v.Items {
			c.members[v][v.Items[i].Key] = &v.Items[i]
		}
	}
	return c.members[v][name]
}

// expansion holds how many subschemas each node applies to one value. The count is 0 while it is being computed.
type expansion map[*node]int

// of returns the count for a node. via is the last $ref on the way to it.
func (e expansion) of(n *node, via string, depth int) (int, error) {
	size, known := e[n]
	switch {
	case known && size == 0:
		return 0, fmt.Errorf("the $ref %q is part of a loop that never reaches a property or an item; remove it", walk.Clip(via))
	case known:
		return size, nil
	case depth > schema.MaxSchemaDepth:
		return 0, fmt.Errorf("%w: references are nested more than %d levels deep", schema.ErrTooLarge, schema.MaxSchemaDepth)
	}
	e[n] = 0
	size = 1
	for _, child := range n.inPlace() {
		more, err := e.of(child, cmp.Or(n.refText, n.dynamicText, via), depth+1)
		if err != nil {
			return 0, err
		}
		if size += more; size > schema.BaseSteps {
			return 0, fmt.Errorf("%w: the schema applies more than %d subschemas to one value; simplify it", schema.ErrTooLarge,
				schema.BaseSteps)
		}
	}
	e[n] = size
	return size, nil
}
