package function

import (
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var errNotPairs = sqlstate.InvalidParameterValue.Errorf("it needs pairs of a key that is not NULL and a value")

func defineStandardJSON(s section) {
	parsing := cost{scratch: treeSize}
	building := cost{result: func(c *Call, args []any) int { return 2 * allAsText(c, args) }}

	s.add("JSONB_MEMBER", "Returns a member of an object or an element of an array, as -> does.",
		selecting("JSON", asJSON)...).needing(treeSize)
	s.add("JSONB_MEMBER_TEXT", "Returns a member of an object or an element of an array as text, as ->> does.",
		selecting("STRING", asPlainText)...).needing(treeSize)
	s.addNames("JSONB_EXTRACT_PATH JSON_EXTRACT_PATH", "Returns the value at a path of keys and indexes, as #> does.",
		parsing, following("JSON", asJSON)...)
	s.addNames("JSONB_EXTRACT_PATH_TEXT JSON_EXTRACT_PATH_TEXT", "Returns the value at a path as text, as #>> does.",
		parsing, following("STRING", asPlainText)...)

	s.addNames("JSONB_TYPEOF JSON_TYPEOF", "Returns object, array, string, number, boolean or null.", parsing,
		variant("json JSON -> STRING", ofTree(func(v *jsontree.Value, _ []any) (any, error) {
			return v.Kind.String(), nil
		})))
	s.addNames("JSONB_ARRAY_LENGTH JSON_ARRAY_LENGTH", "Counts the elements of a JSON array.", parsing,
		variant("json JSON -> INTEGER", ofTree(func(v *jsontree.Value, _ []any) (any, error) {
			return int32(len(v.Items)), needKind(v, jsontree.Array)
		})))

	s.addNames("TO_JSONB TO_JSON ROW_TO_JSON ARRAY_TO_JSON",
		"Returns any value as JSON. A text becomes a JSON string; a cast parses it.",
		building,
		variant("value ANY -> JSON", withCall(func(c *Call, args []any) (any, error) {
			return c.canonical(types.TimesAsText.Append(nil, args[0], &c.Args[0]))
		})))
	s.addNames("JSONB_BUILD_ARRAY JSON_BUILD_ARRAY", "Returns a JSON array of the arguments.", building,
		variant("values ANY... -> JSON", withCall(buildArray)).withNulls())
	s.addNames("JSONB_BUILD_OBJECT JSON_BUILD_OBJECT", "Returns a JSON object of keys, each followed by its value.",
		building, variant("members ANY... -> JSON", withCall(buildObject)).withNulls())
	s.addNames("JSONB_OBJECT JSON_OBJECT", "Returns a JSON object of texts. In one array, a value follows each key.",
		building, variant("keys ARRAY<STRING>, values ARRAY<STRING>? -> JSON", withCall(objectOfTexts)))

	s.addNames("JSONB_PRETTY", "Writes JSON with a line for each value.", parsing,
		variant("json JSON -> STRING", func(c *Call) Body {
			return ofTree(func(v *jsontree.Value, _ []any) (any, error) {
				text, err := appendPretty(c, nil, v, "\n")
				return string(text), err
			})(c)
		}))
}

func defineJSONRows(s section) {
	rows := func(kind jsontree.Kind, value func(*jsontree.Value) any) binder {
		return ofTree(func(v *jsontree.Value, _ []any) (any, error) {
			values := make([]any, len(v.Items))
			for i := range v.Items {
				values[i] = value(&v.Items[i])
			}
			return values, needKind(v, kind)
		})
	}

	parsing := cost{scratch: treeSize}
	s.addNames("JSONB_ARRAY_ELEMENTS JSON_ARRAY_ELEMENTS", "Returns a row for each element of a JSON array.", parsing,
		variant("json JSON -> JSON", rows(jsontree.Array, asJSON)))
	s.addNames("JSONB_ARRAY_ELEMENTS_TEXT JSON_ARRAY_ELEMENTS_TEXT", "Returns each element of a JSON array as text.",
		parsing, variant("json JSON -> STRING", rows(jsontree.Array, asPlainText)))
	s.addNames("JSONB_OBJECT_KEYS JSON_OBJECT_KEYS", "Returns a row for each key of a JSON object.", parsing,
		variant("json JSON -> STRING", rows(jsontree.Object, func(v *jsontree.Value) any { return v.Key })))

	members := func(kind types.Kind, value func(*jsontree.Value) any) *Variant {
		member := func(v *jsontree.Value) any { return types.Struct{v.Key, value(v)} }
		fields := []types.Field{{Name: "key", Type: types.Of(types.KindString)}, {Name: "value", Type: types.Of(kind)}}

		return variant("json JSON -> STRUCT", rows(jsontree.Object, member)).returning(
			func([]types.Type) types.Type { return types.StructOf(fields...) })
	}
	s.addNames("JSONB_EACH JSON_EACH",
		"Returns a row for each member of an object. In FROM, its columns are key and value.",
		parsing, members(types.KindJSON, asJSON))
	s.addNames("JSONB_EACH_TEXT JSON_EACH_TEXT", "Works like JSONB_EACH, with the values as text.",
		parsing, members(types.KindString, asPlainText))
}

// ofTree returns code that parses its first argument, and passes it on with the others.
func ofTree(f func(v *jsontree.Value, others []any) (any, error)) binder {
	return body(func(args []any) (any, error) {
		tree, err := types.ParseJSON(args[0].(string))
		if err != nil {
			return nil, err
		}

		return f(tree, args[1:])
	})
}

func needKind(v *jsontree.Value, kind jsontree.Kind) error {
	if v.Kind != kind {
		return sqlstate.InvalidParameterValue.Errorf("the JSON is %s, not an %s", v.Describe(), kind)
	}

	return nil
}

func asJSON(v *jsontree.Value) any {
	if v == nil {
		return nil
	}

	return types.CanonicalJSON(v)
}

func asPlainText(v *jsontree.Value) any {
	switch {
	case v.Is(jsontree.Null):
		return nil
	case v.Is(jsontree.String):
		return v.Text
	}

	return asJSON(v)
}

// elementAt returns an element of an array, or nil. The first is 0, and the last is -1.
func elementAt(v *jsontree.Value, index int64) *jsontree.Value {
	if !v.Is(jsontree.Array) {
		return nil
	}

	if index < 0 {
		index += int64(len(v.Items))
	}
	if index < 0 || index >= int64(len(v.Items)) {
		return nil
	}
	return &v.Items[index]
}

func selecting(returns string, result func(*jsontree.Value) any) []*Variant {
	return []*Variant{
		variant("json JSON, key STRING -> "+returns, ofTree(func(v *jsontree.Value, others []any) (any, error) {
			return result(v.Get(others[0].(string))), nil
		})),
		variant("json JSON, index BIGINT -> "+returns, ofTree(func(v *jsontree.Value, others []any) (any, error) {
			if !isContainer(v) { // jsonb keeps a scalar as an array of one
				v = &jsontree.Value{Kind: jsontree.Array, Items: []jsontree.Value{*v}}
			}
			return result(elementAt(v, others[0].(int64))), nil
		})),
	}
}

func following(returns string, result func(*jsontree.Value) any) []*Variant {
	follow := func(v *jsontree.Value, path []any) (any, error) {
		for _, step := range path {
			if step == nil {
				return nil, nil
			}

			if index, err := strconv.ParseInt(step.(string), 10, 64); err == nil && v.Is(jsontree.Array) {
				v = elementAt(v, index)
			} else {
				v = v.Get(step.(string))
			}
		}

		return result(v), nil
	}

	return []*Variant{
		variant("json JSON, path STRING... -> "+returns, ofTree(follow)),
		variant("json JSON, path ARRAY<STRING> -> "+returns, ofTree(func(v *jsontree.Value, others []any) (any, error) {
			return follow(v, asList(others[0]))
		})),
	}
}

// canonical returns a JSON text as a value of the type JSON.
func (c *Call) canonical(data []byte) (any, error) {
	text := string(data)
	c.hold(treeSize([]any{text}))

	tree, err := types.ParseJSON(text)
	if err != nil {
		return nil, sqlstate.InvalidParameterValue.Errorf("the JSON would be too large or too deep")
	}
	return types.CanonicalJSON(tree), nil
}

func buildArray(c *Call, args []any) (any, error) {
	columns := make([]types.Field, len(args))
	for i := range columns {
		columns[i].Type = c.Args[i]
	}

	return c.canonical(types.TimesAsText.AppendArray(nil, args, columns))
}

func buildObject(c *Call, args []any) (any, error) {
	var columns []types.Field
	var values types.Row
	for i := 0; i < len(args); i += 2 {
		if args[i] == nil || i+1 == len(args) {
			return nil, errNotPairs
		}

		columns = append(columns, types.Field{Name: types.JSONKey(args[i], &c.Args[i]), Type: c.Args[i+1]})
		values = append(values, args[i+1])
	}

	return c.canonical(types.TimesAsText.AppendObject(nil, values, columns))
}

func objectOfTexts(c *Call, args []any) (any, error) {
	keys, values := asList(args[0]), optional[[]any](args, 1, nil)
	if len(args) == 1 {
		keys = nil
		for pair := range slices.Chunk(asList(args[0]), 2) {
			keys, values = append(keys, pair[0]), append(values, pair[1:]...)
		}
	}
	if len(keys) != len(values) || countNulls(keys) > 0 {
		return nil, errNotPairs
	}

	members := make(types.Map, len(keys))
	for i, key := range keys {
		members[i] = types.Entry{Key: key, Value: values[i]}
	}

	text := types.Of(types.KindString)
	return c.canonical(types.TimesAsText.Append(nil, members, new(types.MapOf(text, text))))
}

// appendPretty appends a value whose line begins with a line feed and some spaces.
func appendPretty(c *Call, dst []byte, v *jsontree.Value, line string) (_ []byte, err error) {
	if !isContainer(v) {
		return v.Append(dst), c.holdResult(len(dst))
	}

	brackets, inner := "[]", line+"    "
	if v.Kind == jsontree.Object {
		brackets = "{}"
	}

	dst = append(dst, brackets[0])
	for i := range v.Items {
		if i > 0 {
			dst = append(dst, ',')
		}

		dst = append(dst, inner...)
		if v.Kind == jsontree.Object {
			dst = append(jsontree.AppendString(dst, v.Items[i].Key), ": "...)
		}
		if dst, err = appendPretty(c, dst, &v.Items[i], inner); err != nil {
			return nil, err
		}
	}

	return append(append(dst, line...), brackets[1]), c.holdResult(len(dst))
}
