package records

import (
	"bytes"
	"io"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// fieldLayout is a layout of one line with only topic, key and value, each before a separator, such as %k\t%v\n. The library's
// parser reads them in the same way, but looks for a separator one byte at a time.
type fieldLayout []layoutField

type layoutField struct {
	verb      byte
	separator []byte // the last field's has no line break
}

// parseFieldLayout returns nil unless a valid layout of one line is a fieldLayout.
func parseFieldLayout(layout string) (fields fieldLayout) {
	parts := strings.Split(layout, "%")
	if parts[0] != "" {
		return nil
	}

	escapes := strings.NewReplacer(`\t`, "\t", `\n`, "\n")
	for _, part := range parts[1:] {
		if len(part) < 2 || !strings.Contains("tkv", part[:1]) {
			return nil
		}

		separator := escapes.Replace(part[1:])
		if strings.ContainsAny(separator, `{\`) {
			return nil
		}
		fields = append(fields, layoutField{verb: part[0], separator: []byte(strings.TrimSuffix(separator, "\n"))})
	}
	return fields
}

// parse sets the fields of a record to parts of a line. An empty key or value is null.
func (l fieldLayout) parse(line []byte, r *kgo.Record) error {
	for i, field := range l {
		var content []byte
		var found bool
		if i < len(l)-1 {
			content, line, found = bytes.Cut(line, field.separator)
		} else {
			content, found = bytes.CutSuffix(line, field.separator)
		}
		if !found {
			return io.ErrUnexpectedEOF
		}
		if len(content) == 0 {
			content = nil
		}

		switch field.verb {
		case 't':
			r.Topic = string(content)
		case 'k':
			r.Key = content
		default:
			r.Value = content
		}
	}
	return nil
}
