package function

import (
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode"
)

var errEncoding = errors.New("the encoding must be hex, utf8, ascii or base64")

func defineBytes(s section) {
	s.add("TO_BYTES", "Reads a text in the encoding 'hex', 'utf8', 'ascii' or 'base64'.",
		variant("text STRING, encoding STRING -> BYTES", body(func(args []any) (any, error) { return toBytes(args[0].(string), args[1].(string)) })))
	s.add("FROM_BYTES", "Writes bytes in the encoding 'hex', 'utf8', 'ascii' or 'base64'.",
		variant("data BYTES, encoding STRING -> STRING", body(func(args []any) (any, error) {
			text, err := fromBytes(args[0].([]byte), args[1].(string))
			if strings.EqualFold(args[1].(string), "hex") {
				text = strings.ToUpper(text)
			}
			return text, err
		}))).expanding(times(3))
	s.add("ENCODE", "Converts a text from one of the encodings of TO_BYTES to another.",
		variant("text STRING, from STRING, to STRING -> STRING", body(func(args []any) (any, error) {
			data, err := toBytes(args[0].(string), args[1].(string))
			if err != nil {
				return nil, err
			}
			return fromBytes(data, args[2].(string))
		}))).expanding(times(3))
	const order = " The order is 'BIG_ENDIAN' unless it is given as 'LITTLE_ENDIAN'."
	s.add("INT_FROM_BYTES", "Reads 4 bytes as an INTEGER."+order, variant("data BYTES, order STRING? -> INTEGER",
		number(4, func(o binary.ByteOrder, b []byte) any { return int32(o.Uint32(b)) })))
	s.add("BIGINT_FROM_BYTES", "Reads 8 bytes as a BIGINT."+order, variant("data BYTES, order STRING? -> BIGINT",
		number(8, func(o binary.ByteOrder, b []byte) any { return int64(o.Uint64(b)) })))
	s.add("DOUBLE_FROM_BYTES", "Reads 8 bytes as a DOUBLE."+order, variant("data BYTES, order STRING? -> DOUBLE",
		number(8, func(o binary.ByteOrder, b []byte) any { return math.Float64frombits(o.Uint64(b)) })))
}

func toBytes(text, name string) (data []byte, err error) {
	switch strings.ToLower(name) {
	case "utf8":
		return []byte(text), nil
	case "ascii":
		return []byte(strings.Map(func(r rune) rune {
			if r > unicode.MaxASCII {
				return '?'
			}
			return r
		}, text)), nil
	case "base64":
		data, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
	case "hex":
		lower := strings.ToLower(text)
		if digits, ok := strings.CutPrefix(lower, "0x"); ok {
			lower = strings.Repeat("0", len(digits)%2) + digits
		} else if len(lower) > 2 && strings.HasPrefix(lower, "x'") && strings.HasSuffix(lower, "'") {
			lower = lower[2 : len(lower)-1]
		}
		data, err = hex.DecodeString(lower)
	default:
		return nil, errEncoding
	}
	if err != nil {
		return nil, fmt.Errorf("the text is not valid %s", strings.ToLower(name))
	}
	return data, nil
}

func fromBytes(data []byte, name string) (string, error) {
	switch strings.ToLower(name) {
	case "utf8":
		return string([]rune(string(data))), nil
	case "ascii":
		text := make([]rune, len(data))
		for i, b := range data {
			if text[i] = rune(b); b > unicode.MaxASCII {
				text[i] = unicode.ReplacementChar
			}
		}
		return string(text), nil
	case "base64":
		return base64.StdEncoding.EncodeToString(data), nil
	case "hex":
		return hex.EncodeToString(data), nil
	}
	return "", errEncoding
}

func number(size int, read func(binary.ByteOrder, []byte) any) binder {
	return body(func(args []any) (any, error) {
		if len(args[0].([]byte)) != size {
			return nil, fmt.Errorf("the value does not have %d bytes", size)
		}
		switch strings.ToUpper(optional(args, 1, "BIG_ENDIAN")) {
		case "BIG_ENDIAN":
			return read(binary.BigEndian, args[0].([]byte)), nil
		case "LITTLE_ENDIAN":
			return read(binary.LittleEndian, args[0].([]byte)), nil
		}
		return nil, errors.New("the order must be BIG_ENDIAN or LITTLE_ENDIAN")
	})
}
