package pgcatalog

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// objectFunctions returns the functions behind the casts to and from types such as regclass.
func (s *snapshot) objectFunctions() (list definitions) {
	same := func(args []any) (any, error) { return args[0], nil }
	addNumbers := func(name string) {
		list.add(name, "oid BIGINT -> BIGINT", same).Result = always(bigint)
		list.add(name, "oids ARRAY<BIGINT> -> ARRAY<BIGINT>", same).Result = always(types.ArrayOf(bigint))
	}
	addNumbers(types.NoObject.String())

	for object := types.ClassObject; object <= types.RoleObject; object++ {
		name := object.String()
		list.add(name, "name STRING -> BIGINT", func(args []any) (any, error) {
			return s.requireOID(object, args[0].(string))
		})
		addNumbers(name)

		list.add("TO_"+name, "name STRING -> BIGINT", func(args []any) (any, error) {
			return s.oidOf(object, args[0].(string))
		}).Result = always(object.Type())

		names := func(args []any) (any, error) { return s.namesOf(object, args[0]) }
		list.add(name+"OUT", "oid BIGINT -> STRING", names)
		list.add(name+"OUT", "oids ARRAY<BIGINT> -> ARRAY<STRING>", names)
	}

	return list
}

func always(t types.Type) func([]types.Type) types.Type {
	return func([]types.Type) types.Type { return t }
}

// requireOID is oidOf for an object that has to exist. The name may be its number.
func (s *snapshot) requireOID(object types.Object, name string) (any, error) {
	if oid, err := strconv.ParseUint(name, 10, 32); err == nil {
		return int64(oid), nil
	}

	oid, err := s.oidOf(object, name)
	if oid == nil && err == nil {
		return nil, fmt.Errorf("nothing has the name %q; to_%s gives NULL instead of this error", syntax.Shorten(name),
			strings.ToLower(object.String()))
	}
	return oid, err
}

// oidOf returns the OID for a name as a statement writes it, or nil.
func (s *snapshot) oidOf(object types.Object, written string) (any, error) {
	parts := splitName(written)
	name, schema := parts[len(parts)-1], ""
	if len(parts) > 1 {
		schema = parts[len(parts)-2]
	}

	switch {
	case object == types.ClassObject:
		return s.classOID(schema, name)
	case object == types.NamespaceObject && name == Schema:
		return schemaOID, nil
	case object == types.NamespaceObject && name == catalogSchema:
		return catalogOID, nil
	case object == types.RoleObject && name == s.User:
		return userOID, nil
	case object == types.TypeObject && typeByName(name) != nil:
		return typeByName(name).oid, nil
	}

	return nil, nil
}

func (s *snapshot) classOID(schema, name string) (any, error) {
	if t := tables()[catalogSchema+"."+name]; t != nil && t.oid != 0 && (schema == "" || schema == catalogSchema) {
		return t.oid, nil
	}
	if schema != "" && schema != Schema {
		return nil, nil
	}

	relations, err := s.relations()
	if i := slices.IndexFunc(relations, func(r *relation) bool { return r.name == name }); i >= 0 {
		return relations[i].oid, nil
	}
	return nil, err
}

// namesOf returns the name for an OID, or the names for an array of them. An unknown one is shown as its number.
func (s *snapshot) namesOf(object types.Object, value any) (_ any, err error) {
	switch value := value.(type) {
	case int64:
		return s.nameOf(object, value)
	case []any:
		names := make([]any, len(value))
		for i := 0; err == nil && i < len(value); i++ {
			names[i], err = s.namesOf(object, value[i])
		}
		return names, err
	}

	return value, nil
}

func (s *snapshot) nameOf(object types.Object, oid int64) (string, error) {
	switch {
	case oid == 0:
		return "-", nil
	case object == types.NamespaceObject && oid == schemaOID:
		return Schema, nil
	case object == types.NamespaceObject && oid == catalogOID:
		return catalogSchema, nil
	case object == types.RoleObject && oid == userOID:
		return syntax.QuoteStandard(s.User), nil
	case object == types.TypeObject && typeByOID(oid) != nil:
		return typeByOID(oid).sqlName, nil
	case object != types.ClassObject:
		return strconv.FormatInt(oid, 10), nil
	}

	for _, t := range tables() {
		if t.oid == oid {
			return t.name, nil
		}
	}

	r, err := s.relation(oid)
	if r == nil {
		return strconv.FormatInt(oid, 10), err
	}
	return syntax.QuoteStandard(r.name), nil
}

// splitName divides a qualified name at its dots, removes the quotes, and folds what had none to lower case.
func splitName(written string) (parts []string) {
	var part strings.Builder
	pieces := strings.Split(strings.TrimSpace(written), `"`)

	for i, piece := range pieces {
		switch isQuoted := i%2 == 1; {
		case isQuoted:
			part.WriteString(piece)
		case piece == "" && i > 0 && i < len(pieces)-1:
			part.WriteByte('"')
		default:
			for n, name := range strings.Split(strings.ToLower(piece), ".") {
				if n > 0 {
					parts = append(parts, part.String())
					part.Reset()
				}
				part.WriteString(name)
			}
		}
	}

	return append(parts, part.String())
}
