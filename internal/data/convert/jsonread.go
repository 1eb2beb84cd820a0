package convert

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

// read returns the value of a JSON tree, which is nil for a missing member. Where Java silently makes a zero of a value that has
// the wrong type or is too large, read returns an error.
func (c jsonCodec) read(s *connect.Schema, tree *jsontree.Value) (any, error) {
	return c.readField("", s, tree)
}

func (c jsonCodec) readField(name string, s *connect.Schema, tree *jsontree.Value) (any, error) {
	switch {
	case tree == nil: // a default is meant for a missing value
		return values.OrDefault(s, nil, true)
	case tree.Kind == jsontree.Null:
		return values.OrDefault(s, c.Defaults.For(connect.Field{Name: name, Schema: s}), c.UseDefaults)
	case s == nil:
		return c.readSchemaless(tree)
	case s.Name == connect.DecimalName && values.IsLogical(s) && tree.Kind == jsontree.Number:
		scale, err := values.Scale(s)
		if err != nil {
			return nil, err
		}
		return readDecimal(tree, scale)
	}
	v, err := c.readPhysical(s, tree)
	if err != nil {
		return nil, err
	}

	v, err = values.Logical(s, v)
	if d, ok := v.(connect.Decimal); ok && c.isMisread(s, tree.Text, d) {
		return nil, errors.New("a decimal in quotes is base64; write it as a number, without quotes")
	}
	return v, err
}

// isMisread reports whether a decimal came from text that is base64 only by chance. "1250" and "null" are also the
// proper forms of two numbers, so they need more evidence.
func (c jsonCodec) isMisread(s *connect.Schema, text string, d connect.Decimal) bool {
	if text == "" {
		return true
	}
	if strings.Trim(text, "0123456789") != "" && !strings.EqualFold(text, "null") && !strings.EqualFold(text, "none") {
		return false
	}

	precision, err := strconv.Atoi(s.Parameters[mapping.PrecisionKey])
	return c.NumericDecimals || err == nil && len(strings.TrimPrefix(d.Unscaled.String(), "-")) > precision
}

func (c jsonCodec) readPhysical(s *connect.Schema, tree *jsontree.Value) (any, error) {
	switch t, kind := s.Type, tree.Kind; {
	case t == connect.TypeString && kind == jsontree.String:
		return tree.Text, nil
	case t == connect.TypeBoolean && kind == jsontree.Bool:
		return isTrue(tree), nil
	case t == connect.TypeBytes && kind == jsontree.String:
		data, err := base64.StdEncoding.DecodeString(tree.Text)
		if err != nil {
			return nil, errors.New("expected bytes in base64")
		}
		return data, nil
	case t == connect.TypeFloat32 || t == connect.TypeFloat64:
		f, ok := readFloat(tree)
		if ok && !values.FitsFloat(t, f) {
			return nil, fmt.Errorf("the number does not fit the type %s", t)
		}
		if ok && t == connect.TypeFloat32 {
			return float32(f), nil
		} else if ok {
			return f, nil
		}
	case strings.HasPrefix(string(t), "int") && kind == jsontree.Number:
		n, whole := tree.Int()
		if v, fits := values.Narrow(t, n); whole && fits {
			return v, nil
		}
		return nil, fmt.Errorf("the number does not fit the type %s", t)
	case t == connect.TypeArray && kind == jsontree.Array:
		return c.readArray(s.Value, tree)
	case t == connect.TypeMap && (kind == jsontree.Array || kind == jsontree.Object && s.Key.Type == connect.TypeString):
		return c.readMap(s, tree)
	case t == connect.TypeStruct && kind == jsontree.Object:
		return c.readStruct(s, tree)
	}
	return nil, fmt.Errorf("expected %s, found %s", s.Type, tree.Describe())
}

func readFloat(tree *jsontree.Value) (float64, bool) {
	special := tree.Text == "NaN" || tree.Text == "Infinity" || tree.Text == "-Infinity"
	f, err := strconv.ParseFloat(tree.Text, 64)
	return f, err == nil && (tree.Kind == jsontree.Number || special)
}

func readDecimal(tree *jsontree.Value, scale int) (any, error) {
	unscaled, ok := tree.Decimal().Scaled(scale, values.MaxScale)
	if !ok {
		return nil, fmt.Errorf("the number does not fit a decimal with the scale %d", scale)
	}
	return connect.Decimal{Unscaled: unscaled, Scale: scale}, nil
}

func (c jsonCodec) readArray(element *connect.Schema, tree *jsontree.Value) (_ any, err error) {
	items := make([]any, len(tree.Items))
	for i := range items {
		if items[i], err = c.read(element, &tree.Items[i]); err != nil {
			return nil, err
		}
	}
	return items, nil
}

func (c jsonCodec) readMap(s *connect.Schema, tree *jsontree.Value) (_ any, err error) {
	entries := make(connect.Map, len(tree.Items))
	for i := range entries {
		item := &tree.Items[i]
		key, value := &jsontree.Value{Kind: jsontree.String, Text: item.Key}, item
		switch {
		case tree.Kind == jsontree.Object:
		case item.Kind == jsontree.Object:
			key, value = item.Get("key"), item.Get("value")
		case item.Kind == jsontree.Array && len(item.Items) == 2:
			key, value = &item.Items[0], &item.Items[1]
		default:
			return nil, fmt.Errorf("expected a key and a value, found %s", item.Describe())
		}
		if entries[i].Key, err = c.read(s.Key, key); err != nil {
			return nil, err
		}
		if entries[i].Value, err = c.read(s.Value, value); err != nil {
			return nil, err
		}
	}
	return values.MapOf(s, entries), nil
}

func (c jsonCodec) readStruct(s *connect.Schema, tree *jsontree.Value) (_ any, err error) {
	v := connect.NewStruct(s)
	var members map[string]*jsontree.Value // only needed once the members leave the schema's order
	for i, f := range s.Fields {
		var member *jsontree.Value
		if i < len(tree.Items) && tree.Items[i].Key == f.Name {
			member = &tree.Items[i]
		} else {
			if members == nil {
				members = make(map[string]*jsontree.Value, len(tree.Items))
				for j := range tree.Items {
					members[tree.Items[j].Key] = &tree.Items[j]
				}
			}
			member = members[f.Name]
		}
		if v.Values[i], err = c.readField(f.Name, f.Schema, member); err != nil {
			return nil, values.InField(f.Name, err)
		}
	}
	return v, nil
}

func (c jsonCodec) readSchemaless(tree *jsontree.Value) (_ any, err error) {
	switch tree.Kind {
	case jsontree.Null:
		return nil, nil
	case jsontree.Bool:
		return isTrue(tree), nil
	case jsontree.String:
		return tree.Text, nil
	case jsontree.Array:
		return c.readArray(nil, tree)
	case jsontree.Object:
		members := make(map[string]any, len(tree.Items))
		for i := range tree.Items {
			if members[tree.Items[i].Key], err = c.readSchemaless(&tree.Items[i]); err != nil {
				return nil, values.InField(tree.Items[i].Key, err)
			}
		}
		return members, nil
	}
	return c.readNumber(tree)
}
