package format

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/service/sql/types"
)

// jsonCodec has a JSON object with a member for each column, or the value of the only column.
type jsonCodec struct {
	Options
	written types.Type
	names   []string // what comes before the value of each member
	read    *jsonReader
}

func newJSONCodec(o Options) *jsonCodec {
	t := o.rowType()
	c := &jsonCodec{Options: o, written: t, read: newJSONReader(&t)}
	caches := o.Bulk && o.usedColumns() <= mostCachedColumns
	for _, field := range c.read.fields {
		field.cache.mayGrow = caches
	}

	before := "{"
	for _, f := range t.Fields {
		c.names, before = append(c.names, string(jsontree.AppendString([]byte(before), f.Name))+":"), ","
	}
	return c
}

// Append implements Codec.
func (c *jsonCodec) Append(_ context.Context, dst []byte, row types.Row) ([]byte, error) {
	if c.Unwrapped {
		return types.TimesAsNumbers.Append(dst, row[0], &c.written), nil
	}
	if len(c.names) == 0 {
		dst = append(dst, '{')
	}
	for i, name := range c.names {
		dst = types.TimesAsNumbers.Append(append(dst, name...), row[i], &c.written.Fields[i].Type)
	}
	return append(dst, '}'), nil
}

// Decode implements Codec. It passes over the id of a JSON Schema, because the members have their names.
func (c *jsonCodec) Decode(_ context.Context, _, data []byte, into types.Row) (bool, error) {
	if len(data) > 0 && data[0] <= schema.MagicGUID {
		if _, payload, err := schema.ParseHeader(data); err == nil {
			data = payload
		}
	}
	if len(data) > 0 && data[0] == jsontree.ByteOrderMark[0] {
		data = bytes.TrimPrefix(data, []byte(jsontree.ByteOrderMark))
	}
	s := jsonScanner{
		Scanner: jsonscan.Scanner{Data: data, MaxDepth: schema.MaxPayloadDepth, Lenient: true},
		strict:  c.Strict || c.Guess != nil,
		guess:   c.Guess,
	}
	present := true
	if s.Peek() == '{' && !c.Unwrapped {
		c.read.members(&s, into, c.Positions)
	} else if v := c.read.value(&s); v != nil {
		c.set(into, 0, v)
	} else {
		present = false
	}
	err := s.End()
	if err == nil {
		c.Guess.report(s.mismatch)
	}
	return present, err
}

// jsonScanner reads one key or value. It builds no tree, so that the members that a query does not use cost no memory.
type jsonScanner struct {
	jsonscan.Scanner
	strict bool // see Spec.Strict
	fields int  // in the structs that were read

	guess    *Guess
	mismatch error // the first one, if the columns were guessed
}

// note remembers that a value differs from what a sample has suggested.
func (s *jsonScanner) note(mismatch error) {
	if s.mismatch == nil {
		s.mismatch = mismatch
	}
}

// jsonReader reads the values of one type.
type jsonReader struct {
	t      *types.Type
	elem   *jsonReader
	fields []*jsonReader
	// integer says that a whole number in JSON is the value, or its days or milliseconds.
	integer bool
	byName  map[string]int
	// byUpperName has the fields under their names in upper case.
	byUpperName map[string]int
	// recent has the members of the last object, in order. The next one probably has the same.
	recent []jsonMember

	// These make values without allocating for each.
	cache   valueCache
	ints    slab[int32]
	bigInts slab[int64]
	doubles slab[float64]
}

type jsonMember struct {
	source string // its name with the quotes and the colon, as it was written
	field  int    // or -1
	exact  bool
	// words has the first 16 bytes of source, and masks says which of them it has.
	words, masks [2]uint64
}

// target returns where the member's value belongs in a row, or -1.
func (m *jsonMember) target(into types.Row, positions []int) int {
	target := m.field
	if target >= 0 && positions != nil {
		target = positions[target]
	}
	if !m.exact && target >= 0 && into[target] != nil {
		return -1
	}
	return target
}

func newJSONReader(t *types.Type) *jsonReader {
	r := &jsonReader{t: t, byName: map[string]int{}, byUpperName: map[string]int{}}
	r.integer = t.Kind == types.KindInt || t.Kind == types.KindBigInt || t.IsTemporal()
	if t.Elem != nil {
		r.elem = newJSONReader(t.Elem)
	}
	for i := range t.Fields {
		r.fields, r.byName[t.Fields[i].Name] = append(r.fields, newJSONReader(&t.Fields[i].Type)), i
		r.byUpperName[strings.ToUpper(t.Fields[i].Name)] = i
	}
	return r
}

func (r *jsonReader) value(s *jsonScanner) (v any) {
	var err error
	switch first, kind := s.Peek(), r.t.Kind; {
	case first == 'n':
		s.Literal()
	case first == '"' && !r.t.IsNested():
		v, err = parseScalar(string(s.Text()), r.t)
		if s.guess != nil && kind != types.KindString && (r.t.IsNumber() || kind == types.KindBoolean) {
			s.note(errConverted("a string", r.t))
		}
	case kind == types.KindString:
		if s.guess != nil {
			s.note(errConverted(describeJSON(first), r.t))
		}
		var compact bytes.Buffer
		_ = json.Compact(&compact, s.Skip()) // the scanner reports faults
		return compact.String()
	case first == '[' && kind == types.KindArray:
		items := []any{}
		for s.More(len(items), ']') {
			items = append(items, r.elem.value(s))
		}
		return items
	case first == '{' && kind == types.KindMap:
		entries := types.Map{}
		for s.More(len(entries), '}') {
			entries = append(entries, types.Entry{Key: string(s.Key()), Value: r.elem.value(s)})
		}
		return entries.Distinct()
	case first == '{' && kind == types.KindStruct:
		s.fields += len(r.fields)
		if s.fields > maxDecodedFields {
			err = errTooManyFields
			break
		}

		fields := make(types.Struct, len(r.fields))
		r.members(s, fields, nil)
		return fields
	case (first == 't' || first == 'f') && kind == types.KindBoolean:
		s.Literal()
		return first == 't'
	case (first == '-' || first >= '0' && first <= '9') && (r.integer || r.t.IsNumber()):
		v, err = r.number(s)
	default:
		s.Skip()
		err = fmt.Errorf("expected %s, found %s", kind, describeJSON(first))
	}
	if err != nil {
		s.Fail(err)
		return nil
	}
	return v
}

func describeJSON(first byte) string {
	switch first {
	case '{':
		return "an object"
	case '[':
		return "an array"
	case '"':
		return "a string"
	case 't', 'f':
		return "a boolean"
	}
	return "a number"
}

// number reads a number. As in ksqlDB, an integer drops a fraction.
func (r *jsonReader) number(s *jsonScanner) (any, error) {
	if !r.integer {
		text := string(s.Literal())
		v, err := parseScalar(text, r.t)
		if f, isDouble := v.(float64); isDouble && s.guess != nil && isRounded(text, f) {
			s.note(errRounded)
		}
		return v, err
	}
	if n, end := jsonscan.WholeNumber(s.Data, s.Pos); end >= 0 {
		s.Pos = end
		return fromInteger(n, r.t)
	}
	text := s.Literal()
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		d, err := types.ParseDecimal(string(text))
		if err != nil || math.Abs(d.Float()) >= math.MaxInt64 {
			return nil, fmt.Errorf("the number does not fit %s", r.t)
		}
		if n = d.Int(); s.strict && types.Compare(d, n) != 0 {
			return nil, errors.New("the number has a fraction, but the sampled ones had none; declare the columns with CREATE STREAM")
		}
	}
	return fromInteger(n, r.t)
}

// members reads an object into a row. positions is as in Options. A member whose name is a field's in upper case fills that field
// too, unless another member has exactly its name.
func (r *jsonReader) members(s *jsonScanner, into types.Row, positions []int) {
	wantsAll := s.guess != nil && (positions == nil || s.guess.AllMembers)
	for i := 0; ; i++ {
		if i = r.expectedMembers(s, i, into, positions); !s.More(i, '}') {
			return
		}
		m := r.member(i, s)
		if s.guess != nil {
			r.checkMember(s, i, m, wantsAll, into, positions)
		}

		target := m.target(into, positions)
		if target < 0 {
			s.Skip()
			continue
		}

		fitted := s.mismatch == nil
		into[target] = r.fields[m.field].value(s)
		if s.Err != nil {
			s.Err = inField(r.t.Fields[m.field].Name, s.Err)
		} else if fitted && s.mismatch != nil {
			s.mismatch = inField(r.t.Fields[m.field].Name, s.mismatch)
		}
	}
}

// checkMember notes a member that guessed columns have no place for. expectedMembers checks nothing, so it has to forget such
// members.
func (r *jsonReader) checkMember(s *jsonScanner, position int, m jsonMember, wantsAll bool, into types.Row, positions []int) {
	if !m.exact && (m.field >= 0 || wantsAll) {
		r.recent = r.recent[:min(position, len(r.recent))]
	}
	if s.Peek() == 'n' {
		return
	}

	m.exact = true // to learn its place, even if that is taken
	switch target := m.target(into, positions); {
	case m.field < 0 && wantsAll:
		s.note(errNewMember)
	case target >= 0 && into[target] != nil:
		s.note(inField(r.t.Fields[m.field].Name, errSameMember))
	}
}

// member reads the name of the member at a position, and its colon.
func (r *jsonReader) member(position int, s *jsonScanner) (m jsonMember) {
	const remembered, longestRemembered = 1000, 200
	start := s.Pos
	if position < len(r.recent) {
		m := r.recent[position]
		if end := start + len(m.source); end <= len(s.Data) && string(s.Data[start:end]) == m.source {
			s.Pos = end
			return m
		}
	}
	name := s.Key()
	if m.field, m.exact = r.byName[string(name)]; !m.exact {
		others := r.byName
		if s.strict {
			others = r.byUpperName
		}
		var found bool
		if m.field, found = others[strings.ToUpper(string(name))]; !found {
			m.field = -1
		}
	}
	if s.Err == nil && position <= len(r.recent) && position < remembered && s.Pos-start <= longestRemembered {
		m.setSource(s.Data[start:s.Pos])
		r.recent = append(r.recent[:position], m)
	}
	return m
}
