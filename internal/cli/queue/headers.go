package queue

import (
	"bytes"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	headerPrefix = "KLAMM_JOB_HEADER_"
	// maxHeaderBytes limits all variables for a job's headers together. With too many, no command would start.
	maxHeaderBytes = 30 << 10
)

// headerVariables returns a job's headers as NAME=value, and the names of those that cannot be passed: their values have
// a NUL byte or do not fit, or another name gives the same variable. If a name is repeated, its last value wins.
func headerVariables(headers []kgo.RecordHeader) (variables, omitted []string) {
	values := map[string][]byte{}
	for _, h := range headers {
		values[h.Key] = h.Value
	}

	uses := map[string]int{}
	for name := range values {
		uses[variableOf(name)]++
	}

	// Each variable also takes an equals sign, a terminator and a pointer.
	const overhead = 10
	room := maxHeaderBytes

	for _, name := range slices.Sorted(maps.Keys(values)) {
		variable, value := variableOf(name), values[name]
		size := len(variable) + len(value) + overhead
		if uses[variable] > 1 || size > room || bytes.IndexByte(value, 0) >= 0 {
			omitted = append(omitted, name)
			continue
		}

		room -= size
		variables = append(variables, variable+"="+string(value))
	}

	return variables, omitted
}

// variableOf returns a name that every shell can read. Its prefix keeps a sender from setting PATH or LD_PRELOAD.
func variableOf(header string) string {
	name := []byte(header)
	for i, c := range name {
		switch {
		case 'a' <= c && c <= 'z':
			name[i] = c - 'a' + 'A'
		case 'A' <= c && c <= 'Z', '0' <= c && c <= '9':
		default:
			name[i] = '_'
		}
	}

	return headerPrefix + string(name)
}
