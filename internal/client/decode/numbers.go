package decode

import (
	"fmt"
	"math"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fixedWidth returns a format of Kafka's serializers for numbers, which are big-endian, or the format of a binary UUID. It
// returns nil for any other name.
func fixedWidth(name string) Func {
	var size int
	var appendJSON func(b, data []byte) []byte
	switch name {
	case "int16":
		size, appendJSON = 2, appendSigned
	case "int32":
		size, appendJSON = 4, appendSigned
	case "int64":
		size, appendJSON = 8, appendSigned
	case "uint32":
		size, appendJSON = 4, appendUnsigned
	case "uint64":
		size, appendJSON = 8, appendUnsigned
	case "float32":
		size, appendJSON = 4, appendFloat
	case "float64":
		size, appendJSON = 8, appendFloat
	case "uuid":
		size, appendJSON = 16, appendUUID
	default:
		return nil
	}

	return func(_ *kgo.Record, data []byte) ([]byte, error) {
		if len(data) != size {
			return nil, fmt.Errorf("%s has %d bytes, not %d", name, size, len(data))
		}
		return appendJSON(nil, data), nil
	}
}

// unsigned returns the big-endian number in up to eight bytes.
func unsigned(data []byte) (n uint64) {
	for _, c := range data {
		n = n<<8 | uint64(c)
	}

	return n
}

func signed(data []byte) int64 {
	spare := 64 - 8*len(data)
	return int64(unsigned(data)<<spare) >> spare
}

func appendUnsigned(b, data []byte) []byte { return strconv.AppendUint(b, unsigned(data), 10) }

func appendSigned(b, data []byte) []byte { return strconv.AppendInt(b, signed(data), 10) }

// appendFloat appends a float of four or eight bytes. One that JSON has no number for becomes a string.
func appendFloat(b, data []byte) []byte {
	f := math.Float64frombits(unsigned(data))
	if len(data) == 4 {
		f = float64(math.Float32frombits(uint32(unsigned(data))))
	}

	format := byte('f')
	switch size := math.Abs(f); {
	case math.IsNaN(f) || math.IsInf(f, 0):
		return fmt.Appendf(b, `"%v"`, f)
	case size != 0 && size < 1e-6 || size >= 1e21:
		format = 'e'
	}
	return strconv.AppendFloat(b, f, format, -1, 8*len(data))
}

func appendUUID(b, data []byte) []byte {
	return fmt.Appendf(b, `"%x-%x-%x-%x-%x"`, data[:4], data[4:6], data[6:8], data[8:10], data[10:])
}
