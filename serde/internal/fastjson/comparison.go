package fastjson

import (
	"cmp"
	"encoding/json"
	"reflect"
	"slices"
	"strings"
	"time"

	goccy "github.com/goccy/go-json"
	"github.com/goccy/go-json/jsontext"
)

// comparison finds out whether both libraries treat a type alike, when they encode it or when they decode it.
type comparison struct {
	decodes bool
	outer   []reflect.Type // the types that contain the current one

	slices    int      // how many were found so far
	sliceKeys [][]byte // the names of the fields that contain one
}

// hooks are the methods that either library may call. A type that has one is left to encoding/json, so that the user's code
// runs as often as there, and with the same arguments.
var hooks = []reflect.Type{
	reflect.TypeFor[json.Marshaler](),
	reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[interface{ MarshalText() ([]byte, error) }](),
	reflect.TypeFor[interface{ AppendText([]byte) ([]byte, error) }](),
	reflect.TypeFor[interface{ UnmarshalText([]byte) error }](),
	reflect.TypeFor[interface{ IsZero() bool }](),
	reflect.TypeFor[goccy.MarshalerContext](),
	reflect.TypeFor[goccy.UnmarshalerContext](),
	reflect.TypeFor[interface{ MarshalJSONTo(*jsontext.Encoder) error }](),
	reflect.TypeFor[interface{ UnmarshalJSONFrom(*jsontext.Decoder) error }](),
}

// isPlain reports whether a type consists only of parts on which the libraries agree.
func (s *comparison) isPlain(t reflect.Type) bool {
	if t == reflect.TypeFor[time.Time]() {
		return true
	}
	if slices.Contains(s.outer, t) || t == reflect.TypeFor[json.Number]() || hasHook(t) {
		return false
	}

	s.outer = append(s.outer, t)
	defer func() { s.outer = s.outer[:len(s.outer)-1] }()

	switch t.Kind() {
	case reflect.Bool, reflect.String, reflect.Float64:
		return true
	case reflect.Float32:
		return !s.decodes // go-json rounds twice
	case reflect.Interface:
		return s.decodes && t.NumMethod() == 0 // when it is encoded, it may hold any type
	case reflect.Slice:
		s.slices++
		return s.isPlain(t.Elem())
	case reflect.Pointer, reflect.Array:
		return s.isPlain(t.Elem())
	case reflect.Map:
		isKey := t.Key().Kind() == reflect.String || isInteger(t.Key())
		return isKey && s.isPlain(t.Key()) && s.isPlain(t.Elem())
	case reflect.Struct:
		return s.hasPlainFields(t, map[string]bool{})
	}
	return isInteger(t)
}

func hasHook(t reflect.Type) bool { return slices.ContainsFunc(hooks, reflect.PointerTo(t).Implements) }

func isInteger(t reflect.Type) bool { return t.Kind() >= reflect.Int && t.Kind() <= reflect.Uint64 }

// hasPlainFields is isPlain for a struct. It adds the struct's field names to names, in lower case, to detect clashes.
func (s *comparison) hasPlainFields(t reflect.Type, names map[string]bool) bool {
	for f := range t.Fields() {
		tag := f.Tag.Get("json")
		if tag == "-" || !f.IsExported() && !f.Anonymous {
			continue
		}

		if f.Anonymous {
			isInlined := tag == "" && f.Type.Kind() == reflect.Struct && !hasHook(f.Type)
			if !isInlined || !s.hasPlainFields(f.Type, names) {
				return false
			}
			continue
		}

		name, options, _ := strings.Cut(tag, ",")
		name = cmp.Or(name, f.Name)
		folded := strings.ToLower(name)
		slicesBefore := s.slices
		if names[folded] || !isPlainName(name) || !arePlainOptions(options) || !s.isPlain(f.Type) {
			return false
		}

		names[folded] = true
		if s.slices > slicesBefore {
			s.sliceKeys = append(s.sliceKeys, []byte(name))
		}
	}
	return true
}

func isPlainName(name string) bool {
	return strings.Trim(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-.@$") == ""
}

func arePlainOptions(options string) bool {
	return slices.Contains([]string{"", "omitempty", "omitzero", "omitempty,omitzero", "omitzero,omitempty"}, options)
}
