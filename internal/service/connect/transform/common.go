package transform

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/ianaindex"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert"
	"github.com/klamm/klamm/internal/data/values"
)

const commonPackage = "com.github.jcustenborder.kafka.connect.transform.common."

// commonPlugins returns the transforms of Jeremy Custenborder's kafka-connect-transform-common.
func commonPlugins() []Plugin {
	return inPackage(commonPackage,
		casePlugins(), patternPlugins(), addFieldPlugins(), recordTimePlugins(), precisionPlugins(),
		keyAndValue("BytesToString", bytesToString,
			connect.Key{Name: "charset", Default: "UTF-8", Doc: "The character set of the bytes."},
			connect.Key{Name: "fields", Type: connect.KeyList, Doc: "The fields to convert, if the whole is a struct."},
			useDefaultsKey()),
		keyAndValue("ToJSON", toJSON,
			choiceKey("output.schema.type", "The type of the result.", "STRING", "BYTES"),
			connect.Key{Name: "schemas.enable", Type: connect.KeyBoolean, Default: "false", Doc: "As in JsonConverter."},
			choiceKey("decimal.format", "As in JsonConverter.", "BASE64", "NUMERIC"), useDefaultsKey()),
		keyAndValue("SetNull", setNull),
		readingKeyOrValue("SchemaNameToTopic", schemaNameToTopic),
	)
}

func setNull(settings) (partTransform, error) {
	return func(*connect.Record, *connect.Schema, any) (*connect.Schema, any, error) { return nil, nil, nil }, nil
}

func schemaNameToTopic(config settings) (partReader, error) {
	return func(r *connect.Record, s *connect.Schema, _ any) (bool, error) {
		if s == nil || s.Name == "" {
			return false, errors.New("the record has no schema with a name; add SetSchemaMetadata or a predicate")
		}
		return true, setTopic(config, r, s.Name)
	}, nil
}

func toJSON(config settings) (partTransform, error) {
	converter, err := convert.NewJSON(config.Prefixed(""), config.defaults)
	output := &connect.Schema{Type: connect.Type(strings.ToLower(config.String("output.schema.type"))), Optional: true}

	return func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		switch v.(type) {
		case nil, string, []byte:
			return s, v, nil
		}

		// Once the text is a field, no sink would find a placeholder inside it.
		if field, found := config.gaps.GapsOf(r).FindInside(v); found {
			return nil, nil, errUnavailable(field)
		}

		data, err := converter.Encode(context.Background(), r.Topic, s, v)
		if output.Type == connect.TypeBytes {
			return output, data, err
		}
		return output, string(data), err
	}, err
}

func bytesToString(config settings) (partTransform, error) {
	decode, err := textDecoder(config)
	names := config.List("fields")
	textSchema := memo(func(s *connect.Schema) (*connect.Schema, error) {
		return &connect.Schema{Type: connect.TypeString, Optional: s == nil || s.Optional}, nil
	})

	derive := func(s *connect.Schema) (*connect.Schema, error) {
		derived := namedLike(s)
		for _, name := range names {
			if i := s.FieldIndex(name); i >= 0 {
				derived.Fields[i].Schema, _ = textSchema(s.Fields[i].Schema)
			}
		}
		return derived, nil
	}
	ofFields := setFields(config, derive, func(r *connect.Record, v any, set setter) error {
		for _, name := range names {
			if data, found := values.Field(v, name, nil); found {
				text, err := decode(r, data)
				if err != nil {
					return values.InField(name, err)
				}
				set(name, text)
			}
		}
		return nil
	})

	return func(r *connect.Record, s *connect.Schema, v any) (*connect.Schema, any, error) {
		if v == nil || values.HasFields(v) {
			return ofFields(r, s, v)
		}
		s, _ = textSchema(s)
		v, err := decode(r, v)
		return s, v, err
	}, err
}

// textDecoder returns a function that turns bytes into a string. It refuses bytes that Java would replace with U+FFFD.
func textDecoder(config settings) (func(*connect.Record, any) (any, error), error) {
	name := strings.ToUpper(config.String("charset"))
	name = cmp.Or(map[string]string{"UTF8": "UTF-8", "ASCII": "US-ASCII", "CP1252": "WINDOWS-1252"}[name], name)
	charset, _ := ianaindex.IANA.Encoding(name)
	if charset == nil {
		return nil, &connect.KeyError{Key: "charset", Reason: "expected a name such as UTF-8, UTF-16 or ISO-8859-1"}
	}

	return func(r *connect.Record, v any) (any, error) {
		data, ok := v.([]byte)
		switch {
		case v == nil:
			return nil, nil
		case !ok:
			return nil, fmt.Errorf("expected bytes, found %s", values.Describe(v))
		case name == "UTF-8" && utf8.Valid(data), config.gaps.GapsOf(r).Has("", data):
			return string(data), nil
		}

		text, err := charset.NewDecoder().String(string(data))
		if err != nil || strings.ContainsRune(text, utf8.RuneError) {
			return nil, fmt.Errorf("the bytes are not valid %s; correct the key charset", name)
		}
		return text, nil
	}, nil
}
