package protobuf

import (
	"math"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/walk"
)

// lowNumbers is how many field numbers a Splitter finds without a map.
const lowNumbers = 256

// Splitter divides the encodings of a message into some of its fields.
type Splitter struct {
	message protoreflect.MessageDescriptor
	// absent has what the fields are if a payload lacks them.
	absent []schema.SplitField
	// low and high have the fields that hold one number, boolean or text.
	low  []*scalarField
	high map[protowire.Number]*scalarField
}

type scalarField struct {
	index   int
	kind    protoreflect.Kind
	wire    protowire.Type
	symbols map[protoreflect.EnumNumber][]byte
}

// NewSplitter returns a splitter with an entry for each of some fields of a message. Those that are nil, repeated, messages or
// bytes get no value. It returns nil if the library may refuse an encoding that Validate accepts.
func NewSplitter(m protoreflect.MessageDescriptor, fields []protoreflect.FieldDescriptor) *Splitter {
	if hasFurtherRules(m, map[protoreflect.MessageDescriptor]bool{}) {
		return nil
	}

	sp := &Splitter{message: m, absent: make([]schema.SplitField, len(fields)), high: map[protowire.Number]*scalarField{}}
	for i, f := range fields {
		if f == nil || f.IsList() || f.Message() != nil || f.Kind() == protoreflect.BytesKind {
			continue
		}

		scalar := &scalarField{index: i, kind: f.Kind(), wire: wireType(f.Kind()), symbols: symbolsOf(f.Enum())}
		sp.absent[i] = scalar.absent(f)

		if number := int(f.Number()); number < lowNumbers {
			sp.low = append(sp.low, make([]*scalarField, max(number+1-len(sp.low), 0))...)
			sp.low[number] = scalar
		} else {
			sp.high[f.Number()] = scalar
		}
	}
	return sp
}

// hasFurtherRules reports whether a message or one inside it has required fields, extensions or defaults of its own.
func hasFurtherRules(m protoreflect.MessageDescriptor, seen map[protoreflect.MessageDescriptor]bool) bool {
	if m == nil || seen[m] {
		return false
	}
	seen[m] = true

	for i := range m.Fields().Len() {
		if f := m.Fields().Get(i); f.HasDefault() || hasFurtherRules(f.Message(), seen) {
			return true
		}
	}
	return m.RequiredNumbers().Len() > 0 || m.ExtensionRanges().Len() > 0
}

// symbolsOf returns the first name of each number of an enum, which may be nil.
func symbolsOf(enum protoreflect.EnumDescriptor) map[protoreflect.EnumNumber][]byte {
	if enum == nil {
		return nil
	}

	symbols := map[protoreflect.EnumNumber][]byte{}
	for i := range enum.Values().Len() {
		number := enum.Values().Get(i).Number()
		symbols[number] = []byte(enum.Values().ByNumber(number).Name())
	}
	return symbols
}

func (s *scalarField) absent(f protoreflect.FieldDescriptor) schema.SplitField {
	if s.kind == protoreflect.EnumKind && !f.HasPresence() {
		return schema.SplitField{Text: s.symbols[f.Default().Enum()]}
	}
	return schema.SplitField{IsNull: f.HasPresence()}
}

// Split fills the entries from an encoded message. It reports false if Validate would refuse that, and also for a text that is
// not UTF-8 and for a number that its enum lacks.
func (sp *Splitter) Split(b []byte, into []schema.SplitField) bool {
	copy(into, sp.absent)

	v := validator{budget: walk.NewBudget(len(b))}
	v.budget.Spend(1)

	for len(b) > 0 {
		number, wire, n := protowire.Number(b[0]>>3), protowire.Type(b[0]&7), 1
		if b[0] >= 0x80 {
			number, wire, n = protowire.ConsumeTag(b)
		}
		if n < 0 || number < protowire.MinValidNumber || number > protowire.MaxValidNumber {
			return false
		}
		b = b[n:]

		scalar := sp.scalar(number)
		if scalar == nil {
			var err error
			if b, err = v.field(sp.message.Fields().ByNumber(number), number, wire, b, 1); err != nil {
				return false
			}
			continue
		}

		if n = scalar.read(b, &into[scalar.index]); n < 0 || wire != scalar.wire {
			return false
		}
		b = b[n:]
	}
	return true
}

func (sp *Splitter) scalar(number protowire.Number) *scalarField {
	if int(number) < len(sp.low) {
		return sp.low[number]
	}
	return sp.high[number]
}

// read returns the size of a value, or a negative number.
func (s *scalarField) read(b []byte, out *schema.SplitField) (size int) {
	var bits uint64
	out.IsNull = false

	switch s.wire {
	case protowire.BytesType:
		if out.Text, size = protowire.ConsumeBytes(b); !utf8.Valid(out.Text) {
			return -1
		}
		return size
	case protowire.VarintType:
		bits, size = protowire.ConsumeVarint(b)
	case protowire.Fixed64Type:
		bits, size = protowire.ConsumeFixed64(b)
	default:
		var low uint32
		low, size = protowire.ConsumeFixed32(b)
		bits = uint64(low)
	}

	switch s.kind {
	case protoreflect.Int32Kind, protoreflect.Sfixed32Kind:
		out.Number = int64(int32(bits))
	case protoreflect.Uint32Kind:
		out.Number = int64(uint32(bits))
	case protoreflect.Sint32Kind:
		out.Number = protowire.DecodeZigZag(bits & math.MaxUint32)
	case protoreflect.Sint64Kind:
		out.Number = protowire.DecodeZigZag(bits)
	case protoreflect.BoolKind:
		out.Number = int64(min(bits, 1))
	case protoreflect.FloatKind:
		out.Number = int64(math.Float64bits(float64(math.Float32frombits(uint32(bits)))))
	case protoreflect.EnumKind:
		if out.Text = s.symbols[protoreflect.EnumNumber(bits)]; out.Text == nil {
			return -1
		}
	default:
		out.Number = int64(bits)
	}
	return size
}

// AppendFields appends those fields of a valid encoded message that are wanted.
func AppendFields(dst, b []byte, isWanted func(protowire.Number) bool) []byte {
	for len(b) > 0 {
		number, _, size := protowire.ConsumeField(b)
		if size < 0 {
			break
		}

		if isWanted(number) {
			dst = append(dst, b[:size]...)
		}
		b = b[size:]
	}
	return dst
}
