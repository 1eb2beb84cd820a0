package function

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

var errScalarJSON = sqlstate.InvalidParameterValue.Errorf("the JSON is neither an object nor an array")

func defineJSONEdits(s section) {
	const atPath = "json JSON, path ARRAY<STRING>"
	parsing := cost{scratch: treeSize}

	s.addNames("JSONB_CONCAT", "Merges two objects, or joins other values into an array, as || does.", parsing,
		variant("a JSON, b JSON -> JSON", editing(concatJSON)))
	s.addNames("JSONB_DELETE",
		"Removes members, elements that are such strings, or the element at an index, as - does.",
		parsing,
		variant("json JSON, key STRING -> JSON", editing(deleteKeys)),
		variant("json JSON, keys ARRAY<STRING> -> JSON", editing(func(v *jsontree.Value, args []any) error {
			return deleteKeys(v, asList(args[0]))
		})),
		variant("json JSON, index BIGINT -> JSON", editing(func(v *jsontree.Value, args []any) error {
			return cmp.Or(needKind(v, jsontree.Array), deletePath(v, []any{[]any{fmt.Sprint(args[0])}}))
		})))
	s.addNames("JSONB_DELETE_PATH", "Removes the value at a path, as #- does.", parsing,
		variant(atPath+" -> JSON", editing(deletePath)))
	s.addNames("JSONB_SET", "Replaces the value at a path. It adds a missing last step, unless create is false.",
		parsing,
		variant(atPath+", value JSON, create BOOLEAN? -> JSON", editing(setPath)))
	s.addNames("JSONB_INSERT", "Adds a member, or an element before or after the one at a path.", parsing,
		variant(atPath+", value JSON, after BOOLEAN? -> JSON", editing(insertAtPath)))
	s.addNames("JSONB_STRIP_NULLS JSON_STRIP_NULLS", "Removes the members that are null, at any depth.", parsing,
		variant("json JSON -> JSON", editing(func(v *jsontree.Value, _ []any) error {
			stripNulls(v)
			return nil
		})))
}

// editing is ofTree for code that changes the tree, which is then the result.
func editing(edit func(v *jsontree.Value, others []any) error) binder {
	return func(c *Call) Body {
		return ofTree(func(v *jsontree.Value, others []any) (any, error) {
			if err := edit(v, others); err != nil {
				return nil, err
			}

			return c.canonical(v.Append(nil)) // which checks the limits, and keeps the last value of a key
		})(c)
	}
}

func isContainer(v *jsontree.Value) bool {
	return v.Kind == jsontree.Array || v.Kind == jsontree.Object
}

// elementsOf returns the elements of an array, or else the value alone.
func elementsOf(v *jsontree.Value) []jsontree.Value {
	if v.Kind == jsontree.Array {
		return v.Items
	}

	return []jsontree.Value{*v}
}

func concatJSON(v *jsontree.Value, args []any) error {
	other, err := types.ParseJSON(args[0].(string))
	if err != nil {
		return err
	}

	if v.Kind == jsontree.Object && other.Kind == jsontree.Object {
		v.Items = slices.Concat(v.Items, other.Items)
	} else {
		*v = jsontree.Value{Kind: jsontree.Array, Items: slices.Concat(elementsOf(v), elementsOf(other))}
	}
	return nil
}

func deleteKeys(v *jsontree.Value, keys []any) error {
	if !isContainer(v) {
		return errScalarJSON
	}

	doomed := map[any]bool{}
	for _, key := range keys {
		doomed[key] = true
	}

	v.Items = slices.DeleteFunc(v.Items, func(item jsontree.Value) bool {
		if v.Kind == jsontree.Object {
			return doomed[item.Key]
		}
		return item.Kind == jsontree.String && doomed[item.Text]
	})
	return nil
}

// jsonPlace is where the last step of a path leads.
type jsonPlace struct {
	parent *jsontree.Value // nil if an earlier step is missing
	key    string
	// index is the position among the parent's items: of the value if it exists, and otherwise for a new one.
	index  int
	exists bool
}

func findPlace(v *jsontree.Value, path []any) (place jsonPlace, err error) {
	if !isContainer(v) {
		return place, errScalarJSON
	}

	for _, step := range path {
		if step == nil {
			return place, sqlstate.NullValueNotAllowed.Errorf("a step of the path is NULL")
		}
		if v == nil || !isContainer(v) {
			return jsonPlace{}, nil
		}

		key := step.(string)
		index := slices.IndexFunc(v.Items, func(item jsontree.Value) bool { return item.Key == key })
		if v.Kind == jsontree.Array {
			if index, err = strconv.Atoi(key); err != nil {
				return place, fmt.Errorf("%w an index, which a step into an array has to be", types.ErrInvalidText)
			}
			if index < 0 {
				index += len(v.Items)
			}
		}

		place = jsonPlace{parent: v, key: key, index: min(max(index, 0), len(v.Items))}
		place.exists = index >= 0 && index < len(v.Items)

		v = nil
		if place.exists {
			v = &place.parent.Items[index]
		}
	}

	return place, nil
}

func (p jsonPlace) remove() {
	if p.exists {
		p.parent.Items = slices.Delete(p.parent.Items, p.index, p.index+1)
	}
}

func (p jsonPlace) insert(text string) error {
	value, err := types.ParseJSON(text)
	if err != nil || p.parent == nil {
		return err
	}

	value.Key = p.key
	p.parent.Items = slices.Insert(slices.Clip(p.parent.Items), p.index, *value)
	return nil
}

func deletePath(v *jsontree.Value, args []any) error {
	if isContainer(v) && len(v.Items) == 0 {
		return nil
	}

	place, err := findPlace(v, asList(args[0]))
	if err == nil {
		place.remove()
	}
	return err
}

func setPath(v *jsontree.Value, args []any) error {
	creates := optional(args, 2, true)
	if isContainer(v) && len(v.Items) == 0 && !creates {
		return nil
	}

	place, err := findPlace(v, asList(args[0]))
	if err != nil || !place.exists && !creates {
		return err
	}

	place.remove()
	return place.insert(args[1].(string))
}

func insertAtPath(v *jsontree.Value, args []any) error {
	place, err := findPlace(v, asList(args[0]))
	switch {
	case err != nil:
		return err
	case place.exists && place.parent.Kind == jsontree.Object:
		return sqlstate.InvalidParameterValue.Errorf(
			"the object has this key already; use JSONB_SET to replace its value")
	case place.exists && optional(args, 2, false):
		place.index++
	}

	return place.insert(args[1].(string))
}

func stripNulls(v *jsontree.Value) {
	if v.Kind == jsontree.Object {
		v.Items = slices.DeleteFunc(v.Items, func(item jsontree.Value) bool { return item.Kind == jsontree.Null })
	}

	for i := range v.Items {
		stripNulls(&v.Items[i])
	}
}
