package transform

import (
	"fmt"
	"regexp"
	"slices"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
)

// patternPlugins returns the common transforms that use regular expressions.
func patternPlugins() []Plugin {
	keys := func(prefix string, more ...connect.Key) []connect.Key {
		return append(more,
			requiredKey(prefix+".pattern", connect.KeyString, "The pattern whose matches are replaced."),
			connect.Key{Name: prefix + ".replacement", Doc: "What replaces each match, with $1 for a group."},
			connect.Key{
				Name: prefix + ".pattern.flags", Type: connect.KeyList, Default: "CASE_INSENSITIVE",
				Doc: "Any of " + patternFlags + ".",
			},
			useDefaultsKey())
	}

	return slices.Concat(
		keyAndValue("PatternRename", patternRename, keys("field")...),
		keyAndValue("PatternMapString", patternMapString, keys("value",
			requiredKey("src.field.name", connect.KeyString, "The field to read."),
			requiredKey("dest.field.name", connect.KeyString, "The field to write, which may be the same."))...),
		readingKeyOrValue("PatternFilter", patternFilter,
			requiredKey("pattern", connect.KeyString, "A record is dropped if a whole field matches this."),
			connect.Key{Name: "fields", Type: connect.KeyList, Doc: "The fields to test."}, useDefaultsKey()),
	)
}

const patternFlags = "CASE_INSENSITIVE, DOTALL, LITERAL, MULTILINE, UNICODE_CASE and UNIX_LINES"

func patternRename(config settings) (partTransform, error) {
	rename, err := allReplacer(config, "field")
	ofStruct := projecting(func(s *connect.Schema) (projection, error) {
		p := projection{schema: withFields(s)}
		p.schema.Version = 0
		for i, f := range s.Fields {
			p.schema.Fields[i].Name = rename(f.Name)
			p.sources = append(p.sources, i)
		}
		return p, checkFieldNames(p.schema.Fields)
	}, config.defaults)

	return byShape(ofStruct, func(_ *connect.Record, v map[string]any) (map[string]any, error) {
		return renameKeys(v, rename)
	}), err
}

func patternMapString(config settings) (partTransform, error) {
	replace, err := allReplacer(config, "value")
	source := config.String("src.field.name")
	target := config.String("dest.field.name")

	derive := func(s *connect.Schema) (*connect.Schema, error) {
		i := s.FieldIndex(source)
		if i < 0 && source == target {
			return nil, errNoField(source)
		} else if i < 0 || source == target {
			return s, nil
		}

		derived := withFields(s)
		derived.Version = 0
		derived.Fields = slices.Insert(derived.Fields, i+1, connect.Field{Name: target, Schema: s.Fields[i].Schema})
		return derived, nil
	}

	return setFields(config, derive, func(r *connect.Record, v any, set setter) error {
		value, _ := values.Field(v, source, nil)
		switch text, isText := value.(string); {
		case value == nil:
		case !isText:
			return fmt.Errorf("the field %s is no string but %s; add a Cast", source, values.Describe(value))
		case config.gaps.GapsOf(r).Has(source, text):
			set(target, text) // what is derived from an unchanged value is unchanged too
		default:
			set(target, replace(text))
		}
		return nil
	}), err
}

func patternFilter(config settings) (partReader, error) {
	pattern, err := wholePattern(config, "pattern")
	names := config.List("fields")

	return func(r *connect.Record, _ *connect.Schema, v any) (bool, error) {
		for _, name := range names {
			value, err := config.readField(r, v, name)
			if text, ok := value.(string); err != nil || ok && pattern.MatchString(text) {
				return false, err
			}
		}
		return true, nil
	}, err
}

// allReplacer returns a function that works like Java's replaceAll, with the keys that have a prefix.
func allReplacer(config settings, prefix string) (func(string) string, error) {
	source, err := withFlags(config, prefix+".pattern")
	if err != nil {
		return nil, err
	}
	pattern, err := regexp.Compile(source)
	var afterOne *regexp.Regexp
	if err == nil {
		afterOne, err = regexp.Compile(`\A(?s:.)(?:` + source + `)`)
	}
	if err != nil {
		return nil, errPattern(prefix+".pattern", err)
	}

	template, err := goTemplate(config.String(prefix+".replacement"), pattern)
	if err != nil {
		return nil, &connect.KeyError{Key: prefix + ".replacement", Reason: err.Error()}
	}

	return func(text string) string {
		var out []byte
		end := 0
		for _, match := range pattern.FindAllStringSubmatchIndex(text, -1) {
			out = pattern.ExpandString(append(out, text[end:match[0]]...), template, text, match)
			end = match[1]

			// Unlike Go, Java also replaces an empty match right after another. Anchors need the preceding character.
			if _, size := utf8.DecodeLastRuneInString(text[match[0]:end]); size > 0 {
				if next := afterOne.FindStringIndex(text[end-size:]); next != nil && next[1] == size {
					out = pattern.ExpandString(out, template, "", nil)
				}
			}
		}
		return string(out) + text[end:]
	}, nil
}

// withFlags returns a key's pattern with the flags of Java's Pattern written into it.
func withFlags(config settings, key string) (string, error) {
	source := config.String(key)
	letters := ""

	for _, flag := range config.List(key + ".flags") {
		switch flag {
		case "CASE_INSENSITIVE":
			letters += "i"
		case "DOTALL":
			letters += "s"
		case "MULTILINE":
			letters += "m"
		case "LITERAL":
			source = regexp.QuoteMeta(config.String(key))
		case "UNICODE_CASE", "UNIX_LINES": // always on
		default:
			return "", &connect.KeyError{Key: key + ".flags", Reason: "the available flags are " + patternFlags}
		}
	}
	return "(?" + letters + ")" + source, nil
}
