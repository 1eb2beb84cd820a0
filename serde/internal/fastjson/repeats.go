package fastjson

import (
	"bytes"
	"slices"
)

// repeatsKey reports whether an object in valid JSON may have one of some keys twice, in any case.
func repeatsKey(data []byte, keys [][]byte) bool {
	var seen [32]uint64 // for each open object, a bit for each key
	depth := 0

	for i := 0; i < len(data); i++ {
		switch data[i] {
		case '{':
			depth++
			if depth == len(seen) {
				return true
			}
			seen[depth] = 0
		case '}':
			depth--
		case '"':
			start := i + 1
			i = stringEnd(data, start)
			if !startsWithColon(data[i+1:]) {
				continue
			}

			key := data[start:i]
			if bytes.IndexByte(key, '\\') >= 0 {
				return true
			}

			if index := slices.IndexFunc(keys, func(k []byte) bool { return bytes.EqualFold(k, key) }); index >= 0 {
				bit := uint64(1) << (index % 64)
				if seen[depth]&bit != 0 {
					return true
				}
				seen[depth] |= bit
			}
		}
	}
	return false
}

// stringEnd returns the index of the quote that ends the string whose text begins at start.
func stringEnd(data []byte, start int) int {
	for end := start; ; end++ {
		end += bytes.IndexByte(data[end:], '"')

		backslashes := 0
		for data[end-1-backslashes] == '\\' {
			backslashes++
		}
		if backslashes%2 == 0 {
			return end
		}
	}
}

func startsWithColon(data []byte) bool {
	for _, c := range data {
		if c > ' ' {
			return c == ':'
		}
	}
	return false
}
