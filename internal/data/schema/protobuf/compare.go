package protobuf

import (
	"strconv"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/internal/changes"
)

// Changes compares the files by Confluent's rules. As in Confluent's registry, a path such as #/Order/3 ends with the number
// of a field; the message has its name.
func (s *Schema) Changes(old schema.Schema, o schema.Options) []schema.Change {
	previous, ok := old.(*Schema)
	if !ok {
		return changes.OtherType(old, s)
	}
	c := comparison{old: previous.file, new: s.file, imported: map[[2]protoreflect.FullName]bool{}}
	if c.old.Package() != c.new.Package() {
		c.broken("PACKAGE_CHANGED", "#/",
			"The package changed from %q to %q. Keep it, or use a new subject.", c.old.Package(), c.new.Package())
	}
	c.declarations(c.old, c.new, "#")
	c.Reserved(o, func(name string) bool {
		m, err := s.Message("")
		return err == nil && m.Fields().ByName(protoreflect.Name(name)) != nil
	})
	return c.Result()
}

type comparison struct {
	changes.List
	old, new protoreflect.FileDescriptor
	imported map[[2]protoreflect.FullName]bool // verdicts on imported messages; true while a pair is in progress
	failures int
}

func (c *comparison) broken(rule, path, format string, args ...any) {
	c.failures++
	c.Add(true, rule, path, format, args...)
}

func (c *comparison) note(rule, path, format string, args ...any) {
	c.Add(false, rule, path, format, args...)
}

func child(path string, d protoreflect.Descriptor) string {
	return changes.Join(path, "/"+string(d.Name()))
}

func numbered(path string, number int32) string {
	return changes.Join(path, "/"+strconv.Itoa(int(number)))
}

// container is a file or a message.
type container interface {
	Messages() protoreflect.MessageDescriptors
	Enums() protoreflect.EnumDescriptors
}

func (c *comparison) declarations(old, new container, path string) {
	if !c.Spend(old.Messages().Len() + new.Messages().Len() + old.Enums().Len() + new.Enums().Len()) {
		return
	}
	positions := map[protoreflect.Name]int{}
	for i, m := range declaredMessages(old.Messages()) {
		positions[m.Name()] = i
		if kept := new.Messages().ByName(m.Name()); kept == nil || kept.IsMapEntry() {
			c.broken("MESSAGE_REMOVED", child(path, m), "The message %s was removed, but old records may use it. Keep it.", m.Name())
		}
	}
	for i, m := range declaredMessages(new.Messages()) {
		position, existed := positions[m.Name()]
		if !existed {
			c.note("MESSAGE_ADDED", child(path, m), "The message %s was added.", m.Name())
			continue
		}
		if position != i {
			c.note("MESSAGE_MOVED", child(path, m), "The message %s moved from position %d to %d.", m.Name(), position, i)
		}
		c.message(old.Messages().ByName(m.Name()), m, child(path, m))
	}
	for _, e := range all(old.Enums()) {
		if new.Enums().ByName(e.Name()) == nil {
			c.note("ENUM_REMOVED", child(path, e), "The enum %s was removed.", e.Name())
		}
	}
	for _, e := range all(new.Enums()) {
		if before := old.Enums().ByName(e.Name()); before != nil {
			c.enumValues(before.Values(), e.Values(), child(path, e))
		} else {
			c.note("ENUM_ADDED", child(path, e), "The enum %s was added.", e.Name())
		}
	}
}

func (c *comparison) enumValues(old, new protoreflect.EnumValueDescriptors, path string) {
	if !c.Spend(old.Len() + new.Len()) {
		return
	}
	for _, v := range all(old) {
		at := numbered(path, int32(v.Number()))
		if now := new.ByNumber(v.Number()); now == nil {
			c.note("ENUM_CONST_REMOVED", at, "The value %s was removed.", v.Name())
		} else if same := new.ByName(v.Name()); same == nil || same.Number() != v.Number() {
			c.note("ENUM_CONST_CHANGED", at, "The value %s was renamed to %s.", v.Name(), now.Name())
		}
	}
	for _, v := range all(new) {
		if old.ByNumber(v.Number()) == nil {
			c.note("ENUM_CONST_ADDED", numbered(path, int32(v.Number())), "The value %s was added.", v.Name())
		}
	}
}

func fieldPath(path string, f protoreflect.FieldDescriptor) string {
	if o := oneofOf(f); o != nil {
		path = child(path, o)
	}
	return numbered(path, int32(f.Number()))
}

func (c *comparison) message(old, new protoreflect.MessageDescriptor, path string) {
	if !c.Spend(old.Fields().Len()+new.Fields().Len()) || !c.Enter() {
		return
	}
	defer c.Leave()
	survivors := c.oneofs(old, new, path)
	for _, f := range all(old.Fields()) {
		switch at := fieldPath(path, f); {
		case new.Fields().ByNumber(f.Number()) != nil:
		case f.Cardinality() == protoreflect.Required:
			c.broken("REQUIRED_FIELD_REMOVED", at, "The required field %s was removed. Keep it.", f.Name())
		case survivors[oneofOf(f)]:
			c.broken("ONEOF_FIELD_REMOVED", at, "The field %s was removed from its oneof. Keep it, and mark it deprecated.", f.Name())
		case oneofOf(f) == nil:
			c.note("FIELD_REMOVED", at, "The field %s was removed.", f.Name())
		}
	}
	for _, f := range all(new.Fields()) {
		switch at, before := fieldPath(path, f), old.Fields().ByNumber(f.Number()); {
		case before != nil:
			c.field(before, f, at)
		case f.Cardinality() == protoreflect.Required:
			c.broken("REQUIRED_FIELD_ADDED", at, "Old records lack the required field %s. Make it optional.", f.Name())
		case oneofOf(f) != nil:
			c.note("ONEOF_FIELD_ADDED", at, "The field %s was added to a oneof.", f.Name())
		default:
			c.note("FIELD_ADDED", at, "The field %s was added.", f.Name())
		}
	}
	c.declarations(old, new, path)
}

// oneofs compares the oneofs of a message. It returns the old ones that live on, by name or in one of their fields.
func (c *comparison) oneofs(old, new protoreflect.MessageDescriptor, path string) map[protoreflect.OneofDescriptor]bool {
	declares := func(m protoreflect.MessageDescriptor, name protoreflect.Name) bool {
		o := m.Oneofs().ByName(name)
		return o != nil && !o.IsSynthetic()
	}
	survivors := map[protoreflect.OneofDescriptor]bool{}
	for _, o := range all(old.Oneofs()) {
		survivors[o] = declares(new, o.Name())
		if !survivors[o] && !o.IsSynthetic() {
			c.note("ONEOF_REMOVED", child(path, o), "The oneof %s was removed.", o.Name())
		}
		for _, f := range all(o.Fields()) {
			survivors[o] = survivors[o] || new.Fields().ByNumber(f.Number()) != nil
		}
	}
	for _, o := range all(new.Oneofs()) {
		if o.IsSynthetic() {
			continue
		}
		if !declares(old, o.Name()) {
			c.note("ONEOF_ADDED", child(path, o), "The oneof %s was added.", o.Name())
		}
		// Fields that old records may have set together must not come to exclude each other.
		var loose []string
		origins := map[protoreflect.OneofDescriptor]bool{}
		for _, f := range all(o.Fields()) {
			if before := old.Fields().ByNumber(f.Number()); before != nil && oneofOf(before) == nil {
				loose = append(loose, string(f.Name()))
			} else if before != nil {
				origins[oneofOf(before)] = true
			}
		}
		if len(loose) > 1 {
			c.broken("MULTIPLE_FIELDS_MOVED_TO_ONEOF", child(path, o),
				"The fields %s moved into the oneof %s, but old records may set several. Move only one.", strings.Join(loose, ", "), o.Name())
		} else if len(origins)+len(loose) > 1 {
			c.broken("FIELD_MOVED_TO_EXISTING_ONEOF", child(path, o),
				"The oneof %s now joins fields that old records may set together. Add a new field instead of moving one.", o.Name())
		}
	}
	return survivors
}

func (c *comparison) field(old, new protoreflect.FieldDescriptor, path string) {
	if oneofOf(old) != nil && oneofOf(new) == nil {
		c.note("ONEOF_FIELD_MOVED_TO_TOP_LEVEL", path, "The field %s moved out of its oneof.", new.Name())
	}
	if old.Name() != new.Name() {
		c.note("FIELD_NAME_CHANGED", path, "The field %s was renamed to %s.", old.Name(), new.Name())
	}
	if old.IsMap() && new.IsMap() {
		c.fieldType(old.MapKey(), new.MapKey(), new.Name(), path)
		c.fieldType(old.MapValue(), new.MapValue(), new.Name(), path)
		return
	}
	c.fieldType(old, new, new.Name(), path)
	before, after := label(old), label(new)
	if old.Message() != nil || encoding(old.Kind()) != encoding(new.Kind()) || before == after || before == "" || after == "" {
		return
	}
	if encoding(new.Kind()) == protoreflect.BytesKind {
		c.note("FIELD_STRING_OR_BYTES_LABEL_CHANGED", path, "The field %s changed from %s to %s.", new.Name(), before, after)
	} else {
		c.broken("FIELD_NUMERIC_LABEL_CHANGED", path,
			"The field %s changed from %s to %s. Add a new field instead.", new.Name(), before, after)
	}
}

func (c *comparison) fieldType(old, new protoreflect.FieldDescriptor, name protoreflect.Name, path string) {
	const changed = "The field %s changed from %s to %s. Keep its type, or add a field with a new number."
	before, after := describe(old), describe(new)
	switch {
	case old.IsMap() != new.IsMap() || (old.Message() == nil) != (new.Message() == nil):
		c.broken("FIELD_KIND_CHANGED", path, changed, name, before, after)
	case old.Message() == nil && encoding(old.Kind()) != encoding(new.Kind()):
		c.broken("FIELD_SCALAR_KIND_CHANGED", path, changed, name, before, after)
	case old.Message() == nil:
		if old.Kind() != new.Kind() {
			c.note(ruleTypeReplaced, path, "The field %s changed from %s to %s, which has the same encoding.", name, before, after)
		}
	case localName(old.Message()) != localName(new.Message()) || old.Kind() != new.Kind():
		c.broken("FIELD_NAMED_TYPE_CHANGED", path, changed, name, before, after)
	case !c.importedMessage(old.Message(), new.Message()):
		c.broken("FIELD_NAMED_TYPE_CHANGED", path,
			"The type %s of the field %s has breaking changes. Import a compatible version.", after, name)
	}
}

// ruleTypeReplaced is not one of Confluent's rules, which pass over this change in silence.
const ruleTypeReplaced = "FIELD_TYPE_REPLACED"

// importedMessage compares the type of a field, unless both files declare it and so compare it anyway.
func (c *comparison) importedMessage(old, new protoreflect.MessageDescriptor) (compatible bool) {
	if old == new || old.ParentFile() == c.old && new.ParentFile() == c.new {
		return true
	}
	key := [2]protoreflect.FullName{old.FullName(), new.FullName()}
	if _, known := c.imported[key]; !known {
		c.imported[key] = true
		before := c.failures
		c.message(old, new, "#/"+strings.ReplaceAll(localName(new), ".", "/"))
		c.imported[key] = c.failures == before
	}
	return c.imported[key]
}

func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func describe(f protoreflect.FieldDescriptor) string {
	switch {
	case f.IsMap():
		return "a map"
	case f.Kind() == protoreflect.GroupKind:
		return "a group"
	}
	return strings.TrimPrefix(typeName(f), ".")
}

// encoding returns one kind for all that can read each other's values.
func encoding(k protoreflect.Kind) protoreflect.Kind {
	switch k {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return k
}
