package function

import (
	"crypto/md5"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/types"
)

func defineText(s section) {
	s.add("UCASE", "Converts text to upper case.", variant("text STRING -> STRING", withOne(strings.ToUpper)))
	s.add("LCASE", "Converts text to lower case.", variant("text STRING -> STRING", withOne(strings.ToLower)))
	s.alias("UPPER", "UCASE")
	s.alias("LOWER", "LCASE")
	s.add("INITCAP", "Puts the first letter after each space in upper case, and the others in lower case.",
		variant("text STRING -> STRING", withOne(initcap)))
	s.add("TRIM", "Removes spaces and control characters from both ends.", variant("text STRING -> STRING", withOne(func(text string) string {
		return strings.TrimFunc(text, func(r rune) bool { return r <= ' ' })
	}))).readOnly()
	s.add("LEN", "Counts the characters of a text, or the bytes.",
		variant("text STRING -> INTEGER", withOne(func(text string) int32 { return int32(utf8.RuneCountInString(text)) })),
		variant("data BYTES -> INTEGER", withOne(func(data []byte) int32 { return int32(len(data)) }))).readOnly()
	s.alias("LENGTH", "LEN")
	s.add("CONCAT", "Joins the arguments, and skips NULL. The operator || does the same.",
		textOrBytes("first _, rest _... -> _", func(args []any, _ units) (any, error) { return join("", args) }, true)...)
	s.add("CONCAT_WS", "Joins the values with a separator between them, and skips NULL.",
		textOrBytes("separator _, first _, rest _... -> _", func(args []any, _ units) (any, error) {
			if args[0] == nil {
				return nil, nil
			}
			return join(args[0].(string), args[1:])
		}, true)...).expanding(separatorsSize)
	s.add("SUBSTRING", "Returns the part from a position on. The first position is 1, and negative ones count from the end.",
		textOrBytes("value _, position INTEGER, length INTEGER? -> _", substring, false)...).readOnly().needing(copiesOfBytes)
	s.add("LPAD", "Fills a value on the left until it has a length, or cuts it to that length.",
		textOrBytes("value _, length INTEGER, padding _ -> _", pad(true), false)...).expanding(paddedSize)
	s.add("RPAD", "Fills a value on the right until it has a length, or cuts it to that length.",
		textOrBytes("value _, length INTEGER, padding _ -> _", pad(false), false)...).expanding(paddedSize)
	s.add("SPLIT", "Splits a value at each delimiter. An empty delimiter splits it into characters or bytes.",
		textOrBytes("value _, delimiter _ -> ARRAY<_>", func(args []any, u units) (any, error) {
			if args[0] == "" {
				return []any{""}, nil
			}
			if args[1] == "" {
				return anys(u.split(args[0].(string))), nil
			}
			return anys(strings.Split(args[0].(string), args[1].(string))), nil
		}, false)...).expanding(asParts)
	s.add("SPLIT_TO_MAP", "Splits a text into entries, and each entry into a key and a value. It skips entries without a value.",
		variant("text STRING, entry_delimiter STRING, key_delimiter STRING -> MAP<STRING, STRING>", body(splitToMap)),
	).expanding(asEntries)
	s.add("REPLACE", "Replaces each occurrence of old.",
		variant("text STRING, old STRING, new STRING -> STRING", body(replace))).expanding(replacedSize)
	s.add("INSTR", "Returns the position of the nth occurrence of a part, or 0. A negative start searches backwards from the end.",
		variant("text STRING, part STRING, start INTEGER?, n INTEGER? -> INTEGER", withCall(instr)).withNulls())
	s.add("CHR", `Returns the character with a code, or with an escape such as '\u00e9'.`,
		variant("code INTEGER -> STRING", withOne(func(code int32) any {
			if !utf8.ValidRune(code) {
				return nil
			}
			return string(code)
		})),
		variant("escape STRING -> STRING", withOne(unescape)))
	s.add("ELT", "Returns the nth of the values.", variant("n INTEGER, values STRING... -> STRING", body(func(args []any) (any, error) {
		if n := int(optional(args, 0, int32(0))); n >= 1 && n < len(args) {
			return args[n], nil
		}
		return nil, nil
	})).withNulls()).inConstantTime()
	s.add("FIELD", "Returns the position of a text among the values, or 0.",
		variant("text STRING, values STRING... -> INTEGER", body(func(args []any) (any, error) {
			if args[0] == nil {
				return int32(0), nil
			}
			return int32(indexOf(args[1:], args[0]) + 1), nil
		})).withNulls()).readOnly()
	s.add("MD5", "Returns the MD5 hash of a text in hexadecimal.", variant("text STRING -> STRING", withOne(func(text string) string {
		return fmt.Sprintf("%x", md5.Sum([]byte(text)))
	})))
	s.add("UUID", "Returns a random UUID, or the UUID that 16 bytes spell.",
		variant("-> STRING", body(randomUUID)), variant("data BYTES -> STRING", body(formatUUID)))
	defineMasks(s)
}

// units says how a value that is held in a string divides into characters or into bytes.
type units struct{ bytes bool }

func (u units) count(s string) int {
	if u.bytes {
		return len(s)
	}
	return utf8.RuneCountInString(s)
}

// offset returns where unit n starts, or the length of s.
func (u units) offset(s string, n int) int {
	if u.bytes {
		return min(n, len(s))
	}
	for i := range s {
		if n--; n < 0 {
			return i
		}
	}
	return len(s)
}

func (u units) split(s string) (parts []string) {
	for s != "" {
		size := u.offset(s, 1)
		parts, s = append(parts, s[:size]), s[size:]
	}
	return parts
}

// textOrBytes returns a variant for STRING and one for BYTES, which replace _ in the signature. f sees bytes as a string.
func textOrBytes(signature string, f func([]any, units) (any, error), takesNull bool) []*Variant {
	var toBytes func(v any) any
	toBytes = func(v any) any {
		if text, ok := v.(string); ok {
			return []byte(text)
		}
		for i, item := range asList(v) {
			v.([]any)[i] = toBytes(item)
		}
		return v
	}
	typed := func(kind string) string {
		return strings.NewReplacer(" _", " "+kind, "<_", "<"+kind).Replace(signature)
	}
	text := variant(typed("STRING"), body(func(args []any) (any, error) { return f(args, units{}) }))
	data := variant(typed("BYTES"), body(func(args []any) (any, error) {
		args = slices.Clone(args)
		for i, arg := range args {
			if b, ok := arg.([]byte); ok {
				args[i] = string(b)
			}
		}
		v, err := f(args, units{bytes: true})
		return toBytes(v), err
	}))
	text.takesNull, data.takesNull = takesNull, takesNull
	return []*Variant{text, data}
}

func anys[T any](values []T) []any {
	out := make([]any, len(values))
	for i, v := range values {
		out[i] = v
	}
	return out
}

func join(separator string, values []any) (any, error) {
	parts, size := make([]string, 0, len(values)), 0
	for _, v := range values {
		if v != nil {
			parts, size = append(parts, v.(string)), size+len(v.(string))+len(separator)
		}
	}
	if size > MaxResultBytes {
		return nil, errTooLarge
	}
	return strings.Join(parts, separator), nil
}

func separatorsSize(_ *Call, args []any) int {
	return min(len(args)*bytesOf(args[0]), MaxResultBytes)
}

// copiesOfBytes returns the memory that a variant from textOrBytes needs to convert its first argument and its result.
func copiesOfBytes(args []any) int {
	data, _ := args[0].([]byte)
	return 2 * len(data)
}

func substring(args []any, u units) (any, error) {
	s, start := args[0].(string), int(args[1].(int32))
	if start < 0 {
		start += u.count(s) + 1
	}
	s = s[u.offset(s, max(start-1, 0)):]
	return s[:u.offset(s, max(int(optional(args, 2, int32(len(s)))), 0))], nil
}

func paddedSize(_ *Call, args []any) int {
	length := min(int(args[1].(int32)), MaxResultBytes)
	if padding, _ := args[2].(string); utf8.RuneCountInString(padding) < len(padding) {
		return utf8.UTFMax * length
	}

	return length
}

func pad(left bool) func([]any, units) (any, error) {
	return func(args []any, u units) (any, error) {
		s, length, padding := args[0].(string), int(args[1].(int32)), args[2].(string)
		missing := length - u.count(s)
		switch {
		case length < 0 || padding == "":
			return nil, nil
		case length > MaxResultBytes:
			return nil, errTooLarge
		case missing <= 0:
			return s[:u.offset(s, length)], nil
		}
		padding = strings.Repeat(padding, missing/u.count(padding)+1)
		if padding = padding[:u.offset(padding, missing)]; left {
			return padding + s, nil
		}
		return s + padding, nil
	}
}

func replacedSize(_ *Call, args []any) int {
	return min(strings.Count(args[0].(string), args[1].(string))*len(args[2].(string)), MaxResultBytes)
}

func replace(args []any) (any, error) {
	text, old, with := args[0].(string), args[1].(string), args[2].(string)
	if len(with) > len(old) && strings.Count(text, old)*(len(with)-len(old)) > MaxResultBytes {
		return nil, errTooLarge
	}
	return strings.ReplaceAll(text, old, with), nil
}

// asEntries returns a bound for the result of splitToMap. An entry has two parts.
func asEntries(_ *Call, args []any) int {
	text := args[0].(string)
	entries := min(strings.Count(text, args[1].(string))+1, strings.Count(text, args[2].(string)))

	return len(text) + 2*partBytes*entries
}

func splitToMap(args []any) (any, error) {
	if args[1] == "" || args[2] == "" || args[1] == args[2] {
		return nil, nil
	}
	m := types.Map{}
	for entry := range strings.SplitSeq(args[0].(string), args[1].(string)) {
		if parts := strings.SplitN(entry, args[2].(string), 3); len(parts) > 1 {
			m = append(m, types.Entry{Key: parts[0], Value: parts[1]})
		}
	}
	return m.Distinct(), nil
}

func instr(c *Call, args []any) (any, error) {
	start, n := int(optional(args, 2, int32(1))), int(optional(args, 3, int32(1)))
	if args[0] == nil || args[1] == nil || start == 0 {
		return int32(0), nil
	}
	text, part := []rune(args[0].(string)), []rune(args[1].(string))
	i, step := start-1, 1
	if start < 0 {
		i, step = len(text)+start-len(part)+1, -1
	}
	for ; n > 0 && i >= 0 && i+len(part) <= len(text); i += step {
		same := 0
		for same < len(part) && text[i+same] == part[same] {
			same++
		}
		if err := c.meter.Work(same); err != nil {
			return nil, err
		}

		if same == len(part) {
			if n--; n == 0 {
				return int32(i + 1), nil
			}
		}
	}
	return int32(0), nil
}

func initcap(text string) string {
	previous := ' '
	return strings.Map(func(r rune) rune {
		first := unicode.IsSpace(previous)
		if previous = r; first {
			return unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, text)
}

func unescape(text string) any {
	text, ok := strings.CutPrefix(text, `\u`)
	if !ok {
		return nil
	}

	var codes []uint16
	for digits := range strings.SplitSeq(text, `\u`) {
		code, err := strconv.ParseUint(digits, 16, 16)
		if err != nil || len(digits) != 4 {
			return nil
		}
		codes = append(codes, uint16(code))
	}

	return string(utf16.Decode(codes))
}

func randomUUID([]any) (any, error) {
	id := make([]byte, 16)
	_, _ = rand.Read(id) // it never fails
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return formatUUID([]any{id})
}

func formatUUID(args []any) (any, error) {
	id := hex.EncodeToString(args[0].([]byte))
	if len(id) != 32 {
		return nil, errors.New("a UUID has 16 bytes")
	}
	return id[:8] + "-" + id[8:12] + "-" + id[12:16] + "-" + id[16:20] + "-" + id[20:], nil
}

func defineMasks(s section) {
	const masks = "upper STRING?, lower STRING?, digit STRING?, other STRING? -> STRING"
	s.add("MASK", "Replaces upper-case letters with X, lower-case ones with x, digits with n and all else with -, or with the given "+
		"characters. NULL leaves a class as it is.", variant("text STRING, "+masks, mask(1, func(int, int, int) bool { return true })).withNulls())
	for _, f := range []struct {
		name, doc string
		masked    func(i, n, length int) bool
	}{
		{"MASK_LEFT", "Masks the first n characters", func(i, n, _ int) bool { return i < n }},
		{"MASK_RIGHT", "Masks the last n characters", func(i, n, length int) bool { return i >= length-n }},
		{"MASK_KEEP_LEFT", "Masks all except the first n characters", func(i, n, _ int) bool { return i >= n }},
		{"MASK_KEEP_RIGHT", "Masks all except the last n characters", func(i, n, length int) bool { return i < length-n }},
	} {
		s.add(f.name, f.doc+", as MASK does.", variant("text STRING, n INTEGER, "+masks, mask(2, f.masked)).withNulls())
	}
}

// mask returns the code of a function whose replacement characters start at the argument first.
func mask(first int, masked func(i, n, length int) bool) binder {
	return body(func(args []any) (any, error) {
		if slices.ContainsFunc(args[:first], isNull) {
			return nil, nil
		}
		n, _ := args[first-1].(int32)
		if n < 0 {
			return nil, errors.New("the number of characters is negative")
		}
		replacements := []any{"X", "x", "n", "-"}
		copy(replacements, args[first:])
		text := []rune(args[0].(string))
		for i, r := range text {
			class := slices.Index([]bool{unicode.IsUpper(r), unicode.IsLower(r), unicode.IsDigit(r), true}, true)
			if with, _ := replacements[class].(string); with != "" && masked(i, int(n), len(text)) {
				text[i], _ = utf8.DecodeRuneInString(with)
			}
		}
		return string(text), nil
	})
}
