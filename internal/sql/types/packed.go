package types

import (
	"encoding/binary"
	"math"
)

// A packed row is the values of a row as bytes, for a query that keeps many rows. It takes a fraction of their memory, and has
// no pointers for the garbage collector to follow. Nothing stores it beyond the query.

// PackRow appends the values of a row.
func PackRow(dst []byte, row Row) []byte {
	for _, v := range row {
		dst = Pack(dst, v)
	}

	return dst
}

// Pack is AppendValue, except that a negative zero keeps its sign.
func Pack(dst []byte, value any) []byte {
	switch v := value.(type) {
	case int64:
		return appendTagged(dst, tagBigInt, v)
	case float64:
		return binary.BigEndian.AppendUint64(append(dst, tagDouble), math.Float64bits(v))
	case string:
		return append(appendTagged(dst, tagString, int64(len(v))), v...)
	case []any:
		return PackRow(appendTagged(dst, tagArray, int64(len(v))), v)
	case Struct:
		return PackRow(appendTagged(dst, tagStruct, int64(len(v))), v)
	case Map:
		dst = appendTagged(dst, tagMap, int64(len(v)))
		for _, e := range v {
			dst = Pack(Pack(dst, e.Key), e.Value)
		}
		return dst
	}

	return AppendValue(dst, value)
}

// Unpacker reads what Pack wrote. Its values do not refer to the bytes.
type Unpacker struct {
	ints    Slab[int32]
	bigInts Slab[int64]
	doubles Slab[float64]

	// recent has short texts by their hashes, because most columns have few different ones. It is nil for the first texts.
	recent *[recentTexts]any
	texts  int
}

const (
	recentTextBits = 8
	recentTexts    = 1 << recentTextBits
)

// AppendRow appends all values of some data to a row.
func (u *Unpacker) AppendRow(row Row, data []byte) (Row, error) {
	d := decoder{data: data}
	for d.left() > 0 {
		row = append(row, u.value(&d))
	}

	if d.bad {
		return nil, errBadEncoding
	}
	return row, nil
}

// SetColumns puts the first values of some data into some columns of a row.
func (u *Unpacker) SetColumns(row Row, columns []int, data []byte) error {
	d := decoder{data: data}
	for _, column := range columns {
		row[column] = u.value(&d)
	}

	if d.bad {
		return errBadEncoding
	}
	return nil
}

func (u *Unpacker) value(d *decoder) any {
	switch d.peek() {
	case tagInt:
		d.at++
		return boxInteger(&u.ints, int32(d.int()))
	case tagBigInt:
		d.at++
		return boxInteger(&u.bigInts, d.int())
	case tagString:
		d.at++
		return u.text(d.bytes())
	case tagDouble:
		if d.left() > 8 {
			d.at += 1 + 8
			return u.doubles.Box(math.Float64frombits(binary.BigEndian.Uint64(d.data[d.at-8:])))
		}
	}

	return d.value(1)
}

func (u *Unpacker) text(text []byte) any {
	const longestRecent = 32

	size := len(text)
	if size == 0 || size > longestRecent {
		return BoxString(text)
	}

	if u.recent == nil {
		u.texts++
		if u.texts < recentTexts {
			return BoxString(text)
		}
		u.recent = new([recentTexts]any)
	}

	// Texts that collide only miss the cache, so a few bytes make a good enough hash.
	hash := uint32(text[0]) | uint32(text[size/2])<<8 | uint32(text[max(size-2, 0)])<<16 | uint32(text[size-1])<<24
	entry := &u.recent[(hash+uint32(size))*0x9e3779b1>>(32-recentTextBits)]

	if known, _ := (*entry).(string); known != string(text) {
		*entry = BoxString(text)
	}
	return *entry
}
