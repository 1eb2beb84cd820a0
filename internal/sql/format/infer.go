package format

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// maxInferredFields is the most fields of an inferred struct. An object with more becomes a map.
const maxInferredFields = 1000

// Registered returns the type of a registered schema. spell gives each field its name.
func (s Spec) Registered(ctx context.Context, r Registry, id int, spell func(string) string) (types.Type, error) {
	w, err := s.lookUp(ctx, r, id)
	if err != nil {
		return types.Type{}, err
	}
	return typeOf(w.schema, spell)
}

func typeOf(s *connect.Schema, spell func(string) string) (types.Type, error) {
	switch {
	case values.IsLogical(s) && s.Name == connect.DecimalName:
		scale, err := values.Scale(s)
		precision, _ := strconv.Atoi(cmp.Or(s.Parameters[precisionParameter], "64"))
		if precision = max(precision, scale); precision > types.MaxPrecision || scale < 0 {
			err = fmt.Errorf("a decimal must have from 0 to %d digits", types.MaxPrecision)
		}
		return types.DecimalOf(precision, scale), err
	case values.IsLogical(s):
		return types.Of(types.Kind(strings.ToUpper(s.Name[strings.LastIndexByte(s.Name, '.')+1:]))), nil
	case isWrapper(s):
		return typeOf(s.Fields[0].Schema, spell)
	case isEntryList(s) && (s.Value.Name == "" || strings.HasSuffix(s.Value.Name, "Entry")):
		value, err := typeOf(s.Value.Fields[1].Schema, spell)
		return types.MapOf(types.Of(types.KindString), value), err
	case s.Type == connect.TypeArray || s.Type == connect.TypeMap:
		elem, err := typeOf(s.Value, spell)
		if s.Type == connect.TypeMap {
			return types.MapOf(types.Of(types.KindString), elem), err
		}
		return types.ArrayOf(elem), err
	case s.Type == connect.TypeStruct:
		t := types.StructOf()
		for _, f := range s.Fields {
			field, err := typeOf(f.Schema, spell)
			if err == nil && t.FieldIndex(spell(f.Name)) >= 0 {
				err = errors.New("another field differs only in case; use VALUE_SCHEMA_ID, which keeps the case")
			}
			if err != nil {
				return t, inField(f.Name, err)
			}
			t.Fields = append(t.Fields, types.Field{Name: spell(f.Name), Type: field})
		}
		return t, nil
	}
	return types.Of(map[connect.Type]types.Kind{
		connect.TypeBoolean: types.KindBoolean, connect.TypeInt8: types.KindInt, connect.TypeInt16: types.KindInt, connect.TypeInt32: types.KindInt,
		connect.TypeInt64: types.KindBigInt, connect.TypeFloat32: types.KindDouble, connect.TypeFloat64: types.KindDouble,
		connect.TypeString: types.KindString, connect.TypeBytes: types.KindBytes,
	}[s.Type]), nil
}

// Sample is a key or a value that is not null, with the record header that names its schema, if any.
type Sample struct{ Header, Data []byte }

// Inference guesses how a topic's keys or values are written.
type Inference struct {
	// Registry may be nil.
	Registry Registry
	// Times makes a TIMESTAMP of a member of JSON that has a date and a time of day in ISO 8601 in all samples.
	Times bool
	// Micros gives microseconds to such a TIMESTAMP.
	Micros bool
	// NotesUntyped sets Spec.Untyped.
	NotesUntyped bool

	fineTimes bool // see Spec.FineTimes
	untyped   Names
}

// Infer finds the format and the type of a topic's keys or values from some of them, the latest last. It goes by what at least half
// of them are: records of a registered schema, JSON objects, text, or else bytes. The type is a struct unless Spec.Unwrapped is set.
func (in Inference) Infer(ctx context.Context, samples []Sample) (Spec, types.Type, error) {
	var named []schema.Header
	var objects []*jsontree.Value
	texts := 0
	for _, s := range samples {
		h, payload, err := schema.Split(s.Header, s.Data)
		if err == nil {
			named = append(named, h)
		} else if payload = s.Data; utf8.Valid(payload) && !bytes.ContainsFunc(payload, isBinary) {
			texts++
		}
		if !bytes.Contains(payload, []byte("{")) { // describing its syntax error would cost more than parsing an object
			continue
		}
		if tree, err := jsontree.ParseSchema(string(payload)); err == nil && tree.Kind == jsontree.Object {
			objects = append(objects, tree)
		}
	}
	isMost := func(n int) bool { return n > 0 && 2*n >= len(samples) }
	if in.Registry != nil && isMost(len(named)) {
		spec, t, err := inferRegistered(ctx, in.Registry, named[len(named)-1])
		if err == nil || IsOutage(err) && !isMost(len(objects)) {
			return spec, t, err
		}
	}
	if t := in.inferObjects("", objects); isMost(len(objects)) && len(t.Fields) > 0 {
		return Spec{Format: JSON, Strict: true, FineTimes: in.fineTimes, Untyped: in.untyped}, t, nil
	}
	if isMost(texts) || len(samples) == 0 {
		return Spec{Format: Kafka, Unwrapped: true}, types.Of(types.KindString), nil
	}
	return Spec{Format: Kafka, Unwrapped: true}, types.Of(types.KindBytes), nil
}

func isBinary(r rune) bool { return unicode.IsControl(r) && !unicode.IsSpace(r) }

func inferRegistered(ctx context.Context, r Registry, h schema.Header) (Spec, types.Type, error) {
	parsed, err := r.Schema(ctx, h)
	if err != nil {
		return Spec{}, types.Type{}, err
	}
	w, err := newSchemaWriter(parsed, "")
	if err != nil {
		return Spec{}, types.Type{}, err
	}
	t, err := typeOf(w.schema, func(name string) string { return name })
	spec := Spec{Format: Of(parsed.Type()), Unwrapped: t.Kind != types.KindStruct}
	if spec.Format == Avro {
		spec.ReaderID = int(h.ID) // 0 for a GUID
	}
	return spec, t, err
}

// inferJSON returns the type that reads all of some values in a field. STRING reads any mixture.
func (in *Inference) inferJSON(field string, found []*jsontree.Value) types.Type {
	found = slices.DeleteFunc(found, func(v *jsontree.Value) bool { return v.Kind == jsontree.Null })
	if len(found) == 0 && in.NotesUntyped {
		in.untyped.add(field)
	}

	if len(found) == 0 || slices.ContainsFunc(found, func(v *jsontree.Value) bool { return v.Kind != found[0].Kind }) {
		return types.Of(types.KindString)
	}
	switch found[0].Kind {
	case jsontree.Bool:
		return types.Of(types.KindBoolean)
	case jsontree.Number:
		return inferNumbers(found)
	case jsontree.Array:
		return types.ArrayOf(in.inferJSON(field, itemsOf(found)))
	case jsontree.Object:
		return in.inferObjects(field, found)
	}

	if in.Times && !slices.ContainsFunc(found, isNoTimestamp) {
		t := types.Type{Kind: types.KindTimestamp, Micro: in.Micros}
		isFine := func(v *jsontree.Value) bool { return losesFraction(v.Text, &t) }
		in.fineTimes = in.fineTimes || slices.ContainsFunc(found, isFine)

		return t
	}
	return types.Of(types.KindString)
}

// isNoTimestamp is also true for a year or a date alone, which sort correctly as text.
func isNoTimestamp(v *jsontree.Value) bool {
	if len(v.Text) < len("2026-12-31T23:59") || v.Text[len("2026-12-31T23")] != ':' {
		return true
	}

	_, err := types.ParseTimestamp(v.Text)
	return err != nil
}

func inferNumbers(found []*jsontree.Value) types.Type {
	t := types.Of(types.KindBigInt)
	for _, v := range found {
		if strings.ContainsAny(v.Text, ".eE") {
			return types.Of(types.KindDouble)
		}
		if _, fits := v.Int(); !fits {
			t = types.DecimalOf(min(max(t.Precision, len(v.Text), 38), types.MaxPrecision), 0)
		}
	}
	return t
}

// inferObjects returns the type of the objects in a field, or of whole records if that is "".
func (in *Inference) inferObjects(field string, found []*jsontree.Value) types.Type {
	var names []string
	members := map[string][]*jsontree.Value{}
	fieldNames := fieldNamesOf(found)
	for _, member := range itemsOf(found) {
		name := cmp.Or(fieldNames[strings.ToUpper(member.Key)], member.Key)
		if members[name] == nil && name != "" {
			names = append(names, name)
		}
		members[name] = append(members[name], member)
	}
	if field != "" && (len(names) == 0 || len(names) > maxInferredFields) {
		return types.MapOf(types.Of(types.KindString), in.inferJSON(field, itemsOf(found)))
	}
	t := types.StructOf()
	for _, name := range names[:min(len(names), maxInferredFields)] {
		t.Fields = append(t.Fields, types.Field{Name: name, Type: in.inferJSON(name, members[name])})
	}
	return t
}

// fieldNamesOf maps the names of members, in upper case, to their first spelling. Spellings mix because INSERT writes upper case. If one
// object has two of them, they mean different things, and the name maps to "".
func fieldNamesOf(objects []*jsontree.Value) map[string]string {
	names, inObject := map[string]string{}, map[string]string{}
	for _, object := range objects {
		clear(inObject)
		for i := range object.Items {
			key := object.Items[i].Key
			upper := strings.ToUpper(key)
			if other, repeated := inObject[upper]; repeated && other != key {
				names[upper] = ""
			} else if _, known := names[upper]; !known {
				names[upper] = key
			}
			inObject[upper] = key
		}
	}
	return names
}

func itemsOf(found []*jsontree.Value) (items []*jsontree.Value) {
	for _, v := range found {
		for i := range v.Items {
			items = append(items, &v.Items[i])
		}
	}
	return items
}
