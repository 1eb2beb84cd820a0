package pgwire

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/klamm/klamm/internal/sql/check"
	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

// jsonbVersion precedes the text of jsonb in the binary format.
const jsonbVersion = 1

// pgType is a type of Postgres.
type pgType struct {
	oid, arrayOID uint32
	size          int16 // or -1 if it varies
	modifier      int32 // or -1
}

var scalarTypes = map[types.Kind]pgType{
	types.KindBoolean:   {pgtype.BoolOID, pgtype.BoolArrayOID, 1, -1},
	types.KindInt:       {pgtype.Int4OID, pgtype.Int4ArrayOID, 4, -1},
	types.KindBigInt:    {pgtype.Int8OID, pgtype.Int8ArrayOID, 8, -1},
	types.KindDouble:    {pgtype.Float8OID, pgtype.Float8ArrayOID, 8, -1},
	types.KindDecimal:   {pgtype.NumericOID, pgtype.NumericArrayOID, -1, -1},
	types.KindString:    {pgtype.TextOID, pgtype.TextArrayOID, -1, -1},
	types.KindBytes:     {pgtype.ByteaOID, pgtype.ByteaArrayOID, -1, -1},
	types.KindDate:      {pgtype.DateOID, pgtype.DateArrayOID, 4, -1},
	types.KindTime:      {pgtype.TimeOID, pgtype.TimeArrayOID, 8, -1},
	types.KindTimestamp: {pgtype.TimestamptzOID, pgtype.TimestamptzArrayOID, 8, -1},
	types.KindInterval:  {pgtype.IntervalOID, pgtype.IntervalArrayOID, 16, -1},
	types.KindUUID:      {pgtype.UUIDOID, pgtype.UUIDArrayOID, 16, -1},
	types.KindJSON:      {pgtype.JSONBOID, pgtype.JSONBArrayOID, -1, -1},
}

// relatives maps the other types that parameters may have to one of scalarTypes.
var relatives = map[uint32]uint32{
	pgtype.Int2OID: pgtype.Int4OID, pgtype.Int2ArrayOID: pgtype.Int4ArrayOID,
	pgtype.Float4OID: pgtype.Float8OID, pgtype.Float4ArrayOID: pgtype.Float8ArrayOID,
	pgtype.TimestampOID: pgtype.TimestamptzOID, pgtype.TimestampArrayOID: pgtype.TimestamptzArrayOID,
	pgtype.VarcharOID: pgtype.TextOID, pgtype.VarcharArrayOID: pgtype.TextArrayOID,
	pgtype.BPCharOID: pgtype.TextOID, pgtype.NameOID: pgtype.TextOID,
	pgtype.JSONOID: pgtype.JSONBOID, pgtype.JSONArrayOID: pgtype.JSONBArrayOID,
	pgtype.OIDOID: pgtype.Int8OID, pgtype.OIDArrayOID: pgtype.Int8ArrayOID,
}

// postgresType returns the type that clients see. Maps, structs and the arrays that hold nested values are JSON.
func postgresType(t types.Type) pgType {
	switch scalar, ok := scalarTypes[t.Kind]; {
	case t.Local:
		return pgType{pgtype.TimestampOID, pgtype.TimestampArrayOID, 8, -1}
	case t.Kind == types.KindDecimal && !t.IsUnconstrained():
		scalar.modifier = int32(t.Precision<<16|t.Scale) + 4
		return scalar
	case ok:
		return scalar
	case t.Kind == types.KindArray && t.Elem.IsOID: // asyncpg needs this array to look up all others
		return pgType{oid: pgtype.OIDArrayOID, size: -1, modifier: -1}
	case t.Kind == types.KindArray && !t.Elem.IsNested():
		elem := postgresType(*t.Elem)
		return pgType{oid: elem.arrayOID, size: -1, modifier: elem.modifier}
	case t.IsNested():
		return pgType{oid: pgtype.JSONOID, size: -1, modifier: -1}
	}
	return scalarTypes[types.KindString]
}

// typeOf returns the type for a parameter of an OID, or the zero Type. The digits of a DECIMAL depend on its value.
func typeOf(oid uint32) types.Type {
	isLocal := oid == pgtype.TimestampOID || oid == pgtype.TimestampArrayOID
	if relative, ok := relatives[oid]; ok {
		oid = relative
	}
	for kind, known := range scalarTypes {
		t := types.Type{Kind: kind, Local: isLocal}.WithMicros()
		if kind == types.KindDecimal {
			t = types.DecimalOf(1, 0)
		}
		switch oid {
		case known.oid:
			return t
		case known.arrayOID:
			return types.ArrayOf(t)
		}
	}
	return types.Type{}
}

// formats says which values are binary: none, all, or each by itself.
type formats []int16

func (f formats) of(i int) int16 {
	if len(f) == 0 {
		return pgtype.TextFormatCode
	}
	return f[min(i, len(f)-1)]
}

func (f formats) check(values int) error {
	for _, code := range f {
		if len(f) > 1 && len(f) != values || code != pgtype.TextFormatCode && code != pgtype.BinaryFormatCode {
			return sqlstate.ProtocolViolation.Errorf(
				"the %d format codes do not fit %d values in text or binary", len(f), values)
		}
	}
	return nil
}

// codec converts values from and to the formats of the protocol. It is not safe for concurrent use.
type codec struct {
	m *pgtype.Map
	// zone is the session's time zone, or nil in ksqlDB's dialect.
	zone *types.Zone
}

// encodeRow returns the values of a row. It reuses the ones of the row before, which may be nil.
func (c codec) encodeRow(values [][]byte, row types.Row, columns []types.Field, formats formats) (_ [][]byte, err error) {
	if values == nil {
		values = make([][]byte, len(columns))
	}
	for i := range columns {
		t, buffer := &columns[i].Type, values[i]
		if buffer == nil {
			buffer = []byte{} // nil is NULL
		}
		oid := oidOf(t)
		switch {
		case row[i] == nil:
			values[i] = nil
		case oid == pgtype.JSONOID: // the same in both formats
			values[i] = types.TimesAsText.Append(buffer[:0], row[i], t)
		default:
			values[i], err = c.m.Encode(oid, formats.of(i), c.toPostgres(row[i], t, formats.of(i)), buffer[:0])
			if err != nil {
				return nil, fmt.Errorf("encode the column %s: %w", columns[i].Name, err)
			}
		}
	}
	return values, nil
}

// oidOf is a short cut for the OID of postgresType.
func oidOf(t *types.Type) uint32 {
	if scalar, ok := scalarTypes[t.Kind]; ok && !t.Local {
		return scalar.oid
	}
	return postgresType(*t).oid
}

// toPostgres returns a value that pgtype can encode. It takes a string for the text of any type.
func (c codec) toPostgres(v any, t *types.Type, format int16) any {
	isText := format == pgtype.TextFormatCode
	switch v := v.(type) {
	case string:
		var id pgtype.UUID
		if t.Kind == types.KindUUID && !isText && id.Scan(v) == nil {
			return id
		}
		return strings.ToValidUTF8(v, "\uFFFD")
	case []byte:
		if v == nil {
			return []byte{}
		}
	case types.Decimal:
		if isText {
			return v.String()
		}
		return pgtype.Numeric{Int: v.Unscaled, Exp: int32(-v.Scale), Valid: true}
	case types.Date:
		return pgtype.Date{Time: types.GoTime(v), Valid: true}
	case types.Time, types.MicroTime:
		if isText {
			return types.StandardText(v, t)
		}
		return pgtype.Time{Microseconds: types.GoTime(v).UnixMicro(), Valid: true}
	case types.Timestamp, types.MicroTimestamp:
		if isText { // pgtype writes Z for the zone, which not all clients read
			return types.StandardText(v, new(t.In(c.zone)))
		}
		return binaryTimestamp(v, t)
	case types.Interval:
		if isText {
			return v.String()
		}
		return pgtype.Interval{Months: v.Months, Days: v.Days, Microseconds: v.Micros, Valid: true}
	case []any:
		if len(v) == 0 && !isText { // Postgres gives it no dimension
			return pgtype.Array[any]{Dims: []pgtype.ArrayDimension{}, Valid: true}
		}

		elements := make([]any, len(v))
		for i := range v {
			elements[i] = c.toPostgres(v[i], t.Elem, format)
		}
		return elements
	}
	return v
}

func binaryTimestamp(v any, t *types.Type) any {
	modifier := pgtype.Finite
	switch v {
	case types.Infinity:
		modifier = pgtype.Infinity
	case types.NegativeInfinity:
		modifier = pgtype.NegativeInfinity
	}

	if t.Local {
		return pgtype.Timestamp{Time: types.GoTime(v), InfinityModifier: modifier, Valid: true}
	}
	return pgtype.Timestamptz{Time: types.GoTime(v), InfinityModifier: modifier, Valid: true}
}

// decode reads a parameter. data is nil for NULL.
func (c codec) decode(oid uint32, format int16, data []byte) (p check.Param, err error) {
	known, ok := c.m.TypeForOID(oid)
	switch p.Type = typeOf(oid); {
	case data == nil:
		return p, nil
	case !ok || p.Type.Kind == "":
		return p, fmt.Errorf("SQL has no values of the type with OID %d; send it as text", oid)
	case p.Type.Kind == types.KindJSON, p.Type.Kind == types.KindInterval && format == pgtype.TextFormatCode:
		if oid == pgtype.JSONBOID && format == pgtype.BinaryFormatCode {
			data = bytes.TrimPrefix(data, []byte{jsonbVersion})
		}
		p.Value, err = types.StandardCast(types.Of(types.KindString), p.Type)(string(data))
		return p, err
	case p.Type.Has(types.KindJSON):
		p.Value, err = c.decodeJSONArray(oid, format, data)
		return p, err
	case format == pgtype.TextFormatCode && (p.Type.Contains(types.Type.IsTemporal) || p.Type.Has(types.KindUUID)):
		if p.Value, err = c.parse(string(data), p.Type); err == nil {
			return p, nil
		}
	}
	value, err := known.Codec.DecodeValue(c.m, oid, format, bytes.Clone(data))
	if err != nil {
		return p, err
	}
	if p.Type.Kind != types.KindArray {
		p.Value, err = fromPostgres(value, &p.Type)
		return p, err
	}
	elements, _ := value.([]any)
	for i := 0; i < len(elements) && err == nil; i++ {
		elements[i], err = fromPostgres(elements[i], p.Type.Elem)
	}
	for i := 0; i < len(elements) && err == nil; i++ {
		if d, ok := elements[i].(types.Decimal); ok {
			elements[i], err = d.Fit(*p.Type.Elem)
		}
	}
	p.Value = elements
	return p, err
}

// decodeJSONArray reads the elements as text, because pgtype would round their numbers.
func (c codec) decodeJSONArray(oid uint32, format int16, data []byte) (any, error) {
	var texts pgtype.FlatArray[[]byte]
	if err := c.m.Scan(oid, format, data, &texts); err != nil {
		return nil, err
	}

	elements := make([]any, len(texts))
	for i, text := range texts {
		if text != nil {
			elements[i] = string(text)
		}
	}
	return types.StandardCast(types.ArrayOf(types.Of(types.KindString)), typeOf(oid))(elements)
}

// parse reads the text of times or UUIDs. pgJDBC adds its zone to all times, and ksqlDB's dialect has only instants.
func (c codec) parse(text string, t types.Type) (any, error) {
	t.Local = t.Local && c.zone != nil

	cast := types.Cast
	if t.IsNested() {
		cast = types.StandardCast
	}
	return cast(types.Of(types.KindString), t.In(cmp.Or(c.zone, types.UTC())))(text)
}

// fromPostgres converts what pgtype has decoded. It widens a DECIMAL type to hold the value.
func fromPostgres(v any, t *types.Type) (any, error) {
	switch v := v.(type) {
	case nil, bool, int32, int64, float64, string, []byte:
		return v, nil
	case int16:
		return int32(v), nil
	case uint32:
		return int64(v), nil
	case float32:
		return float64(v), nil
	case [16]byte:
		return pgtype.UUID{Bytes: v, Valid: true}.String(), nil
	case pgtype.Interval:
		return types.Interval{Months: v.Months, Days: v.Days, Micros: v.Microseconds}, nil
	case pgtype.Time:
		if v.Microseconds >= 0 && v.Microseconds <= types.DayMicros {
			return types.MicroTime(v.Microseconds), nil
		}
	case time.Time:
		if t.Kind == types.KindDate {
			return types.Timestamp(v.UnixMilli()).Date(), nil
		}
		if _, err := types.Micros(types.Timestamp(v.UnixMilli())); err == nil {
			return types.MicroTimestamp(v.UnixMicro()), nil
		}
	case pgtype.InfinityModifier:
		if v == pgtype.Infinity {
			return types.Infinity.As(t)
		}
		return types.NegativeInfinity.As(t)
	case pgtype.Numeric:
		if v.NaN || v.InfinityModifier != pgtype.Finite {
			break
		}
		d, err := types.ParseDecimal(fmt.Sprintf("%de%d", v.Int, v.Exp))
		if err != nil {
			return nil, err
		}
		if wider, ok := types.Common(*t, d.Type()); ok && wider.Precision <= types.MaxPrecision {
			*t = wider
			return d, nil
		}
	}
	return nil, errors.New("it is out of the range of SQL's types")
}
