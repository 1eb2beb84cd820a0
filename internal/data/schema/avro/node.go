package avro

import (
	"strings"

	"github.com/klamm/klamm/internal/data/schema/internal/walk"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

type kind uint8

const (
	kindNull kind = iota
	kindBoolean
	kindInt
	kindLong
	kindFloat
	kindDouble
	kindBytes
	kindString
	kindRecord
	kindEnum
	kindFixed
	kindArray
	kindMap
	kindUnion
)

var kindNames = [...]string{
	"null", "boolean", "int", "long", "float", "double", "bytes", "string", "record", "enum", "fixed", "array", "map", "union",
}

func (k kind) String() string { return kindNames[k] }

// node is a type. All uses of a named type share one node, so nodes may form cycles.
type node struct {
	kind    kind
	props   []jsontree.Value // attributes that Avro does not define, including logicalType
	logical logical

	name     string   // full name of a record, enum or fixed
	aliases  []string // as written, so relative to its namespace
	doc      *jsontree.Value
	document int // the number of the text that defines it
	imported bool
	isError  bool // a record that is declared as "error"

	fields   []*field
	symbols  []string
	index    map[string]int  // positions of the fields or symbols, or of the branches by their tags
	def      *jsontree.Value // the default symbol
	size     int
	elem     *node // of an array or map
	branches []*node
}

type field struct {
	name    string
	typ     *node
	doc     *jsontree.Value
	def     *jsontree.Value
	order   string
	aliases []string
	props   []jsontree.Value
}

// tag returns the name that identifies the type in a union.
func (n *node) tag() string {
	if n.name != "" {
		return n.name
	}
	return n.kind.String()
}

// String describes the type for a message.
func (n *node) String() string {
	if n.kind != kindUnion {
		return walk.Clip(n.tag())
	}
	const shown = 8
	var tags []string
	for _, b := range n.branches[:min(len(n.branches), shown)] {
		tags = append(tags, b.String())
	}
	if len(n.branches) > shown {
		tags = append(tags, "...")
	}
	return "[" + strings.Join(tags, ", ") + "]"
}

func splitName(full string) (namespace, name string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(i, 0)], full[i+1:]
}

// Qualify returns the full name for a name that is used in a namespace.
func Qualify(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}
