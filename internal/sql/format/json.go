package format

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/klamm/klamm/internal/data/jsonscan"
	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/jsontree"
	"github.com/klamm/klamm/internal/sql/syntax"
	"github.com/klamm/klamm/internal/sql/types"
)

// jsonCodec has a JSON object with a member for each column, or the value of the only column.
type jsonCodec struct {
	Options
	style   types.JSONStyle
	written types.Type
	names   []string // what comes before the value of each member
	read    *jsonReader

	envelope *envelopeReader // may be nil
}

func newJSONCodec(o Options) *jsonCodec {
	t := o.rowType()
	c := &jsonCodec{Options: o, written: t, read: newJSONReader(&t, &o), envelope: newEnvelopeReader(&o, &t)}
	if o.Lossless {
		c.style = types.Lossless
	}
	if !o.Unwrapped {
		c.read.positions, c.read.skimmed = o.Positions, o.Skimmed
	}

	c.read.markSimple(simpleDepth)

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
		return c.style.Append(dst, row[0], &c.written), nil
	}
	if len(c.names) == 0 {
		dst = append(dst, '{')
	}
	for i, name := range c.names {
		dst = c.style.Append(append(dst, name...), row[i], &c.written.Fields[i].Type)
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
	if c.envelope.applies(data) {
		data = c.envelope.plain(data)
	}

	// Most records have the members of the last one, and need no scanner.
	var read, at int
	if !c.Unwrapped {
		read, at = c.read.expectedMembers(data, 0, 0, into)
	}
	if read > 0 && at == len(data)-1 && data[at] == '}' {
		return true, nil
	}

	s := jsonScanner{
		Scanner: jsonscan.Scanner{Data: data, MaxDepth: c.maxDepth(), Lenient: true},
		strict:  c.Strict || c.Guess != nil,
		guess:   c.Guess,
	}
	s.Pos, s.Depth = at, min(read, 1)

	present := true
	if read > 0 || s.Peek() == '{' && !c.Unwrapped {
		c.read.members(&s, read, into)
	} else if v := c.read.value(&s); v != nil {
		c.set(into, 0, v)
	} else {
		present = false
	}
	err := s.End()
	switch {
	case err != nil, s.mismatch == nil:
	case c.Guess != nil:
		c.Guess.report(s.mismatch)
	case c.OnTruncation != nil:
		c.OnTruncation(s.mismatch)
	}
	return present, err
}

// maxDepth leaves room for the deepest JSON in the deepest type, if the codec has to read all that it writes.
func (c *jsonCodec) maxDepth() int {
	if c.Lossless {
		return schema.MaxPayloadDepth + 2*syntax.MaxDepth
	}

	return schema.MaxPayloadDepth
}

// jsonScanner reads one key or value. It builds no tree, so that the members that a query does not use cost no memory.
type jsonScanner struct {
	jsonscan.Scanner
	strict bool // see Spec.Strict
	fields int  // in the structs that were read

	guess    *Guess
	mismatch error // the first of the worst; with declared columns, it can only be errTruncated
}

// note remembers that a value differs from what a sample has suggested.
func (s *jsonScanner) note(mismatch error) {
	s.mismatch = worse(s.mismatch, mismatch)
}

// jsonReader reads the values of one type.
type jsonReader struct {
	t      *types.Type
	class  valueClass
	elem   *jsonReader
	key    *jsonReader // nil unless a map can be an array of pairs
	fields []*jsonReader
	// positions and skimmed are as in Options for the members of a record, and otherwise nil.
	positions, skimmed []int
	isSkimming         bool
	// isSimple says that simpleStruct may read the values.
	isSimple bool
	// integer says that a whole number in JSON is the value, or its days or milliseconds.
	integer bool
	// watchesFraction says that a time with more digits than its type has is a mismatch.
	watchesFraction bool
	// isUntyped says that the values belong to a field of Spec.Untyped.
	isUntyped bool
	byName    map[string]int
	// byUpperName has the fields under their names in upper case.
	byUpperName map[string]int
	// recent has the members of the last object, in order. The next one probably has the same.
	recent []jsonMember
	end    []byte // see padded

	// These make values without allocating for each.
	cache   valueCache
	ints    types.Slab[int32]
	bigInts types.Slab[int64]
	doubles types.Slab[float64]
}

// valueClass is what expectedMembers needs to know about a type. It compares faster than a types.Kind.
type valueClass uint8

const (
	others valueClass = iota
	booleans
	ints
	bigInts
	doubles
	decimals
	texts
	times
)

func classOf(t *types.Type) valueClass {
	switch t.Kind {
	case types.KindBoolean:
		return booleans
	case types.KindInt:
		return ints
	case types.KindBigInt:
		return bigInts
	case types.KindDouble:
		return doubles
	case types.KindDecimal:
		return decimals
	case types.KindString:
		return texts
	case types.KindDate, types.KindTime, types.KindTimestamp:
		return times
	}
	return others
}

type jsonMember struct {
	// source is the brace or the comma before it, and all that follows up to its value.
	source string
	// head is the one of source, and mask says which of its bytes source has.
	head, mask head

	field  int // or -1
	reader *jsonReader
	class  valueClass // of reader
	target int        // where its value belongs in a row, or -1
	exact  bool
	// isLate says that it has a target, which Skim need not fill.
	isLate bool
}

// isWanted reports whether the member's value belongs in a row, whatever other members its object has.
func (m *jsonMember) isWanted(into types.Row) bool {
	return m.target >= 0 && (m.exact || into[m.target] == nil)
}

func newJSONReader(t *types.Type, o *Options) *jsonReader {
	r := &jsonReader{t: t, class: classOf(t), byName: map[string]int{}, byUpperName: map[string]int{}}
	r.integer = t.Kind == types.KindInt || t.Kind == types.KindBigInt || t.IsTemporal()
	r.watchesFraction = r.class == times && o.Guess != nil && !o.FineTimes

	if t.Elem != nil {
		r.elem = newJSONReader(t.Elem, o)
	}
	if t.Key != nil && o.Lossless {
		r.key = newJSONReader(t.Key, o)
	}
	for i := range t.Fields {
		r.fields = append(r.fields, newJSONReader(&t.Fields[i].Type, o))
		for inner := r.fields[i]; inner != nil && o.Untyped.Has(t.Fields[i].Name); inner = inner.elem {
			inner.isUntyped = true
		}

		r.byName[t.Fields[i].Name] = i
		r.byUpperName[strings.ToUpper(t.Fields[i].Name)] = i
	}
	return r
}

func (r *jsonReader) value(s *jsonScanner) (v any) {
	var err error
	switch first, kind := s.Peek(), r.t.Kind; {
	case first == 'n':
		s.Literal()
	case kind == types.KindJSON:
		v, err = readJSON(s.Skip())
	case first == '[' && r.key != nil:
		return r.pairs(s)
	case first == '"' && !r.t.IsNested():
		text := string(s.Text())
		v, err = parseScalar(text, r.t)
		switch {
		case s.guess == nil:
		case r.t.IsNumber() || kind == types.KindBoolean:
			s.note(errConverted("a string", r.t))
		case r.watchesFraction && losesFraction(text, r.t):
			s.note(errFractionOf(r.t))
		}
	case kind == types.KindString:
		if r.isUntyped {
			s.note(errUntyped)
		} else if s.guess != nil {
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
		r.members(s, 0, fields)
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

// pairs reads a map that is an array of keys with their values.
func (r *jsonReader) pairs(s *jsonScanner) types.Map {
	entries := types.Map{}
	for s.More(len(entries), ']') {
		var pair []any
		for isArray := s.Peek() == '['; isArray && s.More(len(pair), ']'); {
			if pair == nil {
				pair = append(pair, r.key.value(s))
			} else {
				pair = append(pair, r.elem.value(s))
			}
		}

		if len(pair) != 2 {
			s.Fail(errors.New("expected an array with a key and a value"))
			return nil
		}
		entries = append(entries, types.Entry{Key: pair[0], Value: pair[1]})
	}

	return entries.Distinct()
}

// readJSON reads a value of the type JSON.
func readJSON(source []byte) (any, error) {
	tree, err := types.ParseJSON(string(source))
	if err != nil {
		return nil, err
	}

	return types.UnwrapJSONNull(types.CanonicalJSON(tree)), nil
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
	if r.t.Micro {
		return parseMillis(string(text), r.t)
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		d, err := types.ParseDecimal(string(text))
		if err != nil || math.Abs(d.Float()) >= math.MaxInt64 {
			return nil, fmt.Errorf("the number does not fit %s", r.t)
		}

		n = d.Int()
		switch {
		case types.Compare(d, n) == 0:
		case s.strict:
			return nil, errors.New("the number has a fraction, but the sampled ones had none; declare the columns with CREATE STREAM")
		case r.t.IsInteger():
			s.note(errTruncated)
		}
	}
	return fromInteger(n, r.t)
}

// members reads the members of an object into a row, from an index on. A member whose name is a field's in upper case
// fills that field too, unless another member has exactly its name. Of repeated members, the last one counts.
// An object that is continued after its first member must be all of the data.
func (r *jsonReader) members(s *jsonScanner, first int, into types.Row) {
	object := s.Data
	if first == 0 {
		object = s.Data[s.Pos:]
	}

	var namedExactly map[int]bool // found only when members compete for a field
	wantsAll := s.guess != nil && (r.positions == nil || s.guess.AllMembers)
	for i := first; ; i++ {
		if before := i; s.Depth < schema.MaxPayloadDepth-2*simpleDepth {
			i, s.Pos = r.expectedMembers(s.Data, i, s.Pos, into)
			if before == 0 && i > 0 {
				s.Depth++
			}
		}

		s.Peek()
		start := s.Pos
		if !s.More(i, '}') {
			return
		}

		m := r.member(s, i, start)
		if s.guess != nil {
			r.checkMember(s, i, m, wantsAll, into)
		}

		competes := m.target >= 0 && !m.isWanted(into)
		if competes && namedExactly == nil {
			namedExactly = r.fieldsNamedIn(object, s.MaxDepth)
		}
		if m.target < 0 || competes && namedExactly[m.field] {
			s.Skip()
			continue
		}

		earlier := s.mismatch
		into[m.target] = m.reader.value(s)
		if s.Err != nil {
			s.Err = inField(r.t.Fields[m.field].Name, s.Err)
		} else if s.mismatch != earlier {
			s.mismatch = inField(r.t.Fields[m.field].Name, s.mismatch)
		}
	}
}

// fieldsNamedIn returns the fields for which an object has a value under exactly their name. It leaves faults to the caller.
func (r *jsonReader) fieldsNamedIn(object []byte, maxDepth int) map[int]bool {
	s := jsonscan.Scanner{Data: object, MaxDepth: maxDepth, Lenient: true}
	s.Peek()

	named := map[int]bool{}
	for i := 0; s.More(i, '}'); i++ {
		if field, found := r.byName[string(s.Key())]; found {
			named[field] = s.Peek() != 'n'
		}
		s.Skip()
	}
	return named
}

// checkMember notes a member that guessed columns have no place for. expectedMembers checks nothing, so it has to forget such
// members.
func (r *jsonReader) checkMember(s *jsonScanner, position int, m jsonMember, wantsAll bool, into types.Row) {
	if !m.exact && (m.field >= 0 || wantsAll) {
		r.recent = r.recent[:min(position, len(r.recent))]
	}
	if s.Peek() == 'n' {
		return
	}

	switch {
	case m.field < 0 && wantsAll:
		s.note(errNewMember)
	case m.target >= 0 && into[m.target] != nil:
		s.note(inField(r.t.Fields[m.field].Name, errSameMember))
	}
}

// member reads the name of the member at a position, and its colon. start is where the brace or the comma before it is.
func (r *jsonReader) member(s *jsonScanner, position, start int) (m jsonMember) {
	const remembered, longestRemembered = 1000, 200

	if position < len(r.recent) {
		m := r.recent[position]
		end := start + len(m.source)
		if end < len(s.Data) && string(s.Data[start:end]) == m.source && s.Data[end] > ' ' {
			s.Pos = end
			return m
		}
	}
	name := s.Key()
	s.Peek() // the source includes the space before the value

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

	m.target = m.field
	if m.field >= 0 {
		m.reader = r.fields[m.field]
		m.class = m.reader.class
	}
	if m.field >= 0 && r.positions != nil {
		m.target = r.positions[m.field]
		m.isLate = m.target >= 0 && !slices.Contains(r.skimmed, m.target)
	}

	if s.Err == nil && position <= len(r.recent) && position < remembered && s.Pos-start <= longestRemembered {
		m.setSource(s.Data[start:s.Pos])
		r.recent = append(r.recent[:position], m)
	}
	return m
}
