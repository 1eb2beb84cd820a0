package types

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/data/schema/jsontree"
)

var errNotJSON = fmt.Errorf("%w valid JSON", ErrInvalidText)

// ParseJSON reads a JSON text. If a key is repeated, the last value wins.
func ParseJSON(text string) (*jsontree.Value, error) {
	tree, err := jsontree.ParseSchema(text)
	if err != nil {
		return nil, errNotJSON
	}

	return tree, nil
}

// CanonicalJSON returns a tree as Postgres writes jsonb: with shorter keys first, and a space after each separator. It
// sorts the tree in place.
func CanonicalJSON(v *jsontree.Value) string { return string(appendCanonical(nil, v)) }

func appendCanonical(dst []byte, v *jsontree.Value) []byte {
	switch v.Kind {
	case jsontree.Array:
		dst = append(dst, '[')
		for i := range v.Items {
			dst = appendCanonical(separate(dst, i, ", "), &v.Items[i])
		}
		return append(dst, ']')

	case jsontree.Object:
		slices.SortFunc(v.Items, func(a, b jsontree.Value) int {
			return cmp.Or(cmp.Compare(len(a.Key), len(b.Key)), strings.Compare(a.Key, b.Key))
		})

		dst = append(dst, '{')
		for i := range v.Items {
			dst = jsontree.AppendString(separate(dst, i, ", "), v.Items[i].Key)
			dst = appendCanonical(append(dst, ": "...), &v.Items[i])
		}
		return append(dst, '}')
	}

	return v.Append(dst)
}

// ToJSON returns any value as a value of the type JSON.
func ToJSON(v any, t *Type) (string, error) {
	tree, err := ParseJSON(string(TimesAsText.Append(nil, v, t)))
	if err != nil {
		return "", fmt.Errorf("%w for JSON", ErrOutOfRange)
	}

	return CanonicalJSON(tree), nil
}

// JSONKey returns a value that is not NULL as the key of an object.
func JSONKey(v any, t *Type) string {
	if t.Kind == KindTimestamp && t.zone != nil {
		return isoText(v, t)
	}

	return StandardText(v, t)
}

// nullWrapper begins the object that stands for JSON's null in a topic, where a plain null is SQL's NULL.
const nullWrapper = `{"$json": `

// wrapJSONNull puts a wrapper around null, and one more around a value that looks like a wrapped null already.
func wrapJSONNull(text string) string {
	if !isWrappedNull(text) {
		return text
	}

	return nullWrapper + text + "}"
}

// UnwrapJSONNull returns the value of the type JSON that some canonical JSON in a topic stands for.
func UnwrapJSONNull(text string) string {
	if text == "null" || !isWrappedNull(text) {
		return text
	}

	return text[len(nullWrapper) : len(text)-1]
}

func isWrappedNull(text string) bool {
	for strings.HasPrefix(text, nullWrapper) {
		text = strings.TrimSuffix(text[len(nullWrapper):], "}")
	}

	return text == "null"
}
