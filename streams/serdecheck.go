package streams

import (
	"reflect"
	"strings"
	"time"

	"github.com/klamm/klamm/serde"
)

const exportRemedy = `export what you need, tag the rest with json:"-", or choose another serde`

// jsonType is a type that a serde encodes with encoding/json.
type jsonType struct {
	// of is nil if the serde has another format. Embedding it would keep the linker from dropping any unused method.
	of        reflect.Type
	isDefault bool // the user has not asked for JSON
}

// serdeWrapper is a serde that adds something to the bytes of another one.
type serdeWrapper interface{ wrappedJSON() jsonType }

func (s windowedSerde[K]) wrappedJSON() jsonType {
	return jsonTypeOf(s.keys, serde.JSON[K](), reflect.TypeFor[K]())
}

// jsonTypeOf describes the serde s of a type. chosen is the result of serde.JSON for that type.
func jsonTypeOf(s, chosen any, of reflect.Type) jsonType {
	if wrapper, ok := s.(serdeWrapper); ok {
		return wrapper.wrappedJSON()
	}

	if reflect.TypeOf(s) != reflect.TypeOf(chosen) {
		return jsonType{}
	}
	return jsonType{of: of, isDefault: s != chosen}
}

// checkStored refuses a type that a store would not give back as it was.
func checkStored(b *Builder, store string, keys, values *refSerde) {
	key := keys.json
	for _, t := range []jsonType{key, values.json} {
		if lost, _ := t.lostFields(jsonUse{encodes: true, decodes: true}); lost != "" {
			b.graph().Errorf("store %s cannot keep %s as JSON, which loses the unexported %s; %s", store, t.of, lost, exportRemedy)
		}
	}

	if key.isDefault && key.of == reflect.TypeFor[time.Time]() {
		b.graph().Errorf(
			"store %s cannot keep keys of type time.Time as JSON by default, because they are not in the order of time, and one "+
				"instant in two time zones is two keys; use Keys(serde.Time()) for a new store, or Keys(serde.JSON[time.Time]()) "+
				"to keep this format",
			store)
	}
}

// checkCarried refuses a type that loses fields on its way through an internal topic.
func checkCarried(b *Builder, topic string, s *refSerde) {
	t := s.json
	if lost, _ := t.lostFields(jsonUse{encodes: true, decodes: true}); lost != "" {
		b.graph().Errorf("internal topic %s cannot carry %s as JSON, which loses the unexported %s; %s", topic, t.of, lost,
			exportRemedy)
	}
}

// checkExchanged is for a topic that other programs write or read. It refuses a type without any exported field, and
// warns about keys that probably do not fit.
func checkExchanged(b *Builder, topic string, use jsonUse, keys, values *refSerde) {
	key := keys.json
	for _, t := range []jsonType{key, values.json} {
		if lost, keeps := t.lostFields(use); lost != "" && !keeps {
			b.graph().Errorf("topic %s cannot have %s as JSON, which ignores the unexported %s; %s", topic, t.of, lost, exportRemedy)
		}
	}

	if key.isNamedPlain() {
		b.graph().Warnf(
			"topic %s has keys of the named type %[2]s, which are JSON by default, so they do not match keys that are a plain"+
				" %[3]s; use Keys(serde.Plain[%[2]s]()) for plain keys, or Keys(serde.JSON[%[2]s]()) to keep this format",
			topic, key.of, key.of.Kind())
	}
}

// lostFields names the fields that JSON ignores, or returns "". It also reports whether JSON keeps any field.
func (t jsonType) lostFields(use jsonUse) (lost string, keeps bool) {
	if t.of == nil {
		return "", true
	}

	f := inspectJSON(t.of, use)
	switch len(f.lost) {
	case 0:
		return "", true
	case 1:
		return "field " + f.lost[0], f.keeps
	}
	return "fields " + strings.Join(f.lost, ", "), f.keeps
}

// isNamedPlain reports whether the type is only JSON because it has a name, and serde.Plain would take it.
func (t jsonType) isNamedPlain() bool {
	if !t.isDefault {
		return false
	}

	switch t.of.Kind() {
	case reflect.String, reflect.Bool, reflect.Int, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Float32, reflect.Float64:
		return true
	}
	return t.of.Kind() == reflect.Slice && t.of.Elem() == reflect.TypeFor[byte]()
}
