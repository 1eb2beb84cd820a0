package function

import (
	"regexp"
	"strconv"
	"strings"
	"sync"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/sql/sqlstate"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

var errFormatTemplate = sqlstate.InvalidParameterValue.Errorf(
	"each %% in the template needs s, I or L and a value; write %%%% for a percent sign")

// formatPlace matches what follows % in a template: a position, a minus, a width and a letter.
var formatPlace = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(\d{1,5})\$)?(-?)(\d{0,8})([sIL])`)
})

func defineQuoting(s section) {
	quotedSize := func(c *Call, args []any) int { return 2 * asText(c, args) }
	quote := withCall(func(c *Call, args []any) (any, error) {
		if args[0] == nil {
			return "NULL", nil
		}
		return quoteLiteral(types.StandardText(args[0], &c.Args[0])), nil
	})

	s.add("QUOTE_IDENT", "Puts a name in double quotes if a statement needs them.",
		variant("name STRING -> STRING", withOne(syntax.QuoteStandard))).expanding(quotedSize)
	s.add("QUOTE_LITERAL", "Writes a value as a literal in single quotes.",
		variant("value ANY -> STRING", quote)).expanding(quotedSize)
	s.add("QUOTE_NULLABLE", "Works like QUOTE_LITERAL, and writes NULL as that word.",
		variant("value ANY -> STRING", quote).withNulls()).expanding(quotedSize)
	s.add("FORMAT",
		"Replaces %s with a value, %I with a name, and %L with a literal. %2$s takes the second value, and "+
			"%10s or %-10s pads it.",
		variant("template STRING, values ANY... -> STRING", withCall(formatValues)).withNulls()).expanding(allAsText)
}

func quoteLiteral(text string) string {
	quoted := "'" + strings.ReplaceAll(text, "'", "''") + "'"
	if strings.Contains(text, `\`) {
		return "E" + strings.ReplaceAll(quoted, `\`, `\\`)
	}

	return quoted
}

func formatValues(c *Call, args []any) (any, error) {
	if args[0] == nil {
		return nil, nil
	}

	var out strings.Builder
	rest, texts := args[0].(string), outputTexts(args, c.Args)
	for position := 0; ; {
		plain, after, found := strings.Cut(rest, "%")
		out.WriteString(plain)
		if !found {
			return out.String(), nil
		}
		if rest, found = strings.CutPrefix(after, "%"); found {
			out.WriteByte('%')
			continue
		}

		position++
		place := formatPlace().FindStringSubmatch(after)
		if place != nil && place[1] != "" {
			position, _ = strconv.Atoi(place[1])
		}
		if place == nil || position < 1 || position >= len(texts) {
			return nil, errFormatTemplate
		}

		if err := writePlace(c, &out, place, texts[position]); err != nil {
			return nil, err
		}
		rest = after[len(place[0]):]
	}
}

// writePlace writes a text or NULL for a match of formatPlace.
func writePlace(c *Call, out *strings.Builder, place []string, value any) error {
	text, _ := value.(string)
	width, _ := strconv.Atoi(place[3])
	if err := c.holdResult(out.Len() + 2*len(text) + width); err != nil {
		return err
	}

	switch verb := place[4]; {
	case verb == "I" && value == nil:
		return sqlstate.NullValueNotAllowed.Errorf("a name cannot be NULL")
	case verb == "I":
		text = syntax.QuoteStandard(text)
	case verb == "L" && value == nil:
		text = "NULL"
	case verb == "L":
		text = quoteLiteral(text)
	}

	padding := strings.Repeat(" ", max(width-utf8.RuneCountInString(text), 0))
	if place[2] == "-" {
		out.WriteString(text + padding)
	} else {
		out.WriteString(padding + text)
	}
	return nil
}
