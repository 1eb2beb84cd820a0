package format

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/values"
	"github.com/klamm/klamm/internal/sql/types"
)

// isWrapper reports whether a schema is one of Protobuf's messages for a value that may be absent.
func isWrapper(s *connect.Schema) bool {
	return len(s.Fields) == 1 && s.Fields[0].Name == "value" && strings.HasPrefix(s.Name, "google.protobuf.")
}

// isEntryList reports whether a schema is an array that spells a map.
func isEntryList(s *connect.Schema) bool {
	return s.Type == connect.TypeArray && len(s.Value.Fields) == 2 && s.Value.Fields[0].Name == "key" && s.Value.Fields[1].Name == "value"
}

func mismatch(t *types.Type, s *connect.Schema) error {
	return fmt.Errorf("the type %s does not fit the schema's %s", t.Kind, s.Type)
}

// fromConnect converts a value that was read. Any value that is not nested can be read as a STRING.
func (c *schemaCodec) fromConnect(v any, s *connect.Schema, t *types.Type) (_ any, err error) {
	switch v := v.(type) {
	case nil:
		return nil, nil
	case *connect.Struct:
		if isWrapper(s) && t.Kind != types.KindStruct {
			return c.fromConnect(v.Values[0], s.Fields[0].Schema, t)
		}
		if t.Kind != types.KindStruct {
			break
		}

		c.decodedFields += len(t.Fields)
		if c.decodedFields > maxDecodedFields {
			return nil, errTooManyFields
		}

		return c.structFromConnect(v, s, t)
	case []any:
		if t.Kind == types.KindMap && isEntryList(s) {
			entries := make(connect.Map, len(v))
			for i, item := range v {
				if pair, ok := item.(*connect.Struct); ok {
					entries[i] = connect.MapEntry{Key: pair.Values[0], Value: pair.Values[1]}
				}
			}
			return c.mapFromConnect(entries, s.Value.Fields[0].Schema, s.Value.Fields[1].Schema, t)
		}
		if t.Kind != types.KindArray {
			break
		}
		out := make([]any, len(v))
		for i := 0; i < len(v) && err == nil; i++ {
			out[i], err = c.fromConnect(v[i], s.Value, t.Elem)
		}
		return out, err
	case connect.Map, map[string]any:
		if t.Kind == types.KindMap {
			return c.mapFromConnect(values.Entries(v), s.Key, s.Value, t)
		}
	default:
		if c.Format.IsProtobuf() && v == "" && t.IsExtended() { // the zero value, which stands for NULL
			return nil, nil
		}
		if c.Guess != nil {
			c.mismatch = worse(c.mismatch, scalarMismatch(v, s, t))
		}
		return scalarFromConnect(v, s, t)
	}
	return nil, mismatch(t, s)
}

func (c *schemaCodec) structFromConnect(v *connect.Struct, s *connect.Schema, t *types.Type) (_ any, err error) {
	sources := c.match(t, s)
	isRow := t == c.json.read.t && !c.Unwrapped

	out := make(types.Struct, len(t.Fields))
	for i, source := range sources {
		f := &t.Fields[i]
		earlier := c.mismatch
		switch {
		case isRow && c.Positions[i] < 0:
		case source.index >= 0:
			out[i], err = c.fromConnect(v.Values[source.index], s.Fields[source.index].Schema, &f.Type)
		case source.fallback != nil:
			out[i], err = c.fromConnect(source.fallback.Default, source.fallback, &f.Type)
		}

		if err != nil {
			return nil, inField(f.Name, err)
		}
		if c.mismatch != earlier {
			c.mismatch = inField(f.Name, c.mismatch)
		}
	}

	if c.Guess != nil && c.mismatch == nil && (!isRow || c.Guess.AllMembers) && hasOtherValues(v, sources) {
		c.mismatch = errNewMember
	}
	return out, nil
}

func (c *schemaCodec) mapFromConnect(entries connect.Map, key, value *connect.Schema, t *types.Type) (_ any, err error) {
	out := make(types.Map, len(entries))
	for i := 0; i < len(entries) && err == nil; i++ {
		if out[i].Key, err = c.fromConnect(entries[i].Key, key, t.Key); err == nil {
			out[i].Value, err = c.fromConnect(entries[i].Value, value, t.Elem)
		}
	}
	return out.Distinct(), err
}

func scalarFromConnect(v any, s *connect.Schema, t *types.Type) (any, error) {
	if moment, ok := v.(time.Time); ok {
		ms := moment.UnixMilli()
		v = ms
		switch {
		case s.Name == connect.DateName && t.Kind == types.KindTime:
			return nil, errors.New("the schema has a date, which is no TIME; declare the column as DATE")
		case s.Name == connect.DateName && t.Kind != types.KindTimestamp:
			v = int64(types.Timestamp(ms).Date())
		case t.Micro && ms == types.FloorDiv(moment.UnixMicro(), 1000):
			return types.MicroTimestamp(moment.UnixMicro()).As(t)
		case s.Name == connect.TimeName && t.IsTemporal():
			return timeUnit{types.KindTime, 1}.read(ms, t)
		case t.IsTemporal():
			return timeUnit{types.KindTimestamp, 1}.read(ms, t)
		}
	}
	n, isInt := values.Int(v)
	switch v := v.(type) {
	case string:
		if t.Kind == types.KindString {
			return v, nil
		}
		if t.IsExtended() && !t.IsNested() {
			return parseScalar(v, t)
		}
	case []byte:
		if t.Kind == types.KindBytes {
			return bytes.Clone(v), nil
		}
		if t.IsText() && len(v) == uuidBytes && isBinaryUUID(s) {
			return types.UUIDOf([uuidBytes]byte(v)), nil
		}
		return nil, mismatch(t, s)
	case bool:
		if t.Kind == types.KindBoolean {
			return v, nil
		}
	case float32:
		if t.Kind == types.KindDouble {
			return float64(v), nil
		}
	case float64:
		if t.Kind == types.KindDouble {
			return v, nil
		}
	case connect.Decimal:
		if t.Kind == types.KindDecimal || t.Kind == types.KindDouble || t.Kind == types.KindString {
			return parseScalar(v.String(), t)
		}
	}
	switch {
	case t.Kind == types.KindString:
		return values.String(v), nil
	case isInt && (t.Kind == types.KindDouble || t.Kind == types.KindDecimal):
		return types.Cast(types.Of(types.KindBigInt), *t)(n)
	case isInt && t.IsTemporal() && timeUnitOf(s).perMilli > 0:
		return timeUnitOf(s).read(n, t)
	case isInt && (t.IsNumber() || t.IsTemporal()):
		return fromInteger(n, t)
	}
	return nil, mismatch(t, s)
}

// toConnect converts a value for the schema that it is written with.
func (c *schemaCodec) toConnect(v any, t *types.Type, s *connect.Schema) (_ any, err error) {
	if v == nil {
		return nil, nil
	}
	if isWrapper(s) && t.Kind != types.KindStruct {
		v, err = c.toConnect(v, t, s.Fields[0].Schema)
		return &connect.Struct{Schema: s, Values: []any{v}}, err
	}
	switch v := v.(type) {
	case types.Struct:
		if s.Type != connect.TypeStruct {
			break
		}
		out := connect.NewStruct(s)
		for j, f := range s.Fields {
			out.Values[j] = f.Schema.Default
		}
		for i, source := range c.match(t, s) {
			j := source.index
			if j < 0 {
				return nil, fmt.Errorf("the schema has no field %s", t.Fields[i].Name)
			}
			if out.Values[j], err = c.toConnect(v[i], &t.Fields[i].Type, s.Fields[j].Schema); err != nil {
				return nil, inField(t.Fields[i].Name, err)
			}
		}
		return out, nil
	case []any:
		if s.Type != connect.TypeArray {
			break
		}
		out := make([]any, len(v))
		for i := 0; i < len(v) && err == nil; i++ {
			out[i], err = c.elementToConnect(v[i], t.Elem, s.Value)
		}
		return out, err
	case types.Map:
		if s.Type == connect.TypeMap || isEntryList(s) {
			return c.mapToConnect(v, t, s)
		}
	default:
		return scalarToConnect(v, s)
	}
	return nil, mismatch(t, s)
}

// elementToConnect gives Protobuf the zero value for NULL, because its collections cannot hold that.
func (c *schemaCodec) elementToConnect(v any, t *types.Type, s *connect.Schema) (any, error) {
	if v != nil || !c.Format.IsProtobuf() {
		return c.toConnect(v, t, s)
	}
	switch {
	case t.Kind == types.KindStruct:
		v = make(types.Struct, len(t.Fields))
	case isText(t):
		v = ""
	case t.Kind == types.KindBytes:
		v = []byte{}
	case !t.IsNested():
		v, _ = parseScalar("0", t)
	}
	return c.toConnect(v, t, s)
}

func (c *schemaCodec) mapToConnect(m types.Map, t *types.Type, s *connect.Schema) (_ any, err error) {
	if s.Type == connect.TypeArray {
		items := make([]any, len(m))
		for i := 0; i < len(m) && err == nil; i++ {
			pair := connect.NewStruct(s.Value)
			items[i] = pair
			if pair.Values[0], err = c.toConnect(m[i].Key, t.Key, s.Value.Fields[0].Schema); err == nil {
				pair.Values[1], err = c.toConnect(m[i].Value, t.Elem, s.Value.Fields[1].Schema)
			}
		}
		return items, err
	}
	entries := make(connect.Map, len(m))
	for i := 0; i < len(m) && err == nil; i++ {
		if entries[i].Key = m[i].Key; m[i].Key == nil && !s.Key.Optional {
			entries[i].Key = "null"
		}
		entries[i].Value, err = c.elementToConnect(m[i].Value, t.Elem, s.Value)
	}
	if err != nil {
		return nil, err
	}
	return values.MapOf(s, entries), nil
}

// scalarToConnect leaves it to Connect's codec to refuse a value that does not fit.
func scalarToConnect(v any, s *connect.Schema) (any, error) {
	switch v := v.(type) {
	case types.Interval:
		return v.String(), nil
	case types.Decimal:
		if s.Type == connect.TypeString {
			return v.String(), nil
		}
		if scale, err := values.Scale(s); err == nil && scale >= v.Scale {
			v = v.Round(scale, types.Down)
		}
		return connect.Decimal(v), nil
	case types.Date, types.Time, types.Timestamp, types.MicroTime, types.MicroTimestamp:
		if (v == types.Infinity || v == types.NegativeInfinity || v == types.MicroTime(types.DayMicros)) &&
			timeUnitOf(s).perMilli != 1000 {
			return nil, errors.New("the type in the schema has no infinity and no time 24:00")
		}
		if values.IsLogical(s) {
			return types.GoTime(v), nil
		}
		if unit := timeUnitOf(s); unit.perMilli > 0 {
			return unit.write(v)
		}
		if d, isDate := v.(types.Date); isDate {
			return int32(d), nil
		}
		return types.Millis(v), nil
	case float64:
		if s.Type == connect.TypeFloat32 {
			return float32(v), nil
		}
	case string:
		if isBinaryUUID(s) {
			return parseUUID(v)
		}
	}
	return v, nil
}
