package unavailable

import (
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connectvalue"
)

// Gaps recognizes the unavailable values of one record. The zero value finds none.
type Gaps struct {
	placeholders []*placeholder
	// fields are unavailable whatever they hold.
	fields []string
	// captured is set if the record's headers show that it is a change event.
	captured bool
}

// IsClear reports whether a value certainly is and contains no gap. It is quick, and false for what it would have to
// search.
func (g *Gaps) IsClear(value any) bool {
	if len(g.fields) > 0 {
		return false
	}

	switch v := value.(type) {
	case nil, bool, int8, int16, int32, int64, float32, float64:
		return true
	case string:
		for _, p := range g.placeholders {
			if p.hasLength(len(v)) {
				return false
			}
		}
		return true
	}
	return false
}

// Has reports whether the value of a field is unavailable as a whole.
func (g Gaps) Has(field string, value any) bool {
	return g.matches(value) || slices.ContainsFunc(g.fields, func(column string) bool { return isFieldOf(field, column) })
}

func (g Gaps) matches(value any) bool {
	for _, p := range g.placeholders {
		if p.matches(value) {
			return true
		}
	}
	return false
}

// Find looks for an unavailable value anywhere in a record's value, which may still be serialized. The field is empty if its name
// is unknown.
func (g Gaps) Find(value any) (field string, found bool) {
	if len(g.fields) > 0 {
		return g.fields[0], true
	}

	switch v := value.(type) {
	case string:
		return "", g.isIn([]byte(v))
	case []byte:
		return "", g.isIn(v)
	}
	return g.FindInside(value)
}

// FindInside looks for a placeholder in a value, and at any depth of its structs, maps and arrays.
func (g Gaps) FindInside(value any) (field string, found bool) {
	switch v := value.(type) {
	case string, []byte:
		return "", g.matches(value)
	case *connect.Struct:
		for i, part := range v.Values {
			if field, found := g.FindInside(part); found {
				return cmp.Or(field, v.Schema.Fields[i].Name), true
			}
		}
	case map[string]any:
		if g.matches(value) {
			return "", true
		}
		for name, part := range v {
			if field, found := g.FindInside(part); found {
				return cmp.Or(field, name), true
			}
		}
	case connect.Map:
		for _, entry := range v {
			if field, found := g.FindInside(entry.Value); found {
				return field, true
			}
		}
	case []any:
		if g.matches(value) {
			return "", true
		}
		for _, element := range v {
			if field, found := g.FindInside(element); found {
				return field, true
			}
		}
	}
	return "", false
}

// CheckNames returns an error if the record's headers name an unavailable field that is not among its fields. A transform may have
// renamed it, and its null would then pass for a value.
func (g Gaps) CheckNames(fields func() []string) error {
	for _, column := range g.fields {
		if !slices.ContainsFunc(fields(), func(field string) bool { return isFieldOf(field, column) }) {
			return Error(column, "a transform has renamed or removed it")
		}
	}
	return nil
}

// isIn searches a value that no converter has parsed. Text that merely mentions a placeholder does not count.
func (g Gaps) isIn(serialized []byte) bool {
	// Each form in JSON is a string or an array, so other text needs no search.
	mayBeJSON := bytes.IndexByte(serialized, '"') >= 0 || bytes.IndexByte(serialized, '[') >= 0

	for _, p := range g.placeholders {
		if p.isExactly(serialized) || g.captured && len(p.data) > 0 && bytes.Contains(serialized, p.data) {
			return true
		}
		if mayBeJSON && slices.ContainsFunc(p.asJSON, func(form []byte) bool { return bytes.Contains(serialized, form) }) {
			return true
		}
	}
	return false
}

// isFieldOf reports whether a field holds a column, perhaps after its name was adjusted for Avro or its event was flattened.
func isFieldOf(field, column string) bool {
	adjust := func(name string) string {
		return strings.Map(func(r rune) rune {
			if r > unicode.MaxASCII || !unicode.IsLetter(r) && !unicode.IsDigit(r) {
				return '_'
			}
			return r
		}, name)
	}
	return adjust(field) == adjust(column) || adjust(field) == "after_"+adjust(column)
}

// placeholder has the forms that a placeholder takes in the types of fields.
type placeholder struct {
	data []byte
	// texts are the placeholder itself, what binary.handling.mode and JSON make of its bytes, and its form in an array of UUIDs.
	texts  []string
	asJSON [][]byte
	// lengths has a bit for the length of each text, modulo 64. It rules most values out.
	lengths uint64
}

func newPlaceholder(text string) *placeholder {
	p := &placeholder{data: []byte(text)}
	if digits, ok := strings.CutPrefix(text, "hex:"); ok {
		if data, err := hex.DecodeString(digits); err == nil {
			p.data = data
		}
	}

	p.texts = []string{
		text,
		string(p.data),
		base64.StdEncoding.EncodeToString([]byte(text)),
		base64.StdEncoding.EncodeToString(p.data),
		base64.URLEncoding.EncodeToString(p.data),
		hex.EncodeToString(p.data),
		nameUUID(p.data),
	}
	slices.Sort(p.texts)
	p.texts = slices.Compact(p.texts)

	for _, form := range p.texts {
		p.asJSON = append(p.asJSON, []byte(strconv.Quote(form)))
		p.lengths |= 1 << (len(form) % 64)
	}
	p.asJSON = append(p.asJSON, []byte(strings.ReplaceAll(fmt.Sprint(p.data), " ", ",")))
	return p
}

// nameUUID returns the UUID of version 3 for some bytes, as Java makes it.
func nameUUID(data []byte) string {
	b := md5.Sum(data)
	b[6] = b[6]&0x0f | 0x30
	b[8] = b[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:])
}

func (p *placeholder) matches(value any) bool {
	switch v := value.(type) {
	case string:
		return p.hasLength(len(v)) && slices.Contains(p.texts, v)
	case []byte:
		return p.isExactly(v)
	case map[string]any: // hstore
		return len(v) == 1 && p.matches(v[string(p.data)])
	case []any:
		return len(v) == 1 && p.matches(v[0]) || slices.EqualFunc(v, p.data, isByte)
	}
	return false
}

// hasLength is false if no form of the placeholder has a length.
func (p *placeholder) hasLength(n int) bool { return p.lengths&(1<<(uint(n)%64)) != 0 }

func (p *placeholder) isExactly(data []byte) bool {
	return slices.ContainsFunc(p.texts, func(text string) bool { return text == string(data) })
}

// isByte compares an element of an array of numbers, which holds a placeholder byte by byte.
func isByte(element any, b byte) bool {
	if n, ok := connectvalue.Int(element); ok {
		return n == int64(b) || n == int64(int8(b))
	}
	return element == any(float64(b))
}
