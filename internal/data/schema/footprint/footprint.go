// Package footprint estimates the memory that a schema takes, without parsing it and without linking a parser.
package footprint

import (
	"encoding/json"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/schema"
)

// The bytes of live memory that parsing and printing take at their peak. The tests of package formats measure them.
const (
	baseBytes   = 64 << 10 // with Protobuf's built-in files
	textBytes   = 8        // for each byte of text
	valueBytes  = 256      // for a value in JSON
	objectBytes = 600      // more for an object, which may be a type or a subschema
	pairBytes   = 128      // for a pair of types in a comparison
	stepBytes   = 32       // for a step of a comparison

	avroNameBytes = 1000    // the longest namespace, which every name and alias in it repeats
	urlBytes      = 6 << 10 // for an $id or a $ref, which repeats the URL of the enclosing schema

	patternBytes     = 2 << 10
	instructionBytes = 100
	classBytes       = 20 << 10 // for a Unicode class
	maxRepeats       = 1000     // of nested repetitions together, by Go's rule
	allPatternsBytes = 100 << 20

	tokenBytes      = 450 // for a token of Protobuf
	nameCopies      = 4   // how often a declaration repeats the name of its scope
	mapDeclarations = 4   // a map is also a message with two fields
	descriptorBytes = 400 // for each byte of a descriptor in base64
)

// Cost is an estimate of what a schema takes. It errs on the high side.
type Cost struct {
	// Bytes is the most memory in use while the schema is parsed and printed, and from then on.
	Bytes int64

	types    int64 // that a comparison may pair with each type of another schema
	patterns int64 // bytes, which the parser limits
}

// Estimate returns the cost of formats.Parse with the same arguments. It takes linear time, and accepts any text.
func Estimate(t schema.Type, text string, imports []schema.Import) Cost {
	c := Cost{Bytes: baseBytes}
	c.add(t, text)
	for _, i := range imports {
		c.add(t, i.Text)
	}

	c.Bytes += min(c.patterns, allPatternsBytes)
	return c
}

// CompareBytes returns the most memory that formats.Changes takes for two schemas, besides their own.
func CompareBytes(a, b Cost) int64 {
	return baseBytes + min(pairBytes*a.types*b.types, stepBytes*schema.MaxCompareSteps)
}

func (c *Cost) add(t schema.Type, text string) {
	c.Bytes += textBytes * int64(len(text))

	switch t {
	case schema.Protobuf:
		c.addProtobuf(text)
	case schema.JSON:
		c.addJSONSchema(text)
	default:
		c.addAvro(text)
	}
}

func (c *Cost) addAvro(text string) {
	var prefix int // the longest name or namespace
	values := c.addJSON(text, func(previous, s string) {
		if previous == "name" || previous == "namespace" {
			prefix = max(prefix, len(s))
		}

		// A comparison remembers only pairs of named types.
		if previous == "type" && (s == "record" || s == "error" || s == "enum" || s == "fixed") {
			c.types++
		}
	})

	c.Bytes += values * 2 * int64(min(prefix, avroNameBytes))
}

func (c *Cost) addJSONSchema(text string) {
	// These may be subschemas too.
	c.Bytes += objectBytes * int64(strings.Count(text, "true")+strings.Count(text, "false"))

	c.types += int64(strings.Count(text, "{"))

	var hasPatternKeys bool
	c.addJSON(text, func(previous, s string) {
		switch previous {
		case "$id", "id", "$ref", "$dynamicRef", "$recursiveRef":
			if !strings.HasPrefix(s, "#") {
				c.Bytes += urlBytes
			}
		}

		// Without a tree, any string after patternProperties may be one of its keys.
		if previous == "pattern" || hasPatternKeys {
			c.patterns += patternCost(s)
		}
		hasPatternKeys = hasPatternKeys || s == "patternProperties"
	})
}

// addJSON adds the cost of a JSON tree, and returns its number of values. It calls visit with each string and the one before it.
func (c *Cost) addJSON(text string, visit func(previous, s string)) (values int64) {
	var previous string
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '{':
			c.Bytes += objectBytes
			values++
		case '[', ',':
			values++
		case '"':
			end := endOfString(text, i)
			s := unquote(text[i:end])
			visit(previous, s)
			previous = s
			i = end - 1
		}
	}

	c.Bytes += values * valueBytes
	return values
}

// patternCost assumes that the repetitions of a pattern apply to all of it.
func patternCost(pattern string) int64 {
	copies := 1
	for part := range strings.SplitSeq(pattern, "}") {
		count := part[strings.LastIndexAny(strings.TrimSuffix(part, ","), "{,")+1:]
		n, _ := strconv.Atoi(strings.TrimSuffix(count, ",")) // other text repeats nothing
		if strings.Contains(part, ")") {
			n = min(n, maxRepeats) * copies
		}
		copies = min(max(copies, n), maxRepeats)
	}

	classes := strings.Count(pattern, `\p`) + strings.Count(pattern, `\P`)
	return patternBytes + int64(copies)*int64(len(pattern)*instructionBytes+classes*classBytes)
}

func (c *Cost) addProtobuf(text string) {
	if !strings.ContainsAny(text, ";{") {
		c.Bytes += descriptorBytes * int64(len(text))
		return
	}

	var scopes []int // the lengths of the enclosing names
	var scope, word, packageName int
	var inPackage bool
	for i := 0; i < len(text); {
		end := endOfToken(text, i)
		token := text[i:end]
		i = end

		switch {
		case token[0] <= ' ':
			continue
		case token == "package":
			inPackage = true
		case token == ";":
			inPackage = false
		case token == "=":
			c.Bytes += int64(nameCopies * (packageName + scope))
		case token == "<":
			c.Bytes += int64(mapDeclarations * (tokenBytes + nameCopies*(packageName+scope)))
		case token == "{":
			c.Bytes += int64(nameCopies * (packageName + scope))
			scopes = append(scopes, scope)
			scope += word
		case token == "}" && len(scopes) > 0:
			scope = scopes[len(scopes)-1]
			scopes = scopes[:len(scopes)-1]
		case inPackage:
			packageName += len(token)
		case isWordByte(token[0]) && token[0] > '9':
			word = len(token) + 1
		}

		c.Bytes += tokenBytes
	}
}

// endOfToken returns the position after the word, string, comment or other byte of Protobuf that begins at i.
func endOfToken(text string, i int) int {
	after := func(end string) int {
		if n := strings.Index(text[i+2:], end); n >= 0 {
			return i + 2 + n + len(end)
		}
		return len(text)
	}

	switch {
	case strings.HasPrefix(text[i:], "//"):
		return after("\n")
	case strings.HasPrefix(text[i:], "/*"):
		return after("*/")
	case text[i] == '"' || text[i] == '\'':
		return endOfString(text, i)
	}

	end := i + 1
	for isWordByte(text[i]) && end < len(text) && isWordByte(text[end]) {
		end++
	}

	return end
}

func isWordByte(b byte) bool {
	return b == '_' || b >= '0' && b <= '9' || b >= 'a' && b <= 'z' || b >= 'A' && b <= 'Z'
}

// endOfString returns the position after the string that begins at i. No format lets a string go beyond its line.
func endOfString(text string, i int) int {
	quote := text[i]
	for i++; i < len(text) && text[i] != quote && text[i] != '\n'; i++ {
		if text[i] == '\\' {
			i++
		}
	}

	return min(i+1, len(text))
}

func unquote(literal string) (s string) {
	if !strings.Contains(literal, `\`) {
		return strings.Trim(literal, `"`)
	}

	_ = json.Unmarshal([]byte(literal), &s) // the parser refuses an invalid one before it allocates
	return s
}
