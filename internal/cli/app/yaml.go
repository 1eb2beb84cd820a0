package app

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"

	"github.com/klamm/klamm/internal/foundation/text"
)

// PrintYAML writes v as YAML, with the field names and order of its JSON.
func PrintYAML(w io.Writer, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	// A YAML parser would refuse some characters that JSON allows, and long keys.
	d := json.NewDecoder(bytes.NewReader(b))
	d.UseNumber()
	doc, err := yamlNode(d)
	if err != nil {
		return err
	}

	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	if err := errors.Join(enc.Encode(doc), enc.Close()); err != nil {
		return err
	}
	_, err = w.Write(text.ReplaceHidden(out.Bytes(), appendYAMLEscape))
	return err
}

// appendYAMLEscape escapes a hidden character that the library has left in a quoted string.
func appendYAMLEscape(b []byte, r rune, raw []byte) []byte {
	switch {
	case r < ' ': // the end of a line
		return append(b, raw...)
	case r > 0xffff:
		return fmt.Appendf(b, `\U%08X`, r)
	}
	return fmt.Appendf(b, `\u%04X`, r)
}

// yamlNode converts the next value or key of d.
func yamlNode(d *json.Decoder) (*yaml.Node, error) {
	token, err := d.Token()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode}
	switch token := token.(type) {
	case json.Delim:
		if n.Kind = yaml.SequenceNode; token == '{' {
			n.Kind = yaml.MappingNode
		}
		for d.More() {
			child, err := yamlNode(d)
			if err != nil {
				return nil, err
			}
			n.Content = append(n.Content, child)
		}
		_, err = d.Token()
	case string:
		if n.Tag, n.Value = "!!str", token; needsQuotes(token) {
			n.Style = yaml.DoubleQuotedStyle
		}
	case nil:
		n.Value = "null"
	default:
		n.Value = fmt.Sprint(token)
	}
	return n, err
}

// needsQuotes reports whether a string needs quotes that the library would not add: for escapes, or because parsers of
// YAML 1.1 take it for a boolean, a number in base 60 or a special key.
func needsQuotes(s string) bool {
	return slices.Contains([]string{"", "y", "n", "yes", "no", "on", "off", "=", "<<"}, strings.ToLower(s)) ||
		strings.Contains(s, ":") && strings.Trim(s, "0123456789:._+-") == "" && strings.Count(s, ".") < 2 ||
		strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) }) || text.Visible(s) != s
}
