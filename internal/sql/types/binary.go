package types

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/big"
)

// The first byte of an encoded value. State, internal topics and plans contain these, so they never change.
const (
	tagNull            = 0
	tagFalse           = 1
	tagTrue            = 2
	tagInt             = 3  // a varint
	tagBigInt          = 4  // a varint
	tagDouble          = 5  // 8 bytes, big-endian
	tagString          = 6  // the length as a varint, and the bytes
	tagBytes           = 7  // the same
	tagDecimal         = 8  // the scale as a varint, and the magnitude as bytes
	tagNegativeDecimal = 9  // the same
	tagDate            = 10 // a varint
	tagTime            = 11 // a varint
	tagTimestamp       = 12 // a varint
	tagArray           = 13 // the count as a varint, and the elements
	tagStruct          = 14 // the same
	tagMap             = 15 // the count as a varint, and each key with its value
	tagInterval        = 16 // the months, the days and the microseconds as varints
	tagMicroTime       = 17 // a varint
	tagMicroTimestamp  = 18 // a varint
)

// maxEncodedDepth is above the nesting of any type that a schema can declare or an expression can have. Queries that read
// each other can nest a type until it has syntax.MaxTypeNodes parts.
const maxEncodedDepth = 10_100

var errBadEncoding = errors.New("the bytes are not a row in SQL's internal format")

// AppendRow appends a row in the internal format, which needs no types to be read. Equal rows without maps give equal bytes.
func AppendRow(dst []byte, row Row) []byte {
	dst = binary.AppendVarint(dst, int64(len(row)))
	for _, v := range row {
		if v == nil { // the most common value saves the call
			dst = append(dst, tagNull)
			continue
		}
		dst = AppendValue(dst, v)
	}
	return dst
}

// AppendValue is AppendRow for one value.
func AppendValue(dst []byte, v any) []byte {
	switch v := v.(type) {
	case nil:
		return append(dst, tagNull)
	case bool:
		if v {
			return append(dst, tagTrue)
		}
		return append(dst, tagFalse)
	case int32:
		return appendTagged(dst, tagInt, int64(v))
	case int64:
		return appendTagged(dst, tagBigInt, v)
	case float64:
		if v == 0 {
			v = 0 // negative zero is equal to it, and must fall into the same group
		}
		return binary.BigEndian.AppendUint64(append(dst, tagDouble), math.Float64bits(v))
	case string:
		return append(appendTagged(dst, tagString, int64(len(v))), v...)
	case []byte:
		return append(appendTagged(dst, tagBytes, int64(len(v))), v...)
	case Decimal:
		tag, magnitude := byte(tagDecimal), v.Unscaled.Bytes()
		if v.Unscaled.Sign() < 0 {
			tag = tagNegativeDecimal
		}
		return append(binary.AppendVarint(appendTagged(dst, tag, int64(v.Scale)), int64(len(magnitude))), magnitude...)
	case Date:
		return appendTagged(dst, tagDate, int64(v))
	case Time:
		return appendTagged(dst, tagTime, int64(v))
	case Timestamp:
		return appendTagged(dst, tagTimestamp, int64(v))
	case MicroTime:
		return appendTagged(dst, tagMicroTime, int64(v))
	case MicroTimestamp:
		return appendTagged(dst, tagMicroTimestamp, int64(v))
	case Interval:
		dst = appendTagged(dst, tagInterval, int64(v.Months))
		return binary.AppendVarint(binary.AppendVarint(dst, int64(v.Days)), v.Micros)
	case []any:
		return AppendRow(append(dst, tagArray), v)
	case Struct:
		return AppendRow(append(dst, tagStruct), v)
	case Map:
		dst = appendTagged(dst, tagMap, int64(len(v)))
		for _, e := range v {
			dst = AppendValue(AppendValue(dst, e.Key), e.Value)
		}
		return dst
	}
	panic(fmt.Sprintf("types: %T is not a value", v))
}

func appendTagged(dst []byte, tag byte, n int64) []byte {
	return binary.AppendVarint(append(dst, tag), n)
}

// DecodeRow reads what AppendRow wrote. A row with fewer than width values is filled with NULL. The result does not refer to data.
func DecodeRow(data []byte, width int) (Row, error) {
	d := decoder{data: data}
	row := d.row(width, 0)
	if d.bad || d.left() > 0 {
		return nil, errBadEncoding
	}
	return row, nil
}

// decoder returns zeros once it has found a fault.
type decoder struct {
	data []byte
	at   int // a position instead of a shorter slice, whose store would need a write barrier
	bad  bool
}

func (d *decoder) fail() { d.at, d.bad = len(d.data), true }

// left returns how many bytes are unread.
func (d *decoder) left() int { return len(d.data) - d.at }

// peek returns the next tag, or one that no value has.
func (d *decoder) peek() byte {
	if d.at >= len(d.data) {
		return math.MaxUint8
	}
	return d.data[d.at]
}

func (d *decoder) int() int64 {
	n, size := binary.Varint(d.data[d.at:])
	if size <= 0 {
		d.fail()
		return 0
	}
	d.at += size
	return n
}

// count reads the number of things that take at least a byte each.
func (d *decoder) count() int {
	n := d.int()
	if n < 0 || n > int64(d.left()) {
		d.fail()
		return 0
	}
	return int(n)
}

func (d *decoder) bytes() []byte {
	n := d.count()
	d.at += n
	return d.data[d.at-n : d.at]
}

func (d *decoder) row(width, depth int) Row {
	n := d.count()
	row := make(Row, max(n, width))
	for i := 0; i < n && !d.bad; i++ {
		row[i] = d.value(depth + 1)
	}
	return row
}

func (d *decoder) value(depth int) any {
	if d.left() == 0 || depth > maxEncodedDepth {
		d.fail()
		return nil
	}
	tag := d.data[d.at]
	d.at++
	switch tag {
	case tagNull:
		return nil
	case tagFalse, tagTrue:
		return tag == tagTrue
	case tagInt:
		return int32(d.int())
	case tagBigInt:
		return d.int()
	case tagDouble:
		if d.left() >= 8 {
			bits := binary.BigEndian.Uint64(d.data[d.at:])
			d.at += 8
			return math.Float64frombits(bits)
		}
	case tagString:
		return string(d.bytes())
	case tagBytes:
		return bytes.Clone(d.bytes())
	case tagDecimal, tagNegativeDecimal:
		if scale := d.int(); scale >= 0 && scale <= 4*MaxPrecision {
			v := Decimal{Unscaled: new(big.Int).SetBytes(d.bytes()), Scale: int(scale)}
			if tag == tagNegativeDecimal {
				return v.Neg()
			}
			return v
		}
	case tagDate:
		return Date(d.int())
	case tagTime:
		return Time(d.int())
	case tagTimestamp:
		return Timestamp(d.int())
	case tagMicroTime:
		return MicroTime(d.int())
	case tagMicroTimestamp:
		return MicroTimestamp(d.int())
	case tagInterval:
		return Interval{Months: int32(d.int()), Days: int32(d.int()), Micros: d.int()}
	case tagArray:
		return d.row(0, depth)
	case tagStruct:
		return Struct(d.row(0, depth))
	case tagMap:
		m := make(Map, d.count())
		for i := 0; i < len(m) && !d.bad; i++ {
			m[i] = Entry{d.value(depth + 1), d.value(depth + 1)}
		}
		return m
	}
	d.fail()
	return nil
}
