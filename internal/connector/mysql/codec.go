package mysql

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/binlog"
	"github.com/klamm/klamm/internal/connector/database"
	"github.com/klamm/klamm/internal/connector/debezium"
)

// errForm does not repeat the value, which may be confidential.
var errForm = errors.New("the value has an unexpected form")

// codec turns a cell, as [binlog.Row] describes it, into Debezium's value. The value does not refer to the cell.
type codec struct {
	schema *connect.Schema
	parse  func(cell []byte) (any, error)
}

func plain(t connect.Type) *connect.Schema { return &connect.Schema{Type: t} }

// newCodec takes the decoder of the column's character set, which is nil if that is unknown.
func newCodec(config connect.Config, a attribute, decode textDecoder) (codec, error) {
	switch {
	case a.Type == binlog.TinyInt && !a.Unsigned:
		return integerCodec[int8](plain(connect.TypeInt8)), nil
	case a.Type == binlog.TinyInt, a.Type == binlog.SmallInt && !a.Unsigned:
		return integerCodec[int16](plain(connect.TypeInt16)), nil
	case a.Type == binlog.SmallInt, a.Type == binlog.MediumInt, a.Type == binlog.Int && !a.Unsigned:
		return integerCodec[int32](plain(connect.TypeInt32)), nil
	case a.Type == binlog.BigInt && a.Unsigned && config.String(keyUnsignedMode) == "precise":
		return decimalCodec("precise", 20, 0), nil
	case a.Type == binlog.BigInt && a.Unsigned && config.String(keyUnsignedMode) == "":
		return unsignedCodec(), nil
	}
	switch a.Type {
	case binlog.Int, binlog.BigInt:
		return integerCodec[int64](plain(connect.TypeInt64)), nil
	case binlog.Float:
		if !strings.Contains(a.spelled, ",") { // FLOAT(7,2) becomes a double
			return floatCodec[float32](connect.TypeFloat32), nil
		}
		return floatCodec[float64](connect.TypeFloat64), nil
	case binlog.Double:
		return floatCodec[float64](connect.TypeFloat64), nil
	case binlog.Decimal:
		return decimalCodec(config.String(debezium.KeyDecimalMode), a.Length, a.Scale), nil
	case binlog.Bit:
		return bitsCodec(a.Length), nil
	case binlog.Year:
		return integerCodec[int32](debezium.Named(connect.TypeInt32, "time.Year")), nil
	case binlog.Date, binlog.DateTime, binlog.Timestamp:
		return instantCodec(config, a), nil
	case binlog.Time:
		return clockCodec(config), nil
	case binlog.JSON:
		return codec{debezium.Named(connect.TypeString, "data.Json"), compactJSON}, nil
	case binlog.Geometry:
		return geometryCodec(a), nil
	case binlog.Vector:
		return vectorCodec(), nil
	case binlog.Char, binlog.VarChar, binlog.Blob, binlog.Enum, binlog.Set:
		return stringCodec(config, a, decode)
	}
	return codec{}, fmt.Errorf("the type %s is not supported", a.declared)
}

// integerCodec wraps an unsigned number around if it needs all 64 bits, as Debezium does.
func integerCodec[T int8 | int16 | int32 | int64](schema *connect.Schema) codec {
	return codec{schema, func(cell []byte) (any, error) {
		if n, err := strconv.ParseInt(string(cell), 10, 64); err == nil {
			return T(n), nil
		}
		n, err := strconv.ParseUint(string(cell), 10, 64)
		return T(n), form(err)
	}}
}

// unsignedCodec is for a user who has not asked for numbers that wrap around.
func unsignedCodec() codec {
	return codec{plain(connect.TypeInt64), func(cell []byte) (any, error) {
		n, err := strconv.ParseUint(string(cell), 10, 64)
		if err == nil && n > math.MaxInt64 {
			return int64(n), debezium.Inexact("it would be negative as an int64, and needs " + keyUnsignedMode + "=precise")
		}
		return int64(n), form(err)
	}}
}

func floatCodec[T float32 | float64](t connect.Type) codec {
	return codec{plain(t), func(cell []byte) (any, error) {
		f, err := strconv.ParseFloat(string(cell), 64)
		return T(f), form(err)
	}}
}

func form(err error) error {
	if err != nil {
		return errForm
	}
	return nil
}

func decimalCodec(mode string, precision, scale int) codec {
	if mode == "double" {
		return floatCodec[float64](connect.TypeFloat64)
	}
	schema := connect.DecimalSchema(scale)
	schema.Parameters[database.PrecisionParameter] = strconv.Itoa(precision)
	if mode == "string" {
		schema = plain(connect.TypeString)
	}
	return codec{schema, func(cell []byte) (any, error) {
		whole, fraction, _ := strings.Cut(string(cell), ".")
		d := connect.Decimal{Unscaled: new(big.Int), Scale: scale}
		if n, err := strconv.ParseInt(whole+fraction, 10, 64); err == nil {
			d.Unscaled.SetInt64(n)
		} else if _, ok := d.Unscaled.SetString(whole+fraction, 10); !ok {
			return nil, errForm
		}
		if len(fraction) != scale {
			return nil, errForm
		} else if mode == "string" {
			return d.String(), nil
		}
		return d, nil
	}}
}

// bitsCodec gives the bits as a little-endian number.
func bitsCodec(length int) codec {
	if length == 1 {
		return codec{plain(connect.TypeBoolean), func(cell []byte) (any, error) { return bytes.HasSuffix(cell, []byte{1}), nil }}
	}
	schema := debezium.Named(connect.TypeBytes, "data.Bits")
	schema.Parameters = map[string]string{"length": strconv.Itoa(length)}
	return codec{schema, func(cell []byte) (any, error) {
		data := bytes.Clone(cell)
		slices.Reverse(data)
		return data, nil
	}}
}

// compactJSON makes the snapshot's documents equal to the log's.
func compactJSON(cell []byte) (any, error) {
	var text bytes.Buffer
	err := json.Compact(&text, cell)
	return text.String(), form(err)
}

func stringCodec(config connect.Config, a attribute, decode textDecoder) (codec, error) {
	switch {
	case a.declared == "uuid" && a.charset == "binary":
		return codec{debezium.Named(connect.TypeString, "data.Uuid"), func(b []byte) (any, error) {
			if len(b) != 16 {
				return nil, errForm
			}
			return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:]), nil
		}}, nil
	case strings.HasPrefix(a.declared, "inet") && a.charset == "binary":
		return codec{plain(connect.TypeString), func(cell []byte) (any, error) {
			if address, ok := netip.AddrFromSlice(cell); ok {
				return address.String(), nil
			}
			return nil, errForm
		}}, nil
	case a.charset == "binary" && a.Labels == nil:
		schema, encode := debezium.Binary(config)
		return codec{schema, func(cell []byte) (any, error) { return encode(bytes.Clone(cell)), nil }}, nil
	case decode == nil:
		return codec{}, fmt.Errorf("the character set %q is not supported", a.charset)
	}
	schema := plain(connect.TypeString)
	if a.Labels != nil {
		var allowed []string
		for _, label := range a.Labels {
			allowed = append(allowed, strings.ReplaceAll(label, ",", `\,`))
		}
		if schema = debezium.Enum(strings.Join(allowed, ",")); a.Type == binlog.Set {
			schema.Name += "Set"
		}
	}
	return codec{schema, func(cell []byte) (any, error) { return decode(cell), nil }}, nil
}

// geometryCodec reads an SRID, which is followed by the geometry as WKB.
func geometryCodec(a attribute) codec {
	const sridBytes, pointBytes = 4, 21
	schema := debezium.Point()
	if !a.Point {
		schema = debezium.Named(connect.TypeStruct, "data.geometry.Geometry")
		schema.Doc, schema.Version = "Geometry", 2
		extensions := &connect.Schema{Type: connect.TypeMap, Optional: true, Key: plain(connect.TypeString), Value: plain(connect.TypeString)}
		schema.Fields = []connect.Field{
			debezium.Required("wkb", connect.TypeBytes), debezium.Optional("srid", connect.TypeInt32), {Name: "extensions", Schema: extensions},
		}
	}
	return codec{schema, func(cell []byte) (any, error) {
		if len(cell) < sridBytes || a.Point && len(cell) != sridBytes+pointBytes {
			return nil, errForm
		}
		wkb := bytes.Clone(cell[sridBytes:])
		values := []any{wkb, nil}
		if srid := int32(binary.LittleEndian.Uint32(cell)); srid != 0 {
			values[1] = srid
		}
		if a.Point {
			coordinate := func(at int) any { return math.Float64frombits(binary.LittleEndian.Uint64(wkb[at:])) }
			values = append([]any{coordinate(5), coordinate(13)}, values...)
		} else {
			values = append(values, nil)
		}
		return &connect.Struct{Schema: schema, Values: values}, nil
	}}
}

func vectorCodec() codec {
	schema := debezium.Named(connect.TypeArray, "data.FloatVector")
	schema.Value = plain(connect.TypeFloat32)
	return codec{schema, func(cell []byte) (any, error) {
		values := make([]any, len(cell)/4)
		for i := range values {
			values[i] = math.Float32frombits(binary.LittleEndian.Uint32(cell[4*i:]))
		}
		return values, nil
	}}
}

// defaultOf returns the default of a column's schema, or nil.
func defaultOf(config connect.Config, a attribute) any {
	cell := a.initial
	switch a.Type {
	case binlog.Bit:
		n, ok := new(big.Int).SetString(strings.Trim(string(cell), "b'"), 2)
		if !ok || n.BitLen() > a.Length {
			return nil
		}
		cell = n.FillBytes(make([]byte, (a.Length+7)/8))
	case binlog.Char, binlog.VarChar, binlog.Enum, binlog.Set:
		if a.charset == "binary" {
			return nil
		}
	case binlog.Blob, binlog.JSON, binlog.Geometry, binlog.Vector:
		return nil
	}
	c, err := newCodec(config, a, decodeUTF8) // the catalog's
	if err != nil || cell == nil {
		return nil
	}
	return debezium.Approximation(c.parse(cell))
}
