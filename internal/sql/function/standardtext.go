package function

import (
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/types"
)

func defineStandardText(s section) {
	s.add("CONCAT", "Joins the arguments as text, and skips NULL.",
		variant("first ANY, rest ANY... -> STRING", withCall(func(c *Call, args []any) (any, error) {
			return join("", outputTexts(args, c.Args))
		})).withNulls()).expanding(allAsText)
	s.add("CONCAT_WS", "Joins the values as text with a separator between them, and skips NULL.",
		variant("separator STRING, first ANY, rest ANY... -> STRING", withCall(func(c *Call, args []any) (any, error) {
			if args[0] == nil {
				return nil, nil
			}
			return join(args[0].(string), outputTexts(args[1:], c.Args[1:]))
		})).withNulls()).expanding(func(c *Call, args []any) int {
		return allAsText(c, args) + separatorsSize(c, args)
	})
	s.add("TEXTCAT", "Joins two values, as || does.",
		textOrBytes("a _, b _ -> _", func(args []any, _ units) (any, error) { return join("", args) }, false)...)

	s.addNames("CHAR_LENGTH CHARACTER_LENGTH", "Counts the characters.", cost{readOnly: true},
		variant("text STRING -> INTEGER", withOne(func(text string) int32 { return int32(units{}.count(text)) })))
	s.add("OCTET_LENGTH", "Counts the bytes.",
		variant("text STRING -> INTEGER", withOne(func(text string) int32 { return int32(len(text)) })),
		variant("data BYTES -> INTEGER", withOne(func(data []byte) int32 { return int32(len(data)) }))).inConstantTime()

	s.add("BIT_LENGTH", "Counts the bits.",
		variant("text STRING -> INTEGER",
			withOne(func(text string) int32 { return int32(8 * len(text)) }))).inConstantTime()

	defineParts(s)
	defineEdits(s)

	s.add("ASCII", "Returns the code of the first character, or 0.",
		variant("text STRING -> INTEGER", withOne(func(text string) int32 {
			for _, r := range text {
				return r
			}
			return 0
		}))).inConstantTime()
	s.add("CHR", "Returns the character with a code.",
		variant("code BIGINT -> STRING", tryOne(func(code int64) (string, error) {
			if code < 1 || code > unicode.MaxRune || !utf8.ValidRune(rune(code)) {
				return "", sqlstate.InvalidParameterValue.Errorf("no character has this code")
			}
			return string(rune(code)), nil
		})))
	s.add("ENCODE", "Writes bytes in the encoding 'hex' or 'base64'.",
		variant("data BYTES, encoding STRING -> STRING", tryTwo(encodeBytes))).expanding(times(2))
	s.add("DECODE", "Reverses ENCODE.", variant("text STRING, encoding STRING -> BYTES", tryTwo(decodeBytes)))
}

// defineParts adds the functions that find or return a part of a text.
func defineParts(s section) {
	const ofText = "text STRING, n BIGINT -> STRING"

	s.addNames("SUBSTRING SUBSTR", "Returns the part from a position on, where the first is 1, or the first match "+
		"of a pattern. It is also written SUBSTRING(value FROM position FOR length).",
		cost{readOnly: true, scratch: copiesOfBytes},
		append(textOrBytes("value _, position BIGINT, length BIGINT? -> _", standardSubstring, false),
			variant("text STRING, pattern STRING -> STRING", matching(-1, firstGroup)))...)

	s.add("LEFT", "Returns the first n characters, or all except the last -n.",
		variant(ofText, withTwo(func(text string, n int64) string {
			return text[:cutAt(text, clamped(n))]
		}))).readOnly()
	s.add("RIGHT", "Returns the last n characters, or all except the first -n.",
		variant(ofText, withTwo(func(text string, n int64) string {
			if n == 0 {
				return ""
			}
			return text[cutAt(text, -clamped(n)):]
		}))).readOnly()

	s.add("STRPOS", "Returns the position of a part, or 0. It is also written POSITION(part IN text).",
		variant("text STRING, part STRING -> INTEGER", withTwo(func(text, part string) int32 {
			before, _, found := strings.Cut(text, part)
			if !found {
				return 0
			}
			return int32(utf8.RuneCountInString(before) + 1)
		}))).readOnly()
	s.add("STARTS_WITH", "Reports whether a text has a prefix.",
		variant("text STRING, prefix STRING -> BOOLEAN", withTwo(strings.HasPrefix))).readOnly()
	s.add("SPLIT_PART", "Returns the nth part between delimiters. A negative n counts from the end.",
		variant("text STRING, delimiter STRING, n BIGINT -> STRING", body(splitPart))).readOnly()

	for _, f := range []struct {
		names, where string
		trim         func(string, func(rune) bool) string
	}{
		{"BTRIM TRIM", "both ends", strings.TrimFunc},
		{"LTRIM", "the start", strings.TrimLeftFunc},
		{"RTRIM", "the end", strings.TrimRightFunc},
	} {
		s.addNames(f.names, "Removes spaces, or the given characters, from "+f.where+".", cost{},
			variant("text STRING, characters STRING? -> STRING", trimming(f.trim)))
	}
}

// defineEdits adds the functions that build a changed text.
func defineEdits(s section) {
	const padded = "text STRING, length INTEGER, padding STRING? -> STRING"
	paddedBytes := func(c *Call, args []any) int {
		return paddedSize(c, []any{args[0], args[1], optional(args, 2, " ")})
	}

	s.add("LPAD", "Fills a text on the left until it has a length, or cuts it.",
		variant(padded, padding(pad(true)))).expanding(paddedBytes)
	s.add("RPAD", "Fills a text on the right until it has a length, or cuts it.",
		variant(padded, padding(pad(false)))).expanding(paddedBytes)

	s.add("REPLACE", "Replaces each occurrence of old, unless that is empty.",
		variant("text STRING, old STRING, new STRING -> STRING", body(func(args []any) (any, error) {
			if args[1] == "" {
				return args[0], nil
			}
			return replace(args)
		}))).expanding(replacedSize)
	s.add("OVERLAY", "Replaces a part. It is also written OVERLAY(text PLACING new FROM position FOR length).",
		variant("text STRING, new STRING, position BIGINT, length BIGINT? -> STRING", body(overlay)))
	s.add("TRANSLATE", "Replaces each character in old with the one at its position in new, or removes it.",
		variant("text STRING, old STRING, new STRING -> STRING", body(translate))).expanding(times(utf8.UTFMax))

	repeatedSize := func(args []any) int { return len(args[0].(string)) * max(clamped(args[1].(int64)), 0) }
	s.add("REPEAT", "Repeats a text.", variant("text STRING, n BIGINT -> STRING", body(func(args []any) (any, error) {
		if repeatedSize(args) > MaxResultBytes {
			return nil, errTooLarge
		}
		return strings.Repeat(args[0].(string), max(clamped(args[1].(int64)), 0)), nil
	}))).expanding(func(_ *Call, args []any) int { return min(repeatedSize(args), MaxResultBytes) })

	s.add("REVERSE", "Reverses the characters.", variant("text STRING -> STRING", withOne(func(text string) string {
		characters := []rune(text)
		slices.Reverse(characters)
		return string(characters)
	})))
	s.add("INITCAP", "Puts the first letter of each word in upper case, and the others in lower case.",
		variant("text STRING -> STRING", withOne(capitalizeWords)))
}

func outputTexts(values []any, of []types.Type) []any {
	texts := make([]any, len(values))
	for i, v := range values {
		if v != nil {
			texts[i] = types.OutputText(v, &of[i])
		}
	}

	return texts
}

// allAsText returns a bound for all arguments as text.
func allAsText(c *Call, args []any) (size int) {
	for i, v := range args {
		size += types.TextSize(v, &c.Args[i])
	}

	return size
}

// standardSubstring counts the positions before the first one towards the length.
func standardSubstring(args []any, u units) (any, error) {
	text, start := args[0].(string), clamped(args[1].(int64))-1
	rest := text[u.offset(text, max(start, 0)):]
	if len(args) == 2 {
		return rest, nil
	}

	length := clamped(args[2].(int64))
	if length < 0 {
		return nil, sqlstate.SubstringError.Errorf("the length is negative")
	}

	return rest[:u.offset(rest, max(length+min(start, 0), 0))], nil
}

// cutAt returns the offset after n characters, or before the last -n.
func cutAt(text string, n int) int {
	if n < 0 {
		n = max(utf8.RuneCountInString(text)+n, 0)
	}

	return units{}.offset(text, n)
}

func splitPart(args []any) (any, error) {
	text, delimiter := args[0].(string), args[1].(string)
	n := clamped(args[2].(int64))

	switch {
	case n == 0:
		return nil, sqlstate.InvalidParameterValue.Errorf("the parts are counted from 1")
	case delimiter == "" && (n == 1 || n == -1):
		return text, nil
	case delimiter == "":
		return "", nil
	case n < 0:
		n += strings.Count(text, delimiter) + 2
	}

	for part := range strings.SplitSeq(text, delimiter) {
		n--
		if n == 0 {
			return part, nil
		}
	}
	return "", nil
}

// positionsOf returns where each character first occurs in a text, counted in characters from 1.
func positionsOf(text string) map[rune]int {
	positions := map[rune]int{}
	n := 0
	for _, r := range text {
		n++
		if positions[r] == 0 {
			positions[r] = n
		}
	}

	return positions
}

func trimming(trim func(string, func(rune) bool) string) binder {
	return func(c *Call) Body {
		setOf := remember(c, func(text string) (map[rune]int, error) { return positionsOf(text), nil })

		return func(args []any) (any, error) {
			set, err := setOf(optional(args, 1, " "))
			return trim(args[0].(string), func(r rune) bool { return set[r] > 0 }), err
		}
	}
}

func padding(pad func([]any, units) (any, error)) binder {
	return body(func(args []any) (any, error) {
		text, length := args[0].(string), max(args[1].(int32), 0)
		with := optional(args, 2, " ")
		if with == "" {
			return text[:cutAt(text, int(length))], nil
		}

		return pad([]any{text, length, with}, units{})
	})
}

func overlay(args []any) (any, error) {
	text, placed := args[0].(string), args[1].(string)
	start := clamped(args[2].(int64)) - 1
	if start < 0 {
		return nil, sqlstate.SubstringError.Errorf("positions are counted from 1")
	}

	end := start + clamped(optional(args, 3, int64(utf8.RuneCountInString(placed))))
	return text[:cutAt(text, start)] + placed + text[cutAt(text, max(end, 0)):], nil
}

func translate(args []any) (any, error) {
	if len(args[1].(string)) > maxPatternBytes {
		return nil, errPatternTooLarge
	}

	positions, replacements := positionsOf(args[1].(string)), []rune(args[2].(string))
	return strings.Map(func(r rune) rune {
		switch position := positions[r]; {
		case position == 0:
			return r
		case position <= len(replacements):
			return replacements[position-1]
		}
		return -1
	}, args[0].(string)), nil
}

func capitalizeWords(text string) string {
	inWord := false

	return strings.Map(func(r rune) rune {
		isFirst := !inWord
		inWord = unicode.IsLetter(r) || unicode.IsDigit(r)
		if isFirst {
			return unicode.ToUpper(r)
		}
		return unicode.ToLower(r)
	}, text)
}

var errUnknownEncoding = sqlstate.InvalidParameterValue.Errorf("the encoding must be 'hex' or 'base64'")

func encodeBytes(data []byte, encoding string) (string, error) {
	const lineBytes = 57 // 76 characters, as in MIME

	switch strings.ToLower(encoding) {
	case "hex":
		return hex.EncodeToString(data), nil
	case "base64":
		var out []byte
		for line := range slices.Chunk(data, lineBytes) {
			out = base64.StdEncoding.AppendEncode(out, line)
			if len(line) == lineBytes {
				out = append(out, '\n')
			}
		}
		return string(out), nil
	}

	return "", errUnknownEncoding
}

func decodeBytes(text, encoding string) (data []byte, err error) {
	switch strings.ToLower(encoding) {
	case "hex":
		data, err = hex.DecodeString(text)
	case "base64":
		data, err = base64.StdEncoding.DecodeString(text)
	default:
		return nil, errUnknownEncoding
	}

	if err != nil {
		return nil, sqlstate.InvalidParameterValue.Errorf("the text is not in this encoding")
	}
	return data, nil
}
