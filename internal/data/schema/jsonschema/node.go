package jsonschema

import (
	"crypto/sha256"
	"net/url"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

type draft int

const (
	draft4    draft = 4
	draft6    draft = 6
	draft7    draft = 7
	draft2019 draft = 2019
	draft2020 draft = 2020
)

// resource is a document, or a subschema with an $id of its own.
type resource struct {
	url            *url.URL
	draft          draft
	document       [sha256.Size]byte // the hash of the text that contains it
	root           *node
	anchors        map[string]*node
	dynamicAnchors map[string]*node // $recursiveAnchor has the empty name
}

// node is a compiled schema or subschema. Keywords that drafts spell differently share a field.
type node struct {
	source   *jsontree.Value
	resource *resource
	children []*node // the subschemas that it applies
	never    bool    // the schema false
	meta     draft   // if set, the node stands for that draft's metaschema

	refText, dynamicText string
	ref, dynamicRef      *node
	dynamicAnchor        *string // set if dynamicRef may resolve to an outer resource

	types       []string
	enum, equal map[string]bool // keys of the values of enum and const
	bounds      []bound
	multipleOf  *jsontree.Value
	pattern     *pattern

	prefixItems      []*node
	items            *node // applies after prefixItems
	contains         *node
	unevaluatedItems *node
	uniqueItems      bool

	properties            map[string]*node
	patternProperties     []patternProperty
	additionalProperties  *node
	unevaluatedProperties *node
	propertyNames         *node
	required              []string
	dependencies          []dependency

	allOf, anyOf, oneOf       []*node
	not                       *node
	condition, then, fallback *node // if, then and else
}

type patternProperty struct {
	pattern *pattern
	schema  *node
}

// dependency applies if an object has the property. It has either names that are then required, or a schema.
type dependency struct {
	property string
	required []string
	schema   *node
}

// limit describes a keyword that bounds a number, a length or a count.
type limit struct {
	keyword   string
	rule      string // the prefix of Confluent's rules for it
	kind      jsontree.Kind
	sign      int // 1 for an upper limit, -1 for a lower one
	exclusive bool
}

var limits = [...]limit{
	{"maximum", "MAXIMUM", jsontree.Number, 1, false},
	{"minimum", "MINIMUM", jsontree.Number, -1, false},
	{"exclusiveMaximum", "EXCLUSIVE_MAXIMUM", jsontree.Number, 1, true},
	{"exclusiveMinimum", "EXCLUSIVE_MINIMUM", jsontree.Number, -1, true},
	{"maxLength", "MAX_LENGTH", jsontree.String, 1, false},
	{"minLength", "MIN_LENGTH", jsontree.String, -1, false},
	{"maxItems", "MAX_ITEMS", jsontree.Array, 1, false},
	{"minItems", "MIN_ITEMS", jsontree.Array, -1, false},
	{"maxContains", "MAX_CONTAINS", jsontree.Array, 1, false},
	{"minContains", "MIN_CONTAINS", jsontree.Array, -1, false},
	{"maxProperties", "MAX_PROPERTIES", jsontree.Object, 1, false},
	{"minProperties", "MIN_PROPERTIES", jsontree.Object, -1, false},
}

func (l *limit) countsMatches() bool { return l.keyword[3:] == "Contains" }

// bound is a limit with its value.
type bound struct {
	*limit
	text  string
	value jsontree.Decimal
}

func (b *bound) allows(d jsontree.Decimal) bool {
	beyond := d.Compare(b.value) * b.sign
	return beyond < 0 || beyond == 0 && !b.exclusive
}

func (n *node) bound(keyword string) *bound {
	for i := range n.bounds {
		if n.bounds[i].keyword == keyword {
			return &n.bounds[i]
		}
	}
	return nil
}

// onlyRef reports whether the node is a $ref whose siblings do not count, as in drafts up to 7.
func (n *node) onlyRef() bool { return n.refText != "" && n.resource.draft <= draft7 }

// inPlace returns the subschemas that apply to the same value as n.
func (n *node) inPlace() []*node {
	if n.onlyRef() {
		return []*node{n.ref}
	}
	nodes := slices.Concat(n.allOf, n.anyOf, n.oneOf, []*node{n.ref, n.not, n.condition, n.then, n.fallback})
	if n.dynamicAnchor == nil {
		nodes = append(nodes, n.dynamicRef)
	}
	for _, d := range n.dependencies {
		nodes = append(nodes, d.schema)
	}
	return slices.DeleteFunc(nodes, func(n *node) bool { return n == nil })
}

// key returns a text that is the same for two values exactly if JSON Schema calls them equal.
func key(v *jsontree.Value) string {
	if v.Kind == jsontree.String {
		return `"` + v.Text
	}
	sorted := v.Sorted()
	normalizeNumbers(&sorted)
	return sorted.String()
}

func normalizeNumbers(v *jsontree.Value) {
	if v.Kind == jsontree.Number {
		d := v.Decimal()
		v.Text = strconv.Itoa(d.Sign()) + "*" + d.Digits + "e" + strconv.FormatInt(d.Exp, 10)
	}
	for i := range v.Items {
		normalizeNumbers(&v.Items[i])
	}
}
