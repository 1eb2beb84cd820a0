package transform

import (
	"strings"
	"unicode"

	"github.com/klamm/klamm/connect"
)

// casePlugins returns the common transforms that change how names are spelt.
func casePlugins() []Plugin {
	from := requiredKey("from", connect.KeyString, "How the names are spelt.")
	to := requiredKey("to", connect.KeyString, "How they should be spelt.")
	from.Values = []string{"LOWER_HYPHEN", "LOWER_UNDERSCORE", "LOWER_CAMEL", "UPPER_CAMEL", "UPPER_UNDERSCORE"}
	to.Values = from.Values

	return append(keyAndValue("ChangeCase", changeCase, from, to, useDefaultsKey()),
		newPlugin("ChangeTopicCase", func(config settings) (transform, error) {
			return renameTopic(caseConverter(config)), nil
		}, from, to),
		newPlugin("LowerCaseTopic", func(settings) (transform, error) { return renameTopic(strings.ToLower), nil }),
	)
}

func renameTopic(rename func(string) string) transform {
	return func(r *connect.Record) (bool, error) {
		r.Topic = rename(r.Topic)
		return true, nil
	}
}

// caseFormat is a way to join words, by its name in Guava's CaseFormat. Only ASCII letters change.
type caseFormat string

func caseConverter(config settings) func(string) string {
	from := caseFormat(config.String("from"))
	to := caseFormat(config.String("to"))
	keepsLetters := from == to || from.isLowerWithSeparator() && to.isLowerWithSeparator()

	return func(name string) string {
		words := from.split(name)
		for i := 0; i < len(words) && !keepsLetters; i++ {
			words[i] = to.spell(words[i], i)
		}
		return strings.Join(words, to.separator())
	}
}

func (f caseFormat) isLowerWithSeparator() bool {
	return f == "LOWER_HYPHEN" || f == "LOWER_UNDERSCORE"
}

func (f caseFormat) separator() string {
	switch f {
	case "LOWER_CAMEL", "UPPER_CAMEL":
		return ""
	case "LOWER_HYPHEN":
		return "-"
	}
	return "_"
}

func (f caseFormat) split(name string) (words []string) {
	if f.separator() != "" {
		return strings.Split(name, f.separator())
	}

	start := 0
	for i, c := range name {
		if i > 0 && 'A' <= c && c <= 'Z' {
			words = append(words, name[start:i])
			start = i
		}
	}
	return append(words, name[start:])
}

// spell returns a word as it is written at an index of a name.
func (f caseFormat) spell(word string, index int) string {
	capitalized := f == "UPPER_CAMEL" || f == "LOWER_CAMEL" && index > 0

	letters := []rune(word)
	for i, c := range letters {
		switch {
		case c > unicode.MaxASCII:
		case f == "UPPER_UNDERSCORE" || capitalized && i == 0:
			letters[i] = unicode.ToUpper(c)
		default:
			letters[i] = unicode.ToLower(c)
		}
	}
	return string(letters)
}

// caseChanger renames fields at any depth of structs and arrays, and of maps without a schema.
type caseChanger struct {
	rename   func(string) string
	defaults *connect.Defaults
}

func changeCase(config settings) (partTransform, error) {
	c := caseChanger{rename: caseConverter(config), defaults: config.defaults}
	schemaFor := memo(c.schema)

	return byShape(func(_ *connect.Record, v *connect.Struct) (*connect.Struct, error) {
		s, err := schemaFor(v.Schema)
		if err != nil {
			return nil, err
		}
		return c.typed(s, v).(*connect.Struct), nil
	}, func(r *connect.Record, v map[string]any) (map[string]any, error) {
		renamed, err := c.untyped(config.gaps.GapsOf(r).Has, v)
		return renamed.(map[string]any), err
	}), nil
}

func (c caseChanger) schema(s *connect.Schema) (_ *connect.Schema, err error) {
	if s.Type == connect.TypeArray {
		array := &connect.Schema{Type: s.Type, Optional: s.Optional}
		array.Value, err = c.schema(s.Value)
		return array, err
	}

	// Sinks know Debezium's decimals and geometries by the names of their fields.
	if s.Type != connect.TypeStruct || strings.HasPrefix(s.Name, "io.debezium.data.") {
		return s, nil
	}

	renamed := namedLike(s)
	for i, f := range s.Fields {
		renamed.Fields[i].Name = c.rename(f.Name)
		if renamed.Fields[i].Schema, err = c.schema(f.Schema); err != nil {
			return nil, err
		}
	}
	return renamed, checkFieldNames(renamed.Fields)
}

// typed copies a value into its renamed schema.
func (c caseChanger) typed(s *connect.Schema, v any) any {
	switch v := v.(type) {
	case *connect.Struct:
		result := connect.NewStruct(s)
		for i, f := range s.Fields {
			result.Values[i] = c.typed(f.Schema, c.defaults.Field(v, i))
		}
		return result
	case []any:
		result := make([]any, len(v))
		for i := range v {
			result[i] = c.typed(s.Value, v[i])
		}
		return result
	}
	return v
}

// untyped copies a value without a schema. It leaves gaps alone, because the placeholder of a map is also its key.
func (c caseChanger) untyped(isGap func(string, any) bool, v any) (_ any, err error) {
	switch v := v.(type) {
	case map[string]any:
		if isGap("", v) {
			return v, nil
		}
		result, err := renameKeys(v, c.rename)
		for name, value := range result {
			if result[name], err = c.untyped(isGap, value); err != nil {
				break
			}
		}
		return result, err
	case []any:
		result := make([]any, len(v))
		for i := 0; i < len(v) && err == nil; i++ {
			result[i], err = c.untyped(isGap, v[i])
		}
		return result, err
	}
	return v, nil
}

// renameKeys refuses to give two members one name.
func renameKeys(v map[string]any, rename func(string) string) (map[string]any, error) {
	renamed := make(map[string]any, len(v))
	for name, value := range v {
		name = rename(name)
		if _, taken := renamed[name]; taken {
			return nil, errTwoFields(name)
		}
		renamed[name] = value
	}
	return renamed, nil
}
