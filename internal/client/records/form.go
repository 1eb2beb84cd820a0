package records

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/table"
	"github.com/klamm/klamm/internal/foundation/text"
)

// FormOptions say how to format records.
type FormOptions struct {
	// Layout is json, for one object per line, CSV, Spreadsheet, or a text in the record format of franz-go.
	Layout     string
	Columns    []string // of the layout CSV, as table.NewWriter takes them, or further ones of Spreadsheet
	Key, Value Shown
	Pretty     bool // indent JSON
	Escape     bool // show control characters as \xNN
}

// Form formats records. Only one goroutine may use it.
type Form struct {
	o     FormOptions
	text  *kgo.RecordFormatter // nil for json, CSV and Spreadsheet
	rows  *table.Writer        // only for CSV
	sheet *sheet               // only for Spreadsheet
	shown kgo.Record           // a field, so that no record allocates one
}

// NewForm returns a Form. It fails if the layout is invalid.
func NewForm(o FormOptions) (f *Form, err error) {
	f = &Form{o: o}
	switch o.Layout {
	case "json":
	case CSV:
		f.rows, err = table.NewWriter(o.Columns)
	case Spreadsheet:
		f.sheet = &sheet{fields: o.Columns}
	default:
		f.text, err = kgo.NewRecordFormatter(o.Layout)
	}
	return f, err
}

// Append appends a record to b, in any layout but CSV and Spreadsheet. It does not change the record.
func (f *Form) Append(b []byte, r *kgo.Record) []byte { return f.append(b, r, f.o.Key, f.o.Value) }

// Format is AppendDecoded for all layouts. It fails if a record does not fit the table of the layout CSV.
func (f *Form) Format(b []byte, r *Decoded) ([]byte, error) {
	if f.rows == nil && f.sheet == nil {
		return f.AppendDecoded(b, r), nil
	}

	b, err := f.appendRow(b, &r.Record)
	if err != nil {
		return b, failure.Input(err, "the record at offset %d of %s/%d does not fit the table", r.Offset, r.Topic, r.Partition)
	}
	return b, nil
}

func (f *Form) appendRow(b []byte, r *kgo.Record) ([]byte, error) {
	shown := &f.shown
	*shown = *r
	if f.o.Key == Hex || f.o.Key == Base64 {
		shown.Key = f.show(r.Key, f.o.Key)
	}
	if f.o.Value == Hex || f.o.Value == Base64 {
		shown.Value = f.show(r.Value, f.o.Value)
	}

	var row []byte
	var err error
	if f.sheet != nil {
		row = f.sheet.append(b, shown)
	} else {
		row, err = f.rows.Append(b, shown)
	}
	if err != nil || !f.o.Escape {
		return row, err
	}
	return append(b, visible(row[len(b):])...), nil
}

// Decoded is a record whose key or value may have been converted to JSON.
type Decoded struct {
	kgo.Record
	KeyIsJSON, ValueIsJSON bool
}

// AppendDecoded is like Append. In the layout json, what was converted is nested JSON instead of a string.
func (f *Form) AppendDecoded(b []byte, r *Decoded) []byte {
	key, value := f.o.Key, f.o.Value
	if r.KeyIsJSON {
		key = nested
	}
	if r.ValueIsJSON {
		value = nested
	}
	return f.append(b, &r.Record, key, value)
}

// ShowsText reports whether keys and values are shown as text or JSON, and not as hex or base64.
func (f *Form) ShowsText() (key, value bool) {
	return f.o.Key == Text || f.o.Key == JSON, f.o.Value == Text || f.o.Value == JSON
}

// append implements Append. key and value apply to the layout json.
func (f *Form) append(b []byte, r *kgo.Record, key, value Shown) []byte {
	if f.text == nil {
		n := len(b)
		b = AppendJSON(b, r, key, value)
		if f.o.Pretty {
			var over bytes.Buffer
			if json.Indent(&over, b[n:len(b)-1], "", "  ") == nil {
				over.WriteByte('\n')
				b = append(b[:n], over.Bytes()...)
			}
		}
		if f.o.Escape {
			b = append(b[:n], text.VisibleJSON(b[n:])...)
		}
		return b
	}
	if f.o.Key == Text && f.o.Value == Text && !f.o.Escape {
		return f.text.AppendRecord(b, r)
	}
	shown := &f.shown
	*shown = *r
	shown.Key, shown.Value = f.show(r.Key, f.o.Key), f.show(r.Value, f.o.Value)
	if f.o.Escape && len(r.Headers) > 0 {
		shown.Headers = make([]kgo.RecordHeader, len(r.Headers))
		for i, h := range r.Headers {
			shown.Headers[i] = kgo.RecordHeader{Key: string(visible([]byte(h.Key))), Value: visible(h.Value)}
		}
	}
	return f.text.AppendRecord(b, shown)
}

// show returns a key or a value in the chosen format.
func (f *Form) show(v []byte, as Shown) []byte {
	switch as {
	case Hex:
		return hex.AppendEncode(nil, v)
	case Base64:
		return base64.StdEncoding.AppendEncode(nil, v)
	case JSON:
		if isStructure(v) {
			var b bytes.Buffer
			if f.o.Pretty && json.Indent(&b, v, "", "  ") == nil || !f.o.Pretty && json.Compact(&b, v) == nil {
				if f.o.Escape {
					return text.VisibleJSON(b.Bytes())
				}
				return b.Bytes()
			}
		}
	}
	if f.o.Escape {
		return visible(v)
	}
	return v
}

// visible returns v with hidden characters and invalid UTF-8 as \xNN. Tabs and line endings stay.
func visible(v []byte) []byte {
	var b []byte
	for line := range bytes.Lines(v) {
		content := bytes.TrimSuffix(line, []byte("\r\n"))
		b = append(b, text.ReplaceHidden(content, appendEscaped)...)
		b = append(b, line[len(content):]...)
	}
	if len(b) == len(v) { // nothing has changed, and an empty value must not become null
		return v
	}
	return b
}

// appendEscaped appends the bytes of a hidden character as \xNN, unless it is a tab or LF.
func appendEscaped(b []byte, r rune, raw []byte) []byte {
	if r == '\t' || r == '\n' {
		return append(b, raw...)
	}
	for _, c := range raw {
		b = fmt.Appendf(b, `\x%02x`, c)
	}
	return b
}
