package protobuf

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/klamm/klamm/internal/data/schema"
)

// maxIndented is the depth up to which the messages in an option get lines of their own.
const maxIndented = 4

func (p *printer) optionStatements(d protoreflect.Descriptor) []string {
	options := p.options(d.Options())
	for i, o := range options {
		options[i] = "option " + o + ";"
	}
	return options
}

// options returns "name = value" for each option. It omits custom options that no imported file declares.
func (p *printer) options(options proto.Message) []string {
	if options == nil || !options.ProtoReflect().IsValid() {
		return nil
	}
	// In a descriptor, custom options are unknown fields until they are decoded with the declarations at hand.
	m := options.ProtoReflect().New()
	b, err := proto.MarshalOptions{AllowPartial: true}.Marshal(options)
	decode := proto.UnmarshalOptions{Resolver: p.types, AllowPartial: true, RecursionLimit: 2 * schema.MaxSchemaDepth}
	if err != nil || decode.Unmarshal(b, m.Interface()) != nil {
		m = options.ProtoReflect()
	}
	var list []string
	for _, f := range populated(m) {
		name := string(f.Name())
		if f.IsExtension() {
			name = "(" + string(f.FullName()) + ")"
		}
		for _, v := range p.values(f, m.Get(f), 0) {
			list = append(list, name+" = "+v)
		}
	}
	return list
}

// populated returns the fields that are set, by name, with extensions first.
func populated(m protoreflect.Message) []protoreflect.FieldDescriptor {
	var fields []protoreflect.FieldDescriptor
	for f := range m.Range {
		fields = append(fields, f)
	}
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.TextName(), b.TextName()) })
	return fields
}

// values formats each value of a field.
func (p *printer) values(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) []string {
	var list []string
	switch {
	case f.IsMap():
		entries := map[string]protoreflect.Value{}
		for key, value := range v.Map().Range {
			entries[p.value(f.MapKey(), key.Value(), depth)] = value
		}
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			list = append(list, enclose("{}", []string{"key: " + key, "value: " + p.value(f.MapValue(), entries[key], depth+1)}, depth))
		}
	case f.IsList():
		for _, item := range all(v.List()) {
			list = append(list, p.value(f, item, depth))
		}
	default:
		list = append(list, p.value(f, v, depth))
	}
	return list
}

func (p *printer) value(f protoreflect.FieldDescriptor, v protoreflect.Value, depth int) string {
	switch x := v.Interface().(type) {
	case string:
		return quote(x)
	case []byte:
		return quote(string(x))
	case float32, float64:
		return strings.ToLower(strings.TrimPrefix(fmt.Sprint(x), "+")) // inf, -inf and nan
	case protoreflect.EnumNumber:
		if value := f.Enum().Values().ByNumber(x); value != nil {
			return string(value.Name())
		}
		return strconv.Itoa(int(x))
	case protoreflect.Message:
		var members []string
		for _, member := range populated(x) {
			values := p.values(member, x.Get(member), depth+1)
			if member.Cardinality() == protoreflect.Repeated {
				values = []string{enclose("[]", values, depth)}
			}
			members = append(members, member.TextName()+": "+values[0])
		}
		return enclose("{}", members, depth)
	}
	return v.String()
}

func (p *printer) defaultValue(f protoreflect.FieldDescriptor) string {
	if v := f.DefaultEnumValue(); v != nil {
		return string(v.Name())
	}
	return p.value(f, f.Default(), 0)
}

// brackets formats the options of a field or enum value.
func brackets(options []string) string {
	switch len(options) {
	case 0:
		return ""
	case 1:
		return " [" + options[0] + "]"
	}
	return " " + enclose("[]", options, 0)
}

func enclose(pair string, items []string, depth int) string {
	if len(items) == 0 || depth > maxIndented {
		return pair[:1] + strings.Join(items, ", ") + pair[1:]
	}
	return pair[:1] + strings.ReplaceAll("\n"+strings.Join(items, ",\n"), "\n", "\n  ") + "\n" + pair[1:]
}

func quote(s string) string {
	b := []byte{'"'}
	text := utf8.ValidString(s)
	for _, c := range []byte(s) {
		if i := strings.IndexByte("\"\\\n\r\t", c); i >= 0 {
			b = append(b, '\\', `"\nrt`[i])
		} else if c < ' ' || c == 0x7f || c >= utf8.RuneSelf && !text {
			b = fmt.Appendf(b, `\%03o`, c)
		} else {
			b = append(b, c)
		}
	}
	return string(append(b, '"'))
}

// extensionResolvers asks the first resolver, and then the second.
type extensionResolvers [2]protoregistry.ExtensionTypeResolver

func (r extensionResolvers) FindExtensionByName(name protoreflect.FullName) (protoreflect.ExtensionType, error) {
	if t, err := r[0].FindExtensionByName(name); err == nil {
		return t, nil
	}
	return r[1].FindExtensionByName(name)
}

func (r extensionResolvers) FindExtensionByNumber(
	m protoreflect.FullName, n protoreflect.FieldNumber,
) (protoreflect.ExtensionType, error) {
	if t, err := r[0].FindExtensionByNumber(m, n); err == nil {
		return t, nil
	}
	return r[1].FindExtensionByNumber(m, n)
}
