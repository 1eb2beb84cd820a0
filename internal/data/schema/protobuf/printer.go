package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/klamm/klamm/internal/data/schema"
)

const maxFieldNumber = int64(protowire.MaxValidNumber)

// printer writes a file as .proto text.
//
// Clients disagree on whether map entries count in message indexes: descriptors have them among the nested messages, and
// Java's parser of text does not. So the text keeps every message at its position in the descriptor, and with keepEntries
// it spells out the entries that precede a message.
type printer struct {
	types       protoregistry.ExtensionTypeResolver
	sorted      bool
	keepEntries bool

	syntax protoreflect.Syntax
	out    strings.Builder
	indent string
}

func (p *printer) print(f protoreflect.FileDescriptor) string {
	p.syntax = f.Syntax()
	switch {
	case p.syntax == protoreflect.Editions:
		p.line(`edition = "2023";`) // the only one that the compiler accepts
	case p.syntax == protoreflect.Proto3 || !p.sorted:
		p.line(`syntax = "%s";`, p.syntax)
	}
	if f.Package() != "" {
		p.line("package %s;", f.Package())
	}
	p.section(p.imports(f))
	p.section(p.optionStatements(f))
	extensions := all(f.Extensions())
	body := p.newScope(f.Messages(), extensions)
	p.declarations(body, f.Enums())
	p.extensions(body, extensions)
	p.gap(f.Services().Len())
	for _, s := range all(f.Services()) {
		p.service(s)
	}
	if p.out.Len() == 0 {
		p.line(`syntax = "proto2";`) // an empty text is no schema
	}
	return p.out.String()
}

// line writes one statement, which may have several lines. Output that is far too large to be accepted is cut short.
func (p *printer) line(format string, args ...any) {
	if p.out.Len() > 2*schema.MaxSchemaSize {
		return
	}
	for line := range strings.SplitSeq(fmt.Sprintf(format, args...), "\n") {
		p.out.WriteString(p.indent + line + "\n")
	}
}

// gap separates a section of n elements from what precedes it in the same block.
func (p *printer) gap(n int) {
	if text := p.out.String(); n > 0 && text != "" && !strings.HasSuffix(text, "{\n") {
		p.out.WriteByte('\n')
	}
}

func (p *printer) section(statements []string) {
	p.gap(len(statements))
	p.lines(statements)
}

func (p *printer) lines(statements []string) {
	for _, s := range statements {
		p.line("%s", s)
	}
}

func (p *printer) block(head string, empty bool, body func()) {
	if empty {
		p.line("%s {}", head)
		return
	}
	p.line("%s {", head)
	p.indent += "  "
	body()
	p.indent = p.indent[2:]
	p.line("}")
}

func (p *printer) imports(f protoreflect.FileDescriptor) []string {
	var plain, public []string
	for _, i := range all(f.Imports()) {
		if i.IsPublic {
			public = append(public, "import public "+quote(i.Path())+";")
		} else {
			plain = append(plain, "import "+quote(i.Path())+";")
		}
	}
	if p.sorted {
		slices.Sort(plain)
		slices.Sort(public)
	}
	return append(plain, public...)
}

// scope tracks which messages of a file or message are still to be written.
type scope struct {
	pending []protoreflect.MessageDescriptor
	inline  map[protoreflect.MessageDescriptor]bool // groups and map entries that their fields declare
}

func (p *printer) newScope(messages protoreflect.MessageDescriptors, fields []protoreflect.FieldDescriptor) *scope {
	s := &scope{pending: all(messages), inline: map[protoreflect.MessageDescriptor]bool{}}
	last := -1
	for i, m := range s.pending {
		if !m.IsMapEntry() {
			last = i
		}
	}
	for _, f := range fields {
		if p.isGroup(f) || f.IsMap() && (!p.keepEntries || f.Message().Index() > last) {
			s.inline[f.Message()] = true
		}
	}
	return s
}

func (p *printer) isGroup(f protoreflect.FieldDescriptor) bool {
	return f.Kind() == protoreflect.GroupKind && p.syntax == protoreflect.Proto2
}

// reserve writes the messages that come before those that the fields are about to declare.
func (p *printer) reserve(s *scope, fields ...protoreflect.FieldDescriptor) {
	for _, f := range fields {
		for s.inline[f.Message()] && (f.IsMap() || p.isGroup(f)) && len(s.pending) > 0 {
			m := s.pending[0]
			s.pending = s.pending[1:]
			if s.inline[m] {
				break
			}
			p.message("message "+string(m.Name()), m)
		}
	}
}

// declarations writes the remaining messages of a scope, and its enums.
func (p *printer) declarations(s *scope, enums protoreflect.EnumDescriptors) {
	messages := slices.DeleteFunc(s.pending, func(m protoreflect.MessageDescriptor) bool { return s.inline[m] })
	s.pending = nil
	p.gap(len(messages) + enums.Len())
	for _, m := range messages {
		p.message("message "+string(m.Name()), m)
	}
	for _, e := range all(enums) {
		p.enum(e)
	}
}

func (p *printer) message(head string, m protoreflect.MessageDescriptor) {
	reserved := p.reserved(fieldRanges(m.ReservedRanges()), m.ReservedNames(), maxFieldNumber)
	options := p.optionStatements(m)
	var ranges []string
	for i, r := range fieldRanges(m.ExtensionRanges()) {
		ranges = append(ranges, "extensions "+formatRange(r, maxFieldNumber)+brackets(p.options(m.ExtensionRangeOptions(i)))+";")
	}
	fields, extensions := p.order(all(m.Fields())), all(m.Extensions())
	size := len(reserved) + len(options) + len(ranges) + len(fields) + len(extensions) + m.Messages().Len() + m.Enums().Len()
	p.block(head, size == 0, func() {
		s := p.newScope(m.Messages(), slices.Concat(fields, extensions))
		p.section(reserved)
		p.section(options)
		p.fields(s, fields)
		p.section(ranges)
		p.extensions(s, extensions)
		p.declarations(s, m.Enums())
	})
}

func (p *printer) order(fields []protoreflect.FieldDescriptor) []protoreflect.FieldDescriptor {
	if p.sorted {
		slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	}
	return fields
}

func (p *printer) fields(s *scope, fields []protoreflect.FieldDescriptor) {
	var plain []protoreflect.FieldDescriptor
	var oneofs []protoreflect.OneofDescriptor
	members := map[protoreflect.OneofDescriptor][]protoreflect.FieldDescriptor{}
	for _, f := range fields {
		o := oneofOf(f)
		if o == nil {
			plain = append(plain, f)
			continue
		}
		if members[o] == nil {
			oneofs = append(oneofs, o)
		}
		members[o] = append(members[o], f)
	}
	p.gap(len(plain))
	for _, f := range plain {
		p.reserve(s, f)
		p.field(s, f)
	}
	p.gap(len(oneofs))
	for _, o := range oneofs {
		p.fieldBlock(s, "oneof "+string(o.Name()), p.optionStatements(o), members[o])
	}
}

func (p *printer) fieldBlock(s *scope, head string, options []string, fields []protoreflect.FieldDescriptor) {
	p.reserve(s, fields...)
	p.block(head, false, func() {
		p.section(options)
		p.gap(len(fields))
		for _, f := range fields {
			p.field(s, f)
		}
	})
}

func (p *printer) extensions(s *scope, fields []protoreflect.FieldDescriptor) {
	p.gap(len(fields))
	for len(fields) > 0 {
		extended, n := fields[0].ContainingMessage().FullName(), 1
		for n < len(fields) && fields[n].ContainingMessage().FullName() == extended {
			n++
		}
		p.fieldBlock(s, "extend ."+string(extended), nil, p.order(fields[:n]))
		fields = fields[n:]
	}
}

func (p *printer) field(s *scope, f protoreflect.FieldDescriptor) {
	var options []string
	if f.HasDefault() {
		options = append(options, "default = "+p.defaultValue(f))
	}
	if !f.IsExtension() && f.JSONName() != defaultJSONName(f.Name()) {
		options = append(options, "json_name = "+quote(f.JSONName()))
	}
	tail := fmt.Sprintf(" = %d%s", f.Number(), brackets(append(options, p.options(f.Options())...)))
	prefix := label(f)
	if prefix != "" {
		prefix += " "
	}
	switch {
	case p.isGroup(f):
		p.message(prefix+"group "+string(f.Message().Name())+tail, f.Message())
	case f.IsMap() && s.inline[f.Message()]:
		p.line("map<%s, %s> %s%s;", typeName(f.MapKey()), typeName(f.MapValue()), f.Name(), tail)
	default:
		p.line("%s%s %s%s;", prefix, typeName(f), f.Name(), tail)
	}
}

func (p *printer) enum(e protoreflect.EnumDescriptor) {
	var ranges [][2]int64
	for _, r := range all(e.ReservedRanges()) {
		ranges = append(ranges, [2]int64{int64(r[0]), int64(r[1])})
	}
	values := all(e.Values())
	if p.sorted {
		// The first value is the default, and so keeps its place.
		slices.SortStableFunc(values[1:], func(a, b protoreflect.EnumValueDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	}
	p.block("enum "+string(e.Name()), false, func() {
		p.lines(p.reserved(ranges, e.ReservedNames(), math.MaxInt32))
		p.lines(p.optionStatements(e))
		for _, v := range values {
			p.line("%s = %d%s;", v.Name(), v.Number(), brackets(p.options(v.Options())))
		}
	})
}

func (p *printer) service(s protoreflect.ServiceDescriptor) {
	argument := func(m protoreflect.MessageDescriptor, streams bool) string {
		if streams {
			return "stream ." + string(m.FullName())
		}
		return "." + string(m.FullName())
	}
	options := p.optionStatements(s)
	p.block("service "+string(s.Name()), len(options)+s.Methods().Len() == 0, func() {
		p.section(options)
		p.gap(s.Methods().Len())
		for _, m := range all(s.Methods()) {
			input, output := argument(m.Input(), m.IsStreamingClient()), argument(m.Output(), m.IsStreamingServer())
			head := fmt.Sprintf("rpc %s (%s) returns (%s)", m.Name(), input, output)
			if options := p.optionStatements(m); len(options) > 0 {
				p.block(head, false, func() { p.lines(options) })
			} else {
				p.line("%s;", head)
			}
		}
	})
}

func (p *printer) reserved(ranges [][2]int64, list protoreflect.Names, highest int64) []string {
	names := all(list)
	if p.sorted {
		slices.SortStableFunc(ranges, func(a, b [2]int64) int { return cmp.Compare(a[0], b[0]) })
		slices.Sort(names)
	}
	var statements []string
	for _, r := range ranges {
		statements = append(statements, "reserved "+formatRange(r, highest)+";")
	}
	for _, n := range names {
		name := string(n)
		if p.syntax != protoreflect.Editions {
			name = quote(name)
		}
		statements = append(statements, "reserved "+name+";")
	}
	return statements
}

// fieldRanges returns ranges with inclusive ends.
func fieldRanges(list protoreflect.FieldRanges) [][2]int64 {
	var ranges [][2]int64
	for _, r := range all(list) {
		ranges = append(ranges, [2]int64{int64(r[0]), int64(r[1]) - 1})
	}
	return ranges
}

func formatRange(r [2]int64, highest int64) string {
	switch r[1] {
	case r[0]:
		return strconv.FormatInt(r[0], 10)
	case highest:
		return fmt.Sprintf("%d to max", r[0])
	}
	return fmt.Sprintf("%d to %d", r[0], r[1])
}

// oneofOf returns the oneof that the source declares a field in, or nil.
func oneofOf(f protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if o := f.ContainingOneof(); o != nil && !o.IsSynthetic() {
		return o
	}
	return nil
}

// label returns the keyword that precedes a field's type in the source, or "".
func label(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Cardinality() == protoreflect.Repeated, f.Syntax() == protoreflect.Proto2 && oneofOf(f) == nil:
		return f.Cardinality().String()
	case f.Syntax() == protoreflect.Proto3 && f.HasOptionalKeyword():
		return "optional"
	}
	return ""
}

func typeName(f protoreflect.FieldDescriptor) string {
	switch {
	case f.Message() != nil:
		return "." + string(f.Message().FullName())
	case f.Enum() != nil:
		return "." + string(f.Enum().FullName())
	}
	return f.Kind().String()
}

func defaultJSONName(name protoreflect.Name) string {
	words := strings.Split(string(name), "_")
	for i, w := range words {
		if i > 0 && w != "" {
			words[i] = strings.ToUpper(w[:1]) + w[1:]
		}
	}
	return strings.Join(words, "")
}

// all returns the elements of one of protoreflect's lists.
func all[T any](list interface {
	Len() int
	Get(int) T
}) []T {
	elements := make([]T, list.Len())
	for i := range elements {
		elements[i] = list.Get(i)
	}
	return elements
}
