package rows

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	ice "github.com/apache/iceberg-go"
)

// retiredSuffix follows the name of a column that has made way for one of another type.
const retiredSuffix = "_old"

// Retire renames the column that has refused a value, if the user has declared another type for its field.
// Iceberg cannot change a type, so the old rows keep their values under the new name, and [Evolve] then adds the
// declared column. reason is the error of [Encoder.Encode] or Evolve. The result is nil if no column can make
// way; key and partition columns never do.
func Retire(schema *ice.Schema, spec ice.PartitionSpec, reason error, o Options) *ice.Schema {
	refused, isAboutField := errors.AsType[pathError](reason)
	parent, err := newRoot(schema, o.Types)
	if !isAboutField || err != nil {
		return nil
	}

	root := parent
	for {
		i := slices.IndexFunc(parent.children, func(c *column) bool {
			return strings.HasPrefix(strings.ToLower(refused.path)+".", strings.ToLower(c.path)+".")
		})
		if i < 0 {
			return nil
		}

		c := parent.children[i]
		if parent.kind == kindStruct && c.differsFromDeclared(o.Types) {
			if c.isNeeded(schema, spec, o) {
				return nil
			}

			c.field.Name, c.field.Required = parent.freeName(c.field.Name+retiredSuffix), false
			return ice.NewSchemaWithIdentifiers(schema.ID, schema.IdentifierFieldIDs, root.icebergFields()...)
		}
		parent = c
	}
}

// differsFromDeclared is false for a column that has only been widened since it was declared.
func (c *column) differsFromDeclared(types map[string]string) bool {
	text, _, _ := cutEncoding(pinnedType(types, c.path))
	declared := &column{path: c.path}
	if text == "" || declared.setType(parseType(text, 0), nil) != nil {
		return false
	}
	return !c.isLike(declared)
}

func (c *column) isLike(declared *column) bool {
	switch {
	case c.kind == kindLong && declared.kind == kindInt, c.kind == kindDouble && declared.kind == kindFloat:
		return true
	case c.kind != declared.kind || c.scale != declared.scale || c.length != declared.length:
		return false
	}
	return slices.EqualFunc(c.children, declared.children, (*column).isLike)
}

// isNeeded reports whether the key or the partitions use the column, or a field of it.
func (c *column) isNeeded(schema *ice.Schema, spec ice.PartitionSpec, o Options) bool {
	ids := slices.Clone(schema.IdentifierFieldIDs)
	for _, field := range spec.Fields() {
		ids = append(ids, field.SourceID())
	}

	isNeeded := slices.Contains(ids, c.field.ID) || slices.ContainsFunc(o.Key, func(name string) bool {
		return strings.HasPrefix(strings.ToLower(c.path)+".", strings.ToLower(name)+".")
	})
	c.walk(func(part *column) { isNeeded = isNeeded || slices.Contains(ids, part.field.ID) })
	return isNeeded
}

// freeName returns a name that no field of the struct has, by adding a number if it must.
func (c *column) freeName(name string) string {
	free := name
	for n := 2; c.find(free) >= 0; n++ {
		free = name + strconv.Itoa(n)
	}
	return free
}
