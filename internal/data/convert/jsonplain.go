package convert

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/data/values"
)

const (
	// maxPlainBytes is too short for a text to reach the limit on values. plainDigits is too short for that on a number.
	maxPlainBytes = min(schema.MaxJSONValues, schema.MaxJSONSize)
	plainDigits   = 100
	// floatDigits is the length up to which a float64 holds any number's digits.
	floatDigits = 15
)

var errNotPlain = errors.New("the text needs the parser of trees")

// plainReader reads JSON without a schema in one pass, which takes a third of the time of building a tree first. It gives up at
// any fault and near any limit, and leaves those to the tree.
type plainReader struct {
	codec   jsonCodec
	scanner jsonscan.Scanner
	text    string // a copy of the scanner's data, which the strings share
	// members is the size of the last record's outermost object.
	members int
}

func (r *plainReader) read(codec jsonCodec, data []byte) (_ any, ok bool) {
	if len(data) > maxPlainBytes || !utf8.Valid(data) {
		return nil, false
	}

	r.codec, r.text = codec, string(data)
	r.scanner = jsonscan.Scanner{Data: data, MaxDepth: schema.MaxPayloadDepth}

	v := r.value()
	err := r.scanner.End()

	r.scanner, r.text = jsonscan.Scanner{}, ""
	return v, err == nil
}

func (r *plainReader) value() any {
	s := &r.scanner

	switch first := s.Peek(); first {
	case '"':
		return r.string()
	case '{':
		return r.object()
	case '[':
		items := []any{}
		for i := 0; s.More(i, ']'); i++ {
			items = append(items, r.value())
		}
		return items
	case 'n':
		s.Literal()
		return nil
	case 't', 'f':
		s.Literal()
		return first == 't'
	}

	start := s.Pos
	length := len(s.Literal())
	if s.Err != nil || length > plainDigits {
		s.Fail(errNotPlain)
		return nil
	}

	n, err := r.codec.readNumber(&jsontree.Value{Kind: jsontree.Number, Text: r.text[start : start+length]})
	if err != nil {
		s.Fail(err)
	}
	return n
}

func (r *plainReader) object() map[string]any {
	s := &r.scanner
	isOutermost := s.Depth == 0

	expected := 0
	if isOutermost {
		expected = r.members
	}

	members := make(map[string]any, expected)
	for i := 0; s.More(i, '}'); i++ {
		key := r.string()
		s.Colon()

		members[key] = r.value()
		if len(members) <= i { // the key is repeated
			s.Fail(errNotPlain)
		}
	}

	if isOutermost {
		r.members = len(members)
	}
	return members
}

func (r *plainReader) string() string {
	quoted, escaped := r.scanner.Quoted()
	switch end := r.scanner.Pos; {
	case r.scanner.Err != nil:
		return ""
	case escaped:
		return jsonscan.Unquote(quoted)
	default:
		return r.text[end-len(quoted)+1 : end-1]
	}
}

// readNumber reads integers as int64, or as decimals if they are too large for that, and other numbers as float64. An exact codec
// makes a decimal of those too whose digits a float64 would not give back.
func (c jsonCodec) readNumber(number *jsontree.Value) (any, error) {
	if !strings.ContainsAny(number.Text, ".eE") {
		if n, ok := number.Int(); ok {
			return n, nil
		}
		return readDecimal(number, 0)
	}

	f, _ := strconv.ParseFloat(number.Text, 64)
	if math.IsInf(f, 0) {
		return nil, errors.New("the number does not fit the type float64")
	}
	if !c.exact || len(number.Text) <= floatDigits && f != 0 {
		return f, nil
	}

	written := number.Decimal()
	shortest := jsontree.Value{Kind: jsontree.Number, Text: strconv.FormatFloat(f, 'e', -1, 64)}
	if shortest.Decimal().Compare(written) == 0 {
		return f, nil
	}
	return readDecimal(number, int(min(max(-written.Exp, 0), values.MaxScale)))
}
