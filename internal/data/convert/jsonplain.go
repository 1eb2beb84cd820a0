package convert

import (
	"errors"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/data/convert/internal/mapping"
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

// plainReader reads JSON in one pass, which takes a third of the time of building a tree first. It gives up at any
// fault and near any limit, and leaves those to the tree.
type plainReader struct {
	codec   jsonCodec
	scanner jsonscan.Scanner
	text    string // a copy of the scanner's data, which the strings share
	// members is the size of the last record's outermost object.
	members int
	names   mapping.Cache[*connect.Schema, *fieldNames]
	// extra has the names of the members that the open structs have no field for.
	extra []string
}

// fieldNames finds the fields of a struct.
type fieldNames struct {
	indexes map[string]int
	// keys has each name as most writers spell it, with its quotes and its colon.
	keys []string
}

// read returns the value of a text. Its schema may be nil.
func (r *plainReader) read(codec jsonCodec, s *connect.Schema, data []byte) (_ any, ok bool) {
	if len(data) > maxPlainBytes || !utf8.Valid(data) {
		return nil, false
	}

	r.codec, r.text = codec, string(data)
	r.scanner = jsonscan.Scanner{Data: data, MaxDepth: schema.MaxPayloadDepth}

	v := r.value("", s)
	err := r.scanner.End()

	r.scanner, r.text = jsonscan.Scanner{}, ""
	return v, err == nil
}

// value is jsonCodec.readField for the next value of the text.
func (r *plainReader) value(name string, s *connect.Schema) any {
	var token jsontree.Value

	switch first := r.scanner.Peek(); {
	case first == '"':
		token.Kind = jsontree.String
		token.Text = r.string()
		if s == nil || s.Type == connect.TypeString {
			return token.Text
		}
	case first != '{' && first != '[':
		if s == nil || s.Type == connect.TypeInt64 && s.Name == "" {
			if n, ok := r.count(first); ok {
				return n
			}
		}
		r.literal(first, &token)
	case first == '{' && s == nil:
		return r.object(nil)
	case first == '[' && s == nil:
		return r.array(nil)
	case first == '{' && s.Type == connect.TypeStruct:
		return r.structure(s)
	case first == '{' && s.Type == connect.TypeMap && values.HasStringKeys(s):
		return r.object(s.Value)
	case first == '[' && s.Type == connect.TypeArray:
		return r.array(s.Value)
	default:
		token = r.tree()
	}

	if r.scanner.Err != nil {
		return nil
	}
	return r.convert(name, s, &token)
}

func (r *plainReader) convert(name string, s *connect.Schema, token *jsontree.Value) any {
	v, err := r.codec.readField(name, s, token)
	if err != nil {
		r.scanner.Fail(err)
	}
	return v
}

// count reads the most common kind of number, which has only digits.
func (r *plainReader) count(first byte) (int64, bool) {
	if first < '1' || first > '9' {
		return 0, false
	}

	n, end := jsonscan.WholeNumber(r.scanner.Data, r.scanner.Pos)
	if end >= 0 {
		r.scanner.Pos = end
	}
	return n, end >= 0
}

func (r *plainReader) literal(first byte, token *jsontree.Value) {
	switch first {
	case 'n':
		token.Kind = jsontree.Null
	case 't', 'f':
		token.Kind = jsontree.Bool
	default:
		token.Kind = jsontree.Number
	}

	start := r.scanner.Pos
	length := len(r.scanner.Literal())
	if length > plainDigits {
		r.scanner.Fail(errNotPlain)
	}
	token.Text = r.text[start : start+length]
}

// tree reads a rare kind of value, such as a map whose keys are numbers.
func (r *plainReader) tree() jsontree.Value {
	tree, err := jsontree.ReadPayload(r.scanner.Skip())
	if err != nil {
		r.scanner.Fail(err)
	}
	return tree
}

func (r *plainReader) array(element *connect.Schema) []any {
	items := []any{}
	for i := 0; r.scanner.More(i, ']'); i++ {
		items = append(items, r.value("", element))
	}
	return items
}

func (r *plainReader) object(value *connect.Schema) map[string]any {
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

		members[key] = r.value("", value)
		if len(members) <= i { // the key is repeated
			s.Fail(errNotPlain)
		}
	}

	if isOutermost {
		r.members = len(members)
	}
	return members
}

// missingMember stands for the value of a field until its member is read.
type missingMember struct{}

func (r *plainReader) structure(s *connect.Schema) *connect.Struct {
	v := connect.NewStruct(s)
	names := r.namesOf(s)
	firstExtra := len(r.extra)

	// Most writers keep the order of the schema. The fields from next on have had no member yet.
	next := 0
	for i := 0; r.scanner.More(i, '}'); i++ {
		at, isField := r.field(names, next)
		if !isField {
			r.value("", nil)
			continue
		}
		if at < next && v.Values[at] != (missingMember{}) { // the key is repeated
			r.scanner.Fail(errNotPlain)
		}

		for ; next < at; next++ {
			v.Values[next] = missingMember{}
		}
		next = max(next, at+1)
		v.Values[at] = r.value(s.Fields[at].Name, s.Fields[at].Schema)
	}

	for i := range s.Fields {
		if _, isMissing := v.Values[i].(missingMember); isMissing || i >= next {
			v.Values[i] = r.convert(s.Fields[i].Name, s.Fields[i].Schema, nil)
		}
	}

	r.endExtra(firstExtra)
	return v
}

// field reads the name of a member, and returns the index of its field. If there is none, it adds the name to r.extra.
func (r *plainReader) field(names *fieldNames, expected int) (index int, isField bool) {
	r.scanner.Peek()
	if expected < len(names.keys) && strings.HasPrefix(r.text[r.scanner.Pos:], names.keys[expected]) {
		r.scanner.Pos += len(names.keys[expected])
		return expected, true
	}

	name := r.string()
	r.scanner.Colon()

	index, isField = names.indexes[name]
	if !isField {
		r.extra = append(r.extra, name)
	}
	return index, isField
}

func (r *plainReader) namesOf(s *connect.Schema) *fieldNames {
	if r.names == nil {
		r.names = mapping.Cache[*connect.Schema, *fieldNames]{}
	}

	names, _ := r.names.Get(s, func() (*fieldNames, error) {
		names := &fieldNames{indexes: map[string]int{}}
		for i, f := range s.Fields {
			names.indexes[f.Name] = i
			names.keys = append(names.keys, string(jsontree.AppendString(nil, f.Name))+":")
		}
		return names, nil
	})
	return names
}

// endExtra checks that the extra members of a struct have different names, and forgets them.
func (r *plainReader) endExtra(first int) {
	names := r.extra[first:]
	slices.Sort(names)
	if len(slices.Compact(names)) < len(names) {
		r.scanner.Fail(errNotPlain)
	}

	clear(names)
	r.extra = r.extra[:first]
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
