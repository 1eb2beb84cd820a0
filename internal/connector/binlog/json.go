package binlog

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// The types of values in MySQL's binary JSON.
const (
	jsonSmallObject = iota
	jsonLargeObject
	jsonSmallArray
	jsonLargeArray
	jsonLiteral
	jsonInt16
	jsonUint16
	jsonInt32
	jsonUint32
	jsonInt64
	jsonUint64
	jsonDouble
	jsonString
	jsonOpaque = 15
)

// maxJSONDepth is a little more than MySQL allows.
const maxJSONDepth = 150

// document turns binary JSON into MySQL's text for it, without the spaces.
type document struct {
	text []byte
	// limit stops a document whose offsets refer to the same bytes again and again.
	limit  int
	failed bool
}

// appendDocument reports a malformed document to in.
func appendDocument(text []byte, in *input, data []byte) []byte {
	if len(data) == 0 { // a column that was added as NOT NULL
		return append(text, "null"...)
	}
	d := document{text: text, limit: len(text) + 16*len(data) + 64}
	if d.value(data[0], data[1:], 0); d.failed {
		in.fail()
	}
	return d.text
}

func (d *document) value(kind byte, data []byte, depth int) {
	in := input{data: data}
	switch kind {
	case jsonSmallObject, jsonLargeObject, jsonSmallArray, jsonLargeArray:
		d.container(kind, &in, depth)
	case jsonLiteral:
		if i := in.index(3); in.err == nil {
			d.text = append(d.text, []string{"null", "true", "false"}[i]...)
		}
	case jsonInt16, jsonUint16, jsonInt32, jsonUint32, jsonInt64, jsonUint64:
		d.text = appendInteger(d.text, &in, 2<<((kind-jsonInt16)/2), kind%2 == 0)
	case jsonDouble:
		d.double(math.Float64frombits(in.little(8)))
	case jsonString:
		d.quote(in.counted())
	case jsonOpaque:
		d.opaque(Type(in.little(1)), in.counted())
	default:
		in.fail()
	}
	d.failed = d.failed || in.err != nil || len(d.text) > d.limit
}

// container reads a count, a size, an entry for each key, and an entry for each value. Entries hold offsets or small values.
func (d *document) container(kind byte, in *input, depth int) {
	width, brackets, whole := 2, "[]", in.data
	if kind == jsonLargeObject || kind == jsonLargeArray {
		width = 4
	}
	count := int(in.little(width))
	in.take(width)
	var keys input
	if kind <= jsonLargeObject {
		brackets, keys.data = "{}", in.take(count*(width+2))
	}
	from := func(offset uint64) []byte { return whole[min(offset, uint64(len(whole))):] }
	d.failed = d.failed || depth > maxJSONDepth
	d.text = append(d.text, brackets[0])
	for i := 0; i < count && !d.failed && in.err == nil; i++ {
		if i > 0 {
			d.text = append(d.text, ',')
		}
		if kind <= jsonLargeObject {
			key := input{data: from(keys.little(width))}
			d.quote(key.take(int(keys.little(2))))
			d.text, d.failed = append(d.text, ':'), key.err != nil
		}
		switch element := byte(in.little(1)); {
		case element >= jsonLiteral && element <= jsonUint16, width == 4 && (element == jsonInt32 || element == jsonUint32):
			d.value(element, in.take(width), depth+1)
		default:
			d.value(element, from(in.little(width)), depth+1)
		}
	}
	d.text = append(d.text, brackets[1])
}

// counted reads bytes that follow their number as a varint.
func (in *input) counted() []byte {
	n, bytes := binary.Uvarint(in.data)
	if bytes <= 0 {
		in.fail()
	}
	in.take(bytes)
	return in.take(int(n))
}

func (d *document) double(f float64) {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		d.failed = true
		return
	}
	mantissa, power, _ := strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
	exponent, _ := strconv.Atoi(power)
	plain := strconv.AppendFloat(nil, f, 'f', -1, 64)
	switch whole := !bytes.Contains(plain, []byte(".")); {
	case exponent < -15, exponent >= 15 && whole:
		d.text = fmt.Appendf(d.text, "%se%d", mantissa, exponent)
	case whole:
		d.text = append(append(d.text, plain...), ".0"...)
	default:
		d.text = append(d.text, plain...)
	}
}

func (d *document) quote(text []byte) {
	d.text = append(d.text, '"')
	for _, b := range text {
		if b >= ' ' && b != '"' && b != '\\' {
			d.text = append(d.text, b)
		} else if i := strings.IndexByte("\"\\\b\f\n\r\t", b); i >= 0 {
			d.text = append(d.text, '\\', `"\bfnrt`[i])
		} else {
			d.text = fmt.Appendf(d.text, `\u%04x`, b)
		}
	}
	d.text = append(d.text, '"')
}

// opaque writes a value of an SQL type. Documents use the old numbers of the temporal types.
func (d *document) opaque(t Type, data []byte) {
	const oldTimestamp, oldTime, oldDateTime = 7, 11, 12
	in := input{data: data}
	switch t {
	case Decimal:
		precision, scale := int(in.little(1)), int(in.little(1))
		d.text = appendDecimal(d.text, &in, precision, scale)
	case Date:
		n := in.little(8) >> 24
		d.quote(appendDateTime(nil, n)[:len("2006-01-02")])
	case oldTimestamp, oldDateTime:
		n := in.little(8)
		d.quote(appendFraction(appendDateTime(nil, n>>24), n&(1<<24-1), 6))
	case oldTime:
		var sign []byte
		n := in.little(8)
		if int64(n) < 0 {
			sign, n = []byte("-"), -n
		}
		d.quote(appendFraction(appendClock(sign, n>>24), n&(1<<24-1), 6))
	default:
		text := fmt.Appendf(nil, "base64:type%d:", t)
		for ; len(data) > 57; data = data[57:] { // lines of 76 characters
			text = append(base64.StdEncoding.AppendEncode(text, data[:57]), '\n')
		}
		d.quote(base64.StdEncoding.AppendEncode(text, data))
	}
	d.failed = d.failed || in.err != nil
}
