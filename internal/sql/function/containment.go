package function

import (
	"cmp"
	"slices"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineContainment(s section) {
	const ofArrays = "a ARRAY<T>, b ARRAY<T> -> BOOLEAN"

	s.add("CONTAINS", "Reports whether a has all members and elements of b, as a @> b and b <@ a do.",
		variant("a JSON, b JSON -> BOOLEAN", withCall(documentContains)),
		variant(ofArrays, withTwo(func(a, b []any) bool { return countShared(a, b) == len(b) }))).needing(treeSize)
	s.add("ARRAYS_OVERLAP", "Reports whether two arrays share an element, as && does.",
		variant(ofArrays, withTwo(func(a, b []any) bool { return countShared(a, b) > 0 })))
}

func defineJSONTests(s section) {
	const ofKeys = "json JSON, keys ARRAY<STRING> -> BOOLEAN"

	s.add("JSONB_EXISTS", "Reports whether a text is a key of an object or a string in an array, as ? does.",
		variant("json JSON, key STRING -> BOOLEAN", ofTree(func(v *jsontree.Value, key []any) (any, error) {
			return slices.Contains(keysOfJSON(v), key[0]), nil
		}))).needing(treeSize)
	s.add("JSONB_EXISTS_ANY", "Works like JSONB_EXISTS for any of some keys, as ?| does.",
		variant(ofKeys, ofTree(func(v *jsontree.Value, args []any) (any, error) {
			return countShared(keysOfJSON(v), asList(args[0])) > 0, nil
		}))).needing(treeSize)
	s.add("JSONB_EXISTS_ALL", "Works like JSONB_EXISTS for all of some keys, as ?& does.",
		variant(ofKeys, ofTree(func(v *jsontree.Value, args []any) (any, error) {
			keys := asList(args[0])
			return countShared(keysOfJSON(v), keys) == len(keys)-countNulls(keys), nil
		}))).needing(treeSize)
}

// countShared counts the elements of b that equal one of a. NULL equals nothing.
func countShared(a, b []any) (count int) {
	sorted := slices.Clone(a)
	slices.SortFunc(sorted, types.Compare)

	for _, v := range b {
		if v == nil {
			continue
		}

		// Maps of one size sort alike without being equal.
		i, _ := slices.BinarySearchFunc(sorted, v, types.Compare)
		for ; i < len(sorted) && types.Compare(sorted[i], v) == 0; i++ {
			if types.Equal(sorted[i], v) {
				count++
				break
			}
		}
	}

	return count
}

func countNulls(values []any) (count int) {
	for _, v := range values {
		if v == nil {
			count++
		}
	}

	return count
}

// keysOfJSON returns the keys of an object, or else the strings among the elements.
func keysOfJSON(v *jsontree.Value) (keys []any) {
	if v.Kind == jsontree.Object {
		for _, member := range v.Items {
			keys = append(keys, member.Key)
		}
		return keys
	}

	for _, element := range elementsOf(v) {
		if element.Kind == jsontree.String {
			keys = append(keys, element.Text)
		}
	}
	return keys
}

func documentContains(c *Call, args []any) (any, error) {
	whole, wholeErr := types.ParseJSON(args[0].(string))
	part, partErr := types.ParseJSON(args[1].(string))
	if err := cmp.Or(wholeErr, partErr); err != nil {
		return nil, err
	}

	if whole.Kind == jsontree.Array && !isContainer(part) { // only at the top, an array contains a scalar
		part = &jsontree.Value{Kind: jsontree.Array, Items: elementsOf(part)}
	}
	return treeContains(c, whole, part)
}

// treeContains can take the product of the sizes, so it counts its work.
func treeContains(c *Call, whole, part *jsontree.Value) (found bool, err error) {
	const comparisonWork = 8

	switch err := c.meter.Work(comparisonWork*len(whole.Items)*len(part.Items) + len(whole.Text) + len(part.Text)); {
	case err != nil || whole.Kind != part.Kind:
		return false, err
	case whole.Kind == jsontree.Number:
		return whole.Decimal().Compare(part.Decimal()) == 0, nil
	case !isContainer(whole):
		return whole.Text == part.Text, nil
	}

	for i := range part.Items {
		found = false
		for j := 0; j < len(whole.Items) && !found && err == nil; j++ {
			if whole.Items[j].Key == part.Items[i].Key {
				found, err = treeContains(c, &whole.Items[j], &part.Items[i])
			}
		}

		if !found {
			return false, err
		}
	}
	return true, nil
}
