package database

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/big"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectjson"
	"github.com/klamm/klamm/internal/data/columntype"
)

// Debezium's logical types, apart from those for time.
const (
	bitsName      = "io.debezium.data.Bits"
	jsonName      = "io.debezium.data.Json"
	uuidName      = "io.debezium.data.Uuid"
	xmlName       = "io.debezium.data.Xml"
	anyScaleName  = "io.debezium.data.VariableScaleDecimal"
	pointName     = "io.debezium.data.geometry.Point"
	geometryName  = "io.debezium.data.geometry.Geometry"
	geographyName = "io.debezium.data.geometry.Geography"
)

const (
	// maxScale is PostgreSQL's limit. It keeps a record from asking for a number with billions of zeros.
	maxScale = 131072
	// maxBits is the longest bit string of a fixed length. Debezium gives a larger one to a string without a limit.
	maxBits = 83886080
)

// Parameter returns the parameter that stores a value in a column. Where the column has a type for it, that is what the value means,
// and not the number or the bytes that Debezium has encoded it as. An error says why the column cannot hold the value.
func (db *DB) Parameter(s *connect.Schema, v any, c Column) (any, error) {
	if v == nil {
		return nil, nil
	}

	columnType := baseType(c.Type)
	switch value := v.(type) {
	case *connect.Struct:
		if s.Parameters[columntype.Parameter] == columntype.JSON {
			return jsonText(s, value)
		}
		return db.structParameter(value, columnType)
	case []any:
		return db.arrayParameter(s, value, columnType)
	case map[string]any, connect.Map:
		text, err := jsonText(s, value)
		if err != nil || columnType != "hstore" {
			return text, err
		}
		return hstoreText(text)
	case bool:
		if db.bindsText && (columnType == "bit" || columnType == "varbit") {
			return map[bool]string{false: "0", true: "1"}[value], nil
		}
	case float32:
		if db.needsInteger(float64(value), columnType) {
			return db.Argument(int64(value)), nil
		}
	case float64:
		if db.needsInteger(value, columnType) {
			return db.Argument(int64(value)), nil
		}
	case []byte:
		if s.Name == bitsName && !isBinary(columnType) {
			return db.bitsParameter(s, value, columnType), nil
		}
	case string:
		if s.Name == jsonName && columnType == "hstore" {
			return hstoreText(value)
		}
	}

	if text, converted, err := db.timeParameter(s, v, columnType); converted || err != nil {
		return text, err
	}
	return db.Bind(s, v, c), nil
}

// Converter returns [DB.Parameter] for one schema and one column. It passes most numbers and booleans on as they are,
// so its results need [Dialect.Argument] before they reach a driver.
func (db *DB) Converter(s *connect.Schema, c Column) func(v any) (any, error) {
	columnType := baseType(c.Type)
	_, isTime := timeTypeOf(s)
	isPlain := !isTime && s.Name != jsonName && !holdsDays(columnType) && !holdsClock(columnType) &&
		columnType != "bit" && columnType != "varbit"
	if s.Type == connect.TypeFloat32 || s.Type == connect.TypeFloat64 {
		isPlain = isPlain && !isPostgresInteger(columnType)
	}

	return func(v any) (any, error) {
		switch v.(type) {
		case string, bool, int8, int16, int32, int64, float32, float64:
			if isPlain {
				return v, nil
			}
		}
		return db.Parameter(s, v, c)
	}
}

// needsInteger reports whether a float has to be written as an integer. PostgreSQL refuses a text such as 2e+06 for one.
func (d *Dialect) needsInteger(f float64, columnType string) bool {
	return d.bindsText && isPostgresInteger(columnType) && f == math.Trunc(f) && f >= -(1<<63) && f < 1<<63
}

func isPostgresInteger(columnType string) bool {
	return columnType == "int2" || columnType == "int4" || columnType == "int8"
}

// baseType returns the name of a type in lower case and without its size, which SQLite reports as it was declared.
func baseType(columnType string) string {
	name, _, _ := strings.Cut(columnType, "(")
	return strings.ToLower(name)
}

func isBinary(columnType string) bool {
	return columnType == "bytea" || strings.HasSuffix(columnType, "blob") || strings.HasSuffix(columnType, "binary")
}

func isText(columnType string) bool {
	return strings.HasSuffix(columnType, "text") || strings.HasSuffix(columnType, "char")
}

// bitsParameter reads a little-endian number.
func (db *DB) bitsParameter(s *connect.Schema, data []byte, columnType string) any {
	data = slices.Clone(data)
	slices.Reverse(data)
	n := new(big.Int).SetBytes(data)

	switch {
	case columnType == "bit" && !db.bindsText:
		return append([]byte{}, data...)
	case columnType != "bit" && columnType != "varbit" && !isText(columnType):
		return n.String()
	}

	digits := n.Text(2)
	if length, err := strconv.Atoi(s.Parameters["length"]); err == nil && length <= maxBits {
		digits = strings.Repeat("0", max(length-len(digits), 0)) + digits
	}
	return digits
}

func (db *DB) structParameter(v *connect.Struct, columnType string) (any, error) {
	if v.Schema.Name == anyScaleName {
		return decimalText(v)
	}

	x, hasX := v.Get("x").(float64)
	y, hasY := v.Get("y").(float64)
	if hasX && hasY && db.bindsText && columnType == "point" {
		return fmt.Sprintf("(%v,%v)", x, y), nil
	}

	wkb, ok := v.Get("wkb").([]byte)
	srid, _ := v.Get("srid").(int32)
	switch {
	case !ok:
		return nil, errors.New("the geometry has no field wkb")
	case isBinary(columnType):
		return wkb, nil
	case db.bindsText:
		return fmt.Sprintf("SRID=%d;%X", srid, wkb), nil
	}
	return append(binary.LittleEndian.AppendUint32(nil, uint32(srid)), wkb...), nil // as MySQL stores it
}

func decimalText(v *connect.Struct) (string, error) {
	scale, hasScale := v.Get("scale").(int32)
	data, hasValue := v.Get("value").([]byte)
	if !hasScale || !hasValue || scale > maxScale || scale < -maxScale {
		return "", errors.New("the decimal lacks a value or a valid scale")
	}

	n := new(big.Int).SetBytes(data)
	if len(data) > 0 && data[0] >= 0x80 { // two's complement
		n.Sub(n, new(big.Int).Lsh(big.NewInt(1), uint(8*len(data))))
	}
	return connect.Decimal{Unscaled: n, Scale: int(scale)}.String(), nil
}

// arrayParameter returns one of PostgreSQL's arrays, a vector or JSON.
func (db *DB) arrayParameter(s *connect.Schema, elements []any, columnType string) (any, error) {
	if columnType == "vector" && !db.bindsText {
		return vectorBytes(elements)
	}
	elementType, isArray := strings.CutPrefix(columnType, "_")
	if !isArray || !db.bindsText {
		return jsonText(s, elements)
	}

	texts := make([]string, len(elements))
	for i, element := range elements {
		parameter, err := db.Parameter(s.Value, element, Column{Type: elementType})
		if err != nil {
			return nil, err
		}
		texts[i] = quoteElement(parameter)
	}
	return "{" + strings.Join(texts, ",") + "}", nil
}

func vectorBytes(elements []any) ([]byte, error) {
	var data []byte
	for _, element := range elements {
		f, ok := element.(float32)
		if !ok {
			return nil, errors.New("a vector holds only floats of 32 bits")
		}
		data = binary.LittleEndian.AppendUint32(data, math.Float32bits(f))
	}
	return data, nil
}

func jsonText(s *connect.Schema, v any) (string, error) {
	text, err := connectjson.Encoder{NumericDecimals: true}.Append(nil, s, v)
	return string(text), err
}

func hstoreText(object string) (string, error) {
	var pairs map[string]*string
	if json.Unmarshal([]byte(object), &pairs) != nil {
		return "", errors.New("an hstore holds only an object whose values are strings")
	}

	var texts []string
	for _, key := range slices.Sorted(maps.Keys(pairs)) {
		var value any
		if pairs[key] != nil {
			value = *pairs[key]
		}
		texts = append(texts, quoteElement(key)+"=>"+quoteElement(value))
	}
	return strings.Join(texts, ", "), nil
}

// NewColumnType returns the type of a new column for values of a schema, or "" if there is none.
func (db *DB) NewColumnType(s *connect.Schema, isKey bool) string {
	if named := db.logicalTypes[namedKind(s)]; named != "" {
		return named
	}

	switch s.Type {
	case connect.TypeStruct:
		return db.logicalTypes[s.Name]
	case connect.TypeMap:
		if s.Value.Type == connect.TypeStruct {
			return ""
		}
		return db.logicalTypes[jsonName]
	case connect.TypeArray:
		element := db.NewColumnType(s.Value, false)
		if element == "" || s.Value.Type == connect.TypeArray {
			return ""
		}
		if db.bindsText {
			return element + "[]"
		}
		return db.logicalTypes[jsonName]
	}

	if logical := db.logicalTypes[logicalKind(s)]; db.logical && logical != "" {
		return logical
	}
	return db.ColumnType(s, isKey)
}

// namedKind is logicalKind for a schema that names the type of its column, as a materialized view does. It returns "" for others.
func namedKind(s *connect.Schema) string {
	switch name := s.Parameters[columntype.Parameter]; name {
	case "", columntype.Interval:
		return name
	case columntype.JSON:
		return jsonName
	case columntype.Numeric:
		return anyScaleName
	}

	return logicalKind(s)
}

// logicalKind returns the key of a schema in Dialect.logicalTypes.
func logicalKind(s *connect.Schema) string {
	if t, ok := timeTypeOf(s); ok {
		return string(t.kind)
	}
	if !strings.Contains(s.Name, ".") {
		return ""
	}
	return s.Name
}
