package console

import (
	"encoding/hex"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/table"
)

const (
	// rowBytes limits a key or a value in a list, and detailBytes in the side panel. The rest can be downloaded.
	rowBytes    = 300
	detailBytes = 256 << 10
	maxHeaders  = 200
	// maxPaths limits the fields that a search offers as columns.
	maxPaths = 100
)

// preview is a record as the page shows it.
type preview struct {
	Partition int32           `json:"partition"`
	Offset    int64           `json:"offset"`
	Timestamp int64           `json:"timestamp"` // in ms since 1970
	Key       *excerpt        `json:"key"`       // null for a null
	Value     *excerpt        `json:"value"`
	Headers   []headerPreview `json:"headers,omitempty"` // only in detail
	Version   string          `json:"version,omitempty"` // only in detail
	// HeaderCount is greater than the length of Headers if there are very many.
	HeaderCount int `json:"header_count"`
	// Problem says why a record that seems to have a schema is not decoded.
	Problem string `json:"problem,omitempty"`
	// Outcome says how the record's transaction ended, if it has one.
	Outcome records.Outcome `json:"outcome,omitempty"`
	// Fields has the JSON for each column of a search, or null if the value lacks that field.
	Fields []*excerpt `json:"fields,omitempty"`

	paths []string // of the value's fields
	fault error    // behind Problem
}

type headerPreview struct {
	Key   *excerpt `json:"key"`
	Value *excerpt `json:"value"`
}

// excerpt is the beginning of a key or a value.
type excerpt struct {
	Text    string `json:"text"`
	Hex     bool   `json:"hex,omitempty"`     // the bytes are not UTF-8, so Text has their digits
	Cut     bool   `json:"cut,omitempty"`     // there is more
	Decoded bool   `json:"decoded,omitempty"` // Text is JSON that was converted from another format
	Bytes   int    `json:"bytes"`             // as they are stored
}

// preview returns up to limit bytes of a record's key and value, and of each field that columns name.
func (d *recordDecoder) preview(r *kgo.Record, limit int, columns ...string) preview {
	decoded, err := d.decode(r)
	p := preview{
		Partition: r.Partition, Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), HeaderCount: len(r.Headers),
		Key: excerptOf(decoded.Key, limit), Value: excerptOf(decoded.Value, limit),
	}
	if p.Key != nil {
		p.Key.Decoded, p.Key.Bytes = decoded.KeyIsJSON, len(r.Key)
	}
	if p.Value != nil {
		p.Value.Decoded, p.Value.Bytes = decoded.ValueIsJSON, len(r.Value)
	}
	if err != nil {
		p.Problem, p.fault = err.Error(), err
	}

	p.paths = table.Paths(decoded.Value, maxPaths)
	for _, path := range columns {
		p.Fields = append(p.Fields, excerptOf(table.Field(decoded.Value, path), limit))
	}
	return p
}

// detail is like preview, for the side panel.
func (d *recordDecoder) detail(r *kgo.Record) preview {
	p := d.preview(r, detailBytes)
	p.Headers = headersOf(r)
	return p
}

func headersOf(r *kgo.Record) (shown []headerPreview) {
	const headerBytes = 8 << 10
	for _, h := range r.Headers[:min(len(r.Headers), maxHeaders)] {
		shown = append(shown, headerPreview{excerptOf(append([]byte{}, h.Key...), headerBytes), excerptOf(h.Value, headerBytes)})
	}
	return shown
}

func excerptOf(data []byte, limit int) *excerpt {
	if data == nil {
		return nil
	}
	if !utf8.Valid(data) {
		shown := data[:min(len(data), limit/2)]
		return &excerpt{Text: hex.EncodeToString(shown), Hex: true, Cut: len(shown) < len(data), Bytes: len(data)}
	}
	end := min(len(data), limit)
	for end < len(data) && !utf8.RuneStart(data[end]) {
		end--
	}
	return &excerpt{Text: string(data[:end]), Cut: end < len(data), Bytes: len(data)}
}
