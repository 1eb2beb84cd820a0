package function

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/types"
)

var errNotJSON = errors.New("the text is not valid JSON")

func defineJSON(s section) {
	s.add("EXTRACTJSONFIELD", "Returns the value at a path such as $.items[0].name: a string without its quotes, anything else as JSON. "+
		`Write a name with dots as $["a.b"].`, variant("json STRING, path STRING -> STRING", extractField)).needing(treeSize)
	s.add("IS_JSON_STRING", "Reports whether a text is valid JSON.", variant("text STRING -> BOOLEAN", body(func(args []any) (any, error) {
		_, err := jsontree.ParseSchema(optional(args, 0, ""))
		return err == nil, nil
	})).withNulls()).needing(treeSize)
	s.add("JSON_ARRAY_LENGTH", "Counts the elements of a JSON array.",
		variant("json STRING -> INTEGER", ofJSON(jsontree.Array, func(items []jsontree.Value) any { return int32(len(items)) })),
	).needing(treeSize)
	s.add("JSON_ITEMS", "Returns the elements of a JSON array, each as JSON.", variant("json STRING -> ARRAY<STRING>",
		ofJSON(jsontree.Array, func(items []jsontree.Value) any { return eachItem(items, (*jsontree.Value).String) })),
	).needing(treeSize)
	s.add("JSON_KEYS", "Returns the keys of a JSON object.", variant("json STRING -> ARRAY<STRING>",
		ofJSON(jsontree.Object, func(items []jsontree.Value) any {
			return eachItem(items, func(v *jsontree.Value) string { return v.Key })
		}))).needing(treeSize)
	s.add("JSON_RECORDS", "Returns the members of a JSON object, with each value as EXTRACTJSONFIELD returns it.",
		variant("json STRING -> MAP<STRING, STRING>", ofJSON(jsontree.Object, func(items []jsontree.Value) any {
			m := make(types.Map, len(items))
			for i := range items {
				m[i] = types.Entry{Key: items[i].Key, Value: unquoted(&items[i])}
			}
			return m
		}))).needing(treeSize)
	s.add("JSON_ARRAY_CONTAINS", "Reports whether a JSON array has a value.",
		variant("json STRING, value ORDERED -> BOOLEAN", jsonContains).withNulls()).needing(treeSize)
	s.add("JSON_CONCAT", "Joins JSON objects into one, in which later members win. Other values become one array.",
		variant("first STRING, rest STRING... -> STRING", body(jsonConcat))).needing(treeSize)
	s.add("TO_JSON_STRING", "Returns any value as JSON.", variant("value ANY -> STRING", func(c *Call) Body {
		return func(args []any) (any, error) { return string(types.TimesAsText.Append(nil, args[0], &c.Args[0])), nil }
	}).withNulls()).expanding(asText)
}

// treeSize returns the memory for the arguments that may be JSON as trees. The parser refuses a text with too many values.
func treeSize(args []any) (size int) {
	const largestTree = 160 * schema.MaxJSONValues

	for _, arg := range args {
		if text, ok := arg.(string); ok {
			size += min(int(budget.JSONBytes(text)), largestTree)
		}
	}

	return size
}

// ofJSON returns code that gives NULL for JSON of another kind.
func ofJSON(kind jsontree.Kind, f func(items []jsontree.Value) any) binder {
	return body(func(args []any) (any, error) {
		tree, err := jsontree.ParseSchema(args[0].(string))
		if err != nil && strings.TrimSpace(args[0].(string)) != "" {
			return nil, errNotJSON
		}
		if !tree.Is(kind) {
			return nil, nil
		}
		return f(tree.Items), nil
	})
}

func eachItem(items []jsontree.Value, f func(*jsontree.Value) string) []any {
	out := make([]any, len(items))
	for i := range items {
		out[i] = f(&items[i])
	}
	return out
}

func unquoted(v *jsontree.Value) string {
	if v.Kind == jsontree.String {
		return v.Text
	}
	return v.String()
}

func extractField(c *Call) Body {
	compile := remember(c, parsePath)
	return func(args []any) (any, error) {
		path, err := compile(args[1].(string))
		if err != nil {
			return nil, err
		}
		node, err := jsontree.ParseSchema(args[0].(string))
		if err != nil { // as in ksqlDB, what follows the first value does not matter
			scanner := jsonscan.Scanner{Data: []byte(args[0].(string)), MaxDepth: schema.MaxSchemaDepth}
			if first := scanner.Skip(); scanner.Err == nil {
				node, err = jsontree.ParseSchema(string(first))
			}
		}
		if err != nil {
			return nil, errNotJSON
		}
		for _, step := range path {
			if i, err := strconv.Atoi(step); err == nil && node.Is(jsontree.Array) && i >= 0 && i < len(node.Items) {
				node = &node.Items[i]
			} else {
				node = node.Get(step)
			}
		}
		if node == nil || node.Kind == jsontree.Null {
			return nil, nil
		}
		return unquoted(node), nil
	}
}

func parsePath(text string) (steps []string, err error) {
	text, ok := strings.CutPrefix(text, "$")
	for ok && text != "" {
		var step string
		switch {
		case strings.HasPrefix(text, `["`):
			step, text, ok = strings.Cut(text[2:], `"]`)
		case strings.HasPrefix(text, `['`):
			step, text, ok = strings.Cut(text[2:], `']`)
		case text[0] == '[':
			step, text, ok = strings.Cut(text[1:], "]")
		default:
			end := 1 + strings.IndexAny(text[1:]+".", ".[")
			step, text, ok = text[1:end], text[end:], text[0] == '.' && end > 1
		}
		steps = append(steps, step)
	}
	if !ok {
		return nil, errors.New("the path is invalid; write one such as $.items[0].name")
	}
	return steps, nil
}

func jsonContains(c *Call) Body {
	return func(args []any) (any, error) {
		tree, err := jsontree.ParseSchema(optional(args, 0, ""))
		if err != nil || tree.Kind != jsontree.Array {
			return false, nil
		}
		want, err := jsontree.ParsePayload(types.TimesAsText.Append(nil, args[1], &c.Args[1]))
		return err == nil && slices.ContainsFunc(tree.Items, func(v jsontree.Value) bool {
			return v.Kind == want.Kind && (v.Text == want.Text || v.Kind == jsontree.Number && v.Decimal() == want.Decimal())
		}), nil
	}
}

func jsonConcat(args []any) (any, error) {
	array, members, onlyObjects := jsontree.Value{Kind: jsontree.Array}, types.Map{}, true
	for _, arg := range args {
		tree, err := jsontree.ParseSchema(arg.(string))
		if err != nil {
			return nil, errNotJSON
		}
		if onlyObjects = onlyObjects && tree.Kind == jsontree.Object; tree.Kind == jsontree.Array {
			array.Items = append(array.Items, tree.Items...)
			continue
		}
		array.Items = append(array.Items, *tree)
		for _, member := range tree.Items {
			members = append(members, types.Entry{Key: member.Key, Value: member})
		}
	}
	if !onlyObjects {
		return array.String(), nil
	}
	object := jsontree.Value{Kind: jsontree.Object}
	for _, e := range members.Distinct() {
		object.Items = append(object.Items, e.Value.(jsontree.Value))
	}
	return object.String(), nil
}
