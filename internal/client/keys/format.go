package keys

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"encoding/json/jsontext"
	"math"
	"strconv"
	"strings"
)

const formatJSON = "json"

// Formats returns the names of the formats in which a key can be given. Numbers become big-endian, as Kafka's serializers
// write them, and json loses its white space.
func Formats() []string {
	return []string{
		"text", formatJSON, "hex", "base64", "int16", "int32", "int64", "uint32", "uint64", "float32", "float64", "uuid",
	}
}

// parse returns the bytes of a key in one of Formats.
func parse(format, text string) (key []byte, ok bool) {
	const uuidBytes = 16

	bits, _ := strconv.Atoi(format[max(len(format)-2, 0):])
	bigEndian := func(n uint64) []byte { return binary.BigEndian.AppendUint64(nil, n)[8-bits/8:] }

	switch format {
	case formatJSON:
		var compact bytes.Buffer
		err := json.Compact(&compact, []byte(text))
		return compact.Bytes(), err == nil
	case "hex":
		key, err := hex.DecodeString(text)
		return key, err == nil
	case "base64":
		standard := strings.NewReplacer("-", "+", "_", "/").Replace(strings.TrimRight(text, "="))
		key, err := base64.RawStdEncoding.DecodeString(standard)
		return key, err == nil
	case "uuid": // it is shown as a JSON string
		key, err := hex.DecodeString(strings.ReplaceAll(strings.Trim(text, `"`), "-", ""))
		return key, err == nil && len(key) == uuidBytes
	case "int16", "int32", "int64":
		n, err := strconv.ParseInt(text, 10, bits)
		return bigEndian(uint64(n)), err == nil
	case "uint32", "uint64":
		n, err := strconv.ParseUint(text, 10, bits)
		return bigEndian(n), err == nil
	case "float32":
		f, err := strconv.ParseFloat(text, bits)
		return bigEndian(uint64(math.Float32bits(float32(f)))), err == nil
	case "float64":
		f, err := strconv.ParseFloat(text, bits)
		return bigEndian(math.Float64bits(f)), err == nil
	}
	return []byte(text), true
}

// spaced returns compact JSON with a space after each comma and colon, as Python and PostgreSQL write it.
func spaced(compact []byte) []byte {
	out, err := jsontext.AppendFormat(nil, compact, jsontext.SpaceAfterComma(true), jsontext.SpaceAfterColon(true),
		jsontext.PreserveRawStrings(true))
	if err != nil {
		return compact
	}
	return out
}
