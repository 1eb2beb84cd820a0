package pgcatalog

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// definitions collects functions.
type definitions []function.Definition

// add adds a variant. The result is valid until the next one is added.
func (d *definitions) add(name, signature string, body function.Body) *function.Definition {
	*d = append(*d, function.Definition{Name: name, Signature: signature, Body: body})
	return &(*d)[len(*d)-1]
}

// addConstant adds functions that always have one result. Spaces separate their names.
func (d *definitions) addConstant(names, signature string, result any) {
	for name := range strings.FieldsSeq(names) {
		d.add(name, signature, func([]any) (any, error) { return result, nil })
	}
}

var functionNames = sync.OnceValue(func() map[string]bool {
	// The engine has these two, but like the others, they choose the standard dialect.
	names := map[string]bool{"FORMAT": true, "QUOTE_IDENT": true}
	for _, d := range new(snapshot).functions() {
		names[d.Name] = true
	}

	return names
})

// isFunction reports whether a name in upper case is a function of this package.
func isFunction(name string) bool { return functionNames()[name] }

func (s *snapshot) functions() []function.Definition {
	return slices.Concat(s.sessionFunctions(), s.describingFunctions(), s.objectFunctions(), helperFunctions())
}

func (s *snapshot) sessionFunctions() (list definitions) {
	list.addConstant("VERSION", "-> STRING", "PostgreSQL "+s.Parameters["server_version"])
	list.addConstant("CURRENT_USER SESSION_USER CURRENT_ROLE USER", "-> STRING", s.User)
	list.addConstant("CURRENT_DATABASE CURRENT_CATALOG", "-> STRING", s.Database)
	list.addConstant("CURRENT_SCHEMA", "-> STRING", Schema)
	list.add("CURRENT_SCHEMAS", "implicit BOOLEAN -> ARRAY<STRING>", func(args []any) (any, error) {
		if args[0] == true {
			return []any{catalogSchema, Schema}, nil
		}
		return []any{Schema}, nil
	})
	list.addConstant("PG_IS_IN_RECOVERY", "-> BOOLEAN", false)
	list.addConstant("PG_MY_TEMP_SCHEMA", "-> BIGINT", int64(0))
	list.addConstant("PG_IS_OTHER_TEMP_SCHEMA", "oid BIGINT -> BOOLEAN", false)

	list.addConstant("PG_ADVISORY_UNLOCK_ALL", "-> STRING", "") // a session can hold no such lock
	list.add("SET_CONFIG", "name STRING, value STRING, is_local BOOLEAN -> STRING",
		s.assignments.setConfig).TakesNull = true
	list.add("CURRENT_SETTING", "name STRING, missing_ok BOOLEAN? -> STRING", func(args []any) (any, error) {
		name := args[0].(string)
		if value, ok := s.Parameters[strings.ToLower(name)]; ok {
			return value, nil
		}
		if len(args) > 1 && args[1] == true {
			return nil, nil
		}
		return nil, sqlstate.UndefinedObject.Errorf("there is no parameter %q; pg_settings lists them",
			syntax.Shorten(name))
	})

	return list
}

func (s *snapshot) describingFunctions() (list definitions) {
	// Nothing exists that these could describe.
	list.addConstant(`PG_GET_EXPR PG_GET_CONSTRAINTDEF PG_GET_INDEXDEF PG_GET_TRIGGERDEF PG_GET_RULEDEF
		PG_GET_PARTKEYDEF PG_GET_PARTITION_CONSTRAINTDEF PG_GET_STATISTICSOBJDEF PG_GET_STATISTICSOBJDEF_COLUMNS
		PG_GET_FUNCTIONDEF PG_GET_FUNCTION_RESULT PG_GET_FUNCTION_ARGUMENTS PG_GET_FUNCTION_IDENTITY_ARGUMENTS
		PG_GET_SERIAL_SEQUENCE PG_TABLESPACE_LOCATION COL_DESCRIPTION SHOBJ_DESCRIPTION`,
		"object ANY, options ANY... -> STRING", nil)
	list.addConstant(`PG_FUNCTION_IS_VISIBLE PG_COLLATION_IS_VISIBLE PG_OPCLASS_IS_VISIBLE
		PG_STATISTICS_OBJ_IS_VISIBLE`,
		"oid BIGINT -> BOOLEAN", nil)
	list.addConstant("PG_RELATION_IS_PUBLISHABLE", "relation ANY -> BOOLEAN", false)

	// A session does not know the sizes.
	list.addConstant("PG_TABLE_SIZE PG_RELATION_SIZE PG_TOTAL_RELATION_SIZE PG_INDEXES_SIZE PG_DATABASE_SIZE",
		"object ANY -> BIGINT", nil)

	list.add("PG_TABLE_IS_VISIBLE", "oid BIGINT -> BOOLEAN", s.ofRelation(func(*relation) any { return true }))
	list.add("PG_TYPE_IS_VISIBLE", "oid BIGINT -> BOOLEAN", func(args []any) (any, error) {
		if typeByOID(args[0].(int64)) == nil {
			return nil, nil
		}
		return true, nil
	})
	list.add("OBJ_DESCRIPTION", "oid BIGINT, catalog STRING? -> STRING", func(args []any) (any, error) {
		if len(args) > 1 && args[1] != "pg_class" {
			return nil, nil
		}
		return s.ofRelation(func(r *relation) any { return r.kind })(args)
	})
	list.add("PG_GET_USERBYID", "oid BIGINT -> STRING", func(args []any) (any, error) {
		if args[0] == userOID {
			return s.User, nil
		}
		return fmt.Sprintf("unknown (OID=%d)", args[0]), nil
	})
	list.add("PG_ENCODING_TO_CHAR", "encoding INTEGER -> STRING", func(args []any) (any, error) {
		return map[int32]string{6: "UTF8"}[args[0].(int32)], nil
	})
	list.add("FORMAT_TYPE", "oid BIGINT, modifier INTEGER -> STRING", formatType).TakesNull = true

	return slices.Concat(list, s.privilegeFunctions(), s.viewFunctions())
}

// ofRelation returns the code of a function whose first argument is the OID of a relation. For other OIDs it is NULL.
func (s *snapshot) ofRelation(result func(*relation) any) function.Body {
	return func(args []any) (any, error) {
		r, err := s.relation(args[0].(int64))
		if r == nil {
			return nil, err
		}
		return result(r), nil
	}
}

func formatType(args []any) (any, error) {
	if args[0] == nil {
		return nil, nil
	}

	t := typeByOID(args[0].(int64))
	if t == nil {
		return "???", nil
	}

	modifier, _ := args[1].(int32)
	return t.format(modifier), nil
}

// helperFunctions returns the functions of Postgres that hardly occur outside of queries on the catalog.
func helperFunctions() (list definitions) {
	list.add("PARSE_IDENT", "name STRING -> ARRAY<STRING>", parseName)
	list.add("INT8AND", "a BIGINT, b BIGINT -> BIGINT", func(args []any) (any, error) {
		return args[0].(int64) & args[1].(int64), nil
	})
	list.add("PG_SIZE_PRETTY", "bytes BIGINT -> STRING", func(args []any) (any, error) {
		return prettySize(args[0].(int64)), nil
	})

	list.add("ARRAY_LOWER", "array ARRAY<T>, dimension INTEGER -> INTEGER", func(args []any) (any, error) {
		if len(args[0].([]any)) == 0 || args[1] != int32(1) {
			return nil, nil
		}
		return int32(1), nil
	})
	list.add("GENERATE_SUBSCRIPTS", "array ARRAY<T>, dimension INTEGER -> INTEGER", subscripts).IsTable = true

	expand := list.add("_PG_EXPANDARRAY", "array ARRAY<T> -> T", expandArray)
	expand.IsTable = true
	expand.Result = func(args []types.Type) types.Type {
		position := types.Field{Name: "n", Type: types.Of(types.KindInt)}
		return types.StructOf(types.Field{Name: "x", Type: *args[0].Elem}, position)
	}

	return list
}

func parseName(args []any) (any, error) {
	const maxParts = 100

	written := args[0].(string)
	if strings.Count(written, ".") > maxParts || strings.Count(written, `"`)%2 == 1 {
		return nil, errors.New("the text is not a name")
	}

	var parts []any
	for _, part := range splitName(written) {
		parts = append(parts, part)
	}
	return parts, nil
}

func subscripts(args []any) (any, error) {
	positions := []any{}
	for i := 0; args[1] == int32(1) && i < len(args[0].([]any)); i++ {
		positions = append(positions, int32(i+1))
	}

	return positions, nil
}

func expandArray(args []any) (any, error) {
	pairs := []any{}
	for i, element := range args[0].([]any) {
		pairs = append(pairs, types.Struct{element, int32(i + 1)})
	}

	return pairs, nil
}

// prettySize uses the smallest unit in which the number stays below 10,240.
func prettySize(bytes int64) string {
	const limit = 10 << 10

	units := []string{"bytes", "kB", "MB", "GB", "TB", "PB"}
	size := float64(bytes)
	for len(units) > 1 && max(size, -size) >= limit-0.5 {
		size, units = size/1024, units[1:]
	}

	return strconv.FormatFloat(math.Round(size), 'f', 0, 64) + " " + units[0]
}
