package fastjson

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"time"
)

type (
	label  string
	octet  uint8
	octets []byte

	// Types with methods. Those of a pointer are only called for a value that has an address.
	byValue   struct{ N int8 }
	byPointer struct{ N int8 }
	asText    int8
	appended  int8
	oddZero   int8

	tree struct {
		Name string
		Next *tree `json:",omitempty"`
	}

	// Embedded structs, which reflect.StructOf can only build if they are exported and have no methods.
	Base struct {
		ID   int64
		Note *string `json:"note,omitempty"`
	}
	hidden struct {
		Size    uint16
		private int
	}
	withHidden struct {
		hidden
		Base
		Last bool
	}
	withPointer struct {
		*hidden
		*Base
	}
	withMethod struct {
		time.Time
		N int
	}
)

func (v byValue) MarshalJSON() ([]byte, error) {
	if v.N == math.MinInt8 {
		return nil, errors.New("too low")
	}
	return fmt.Appendf(nil, `[ "<%d>" ]`, v.N), nil
}

func (v *byValue) UnmarshalJSON(data []byte) error { v.N += int8(len(data)); return nil }
func (v *byPointer) MarshalJSON() ([]byte, error)  { return []byte(`"pointer"`), nil }
func (v asText) MarshalText() ([]byte, error)      { return fmt.Append(nil, "#", int8(v)), nil }
func (v *asText) UnmarshalText(text []byte) error  { *v = asText(len(text)); return nil }
func (v oddZero) IsZero() bool                     { return v%2 != 0 }

func (v appended) AppendText(dst []byte) ([]byte, error) { return append(dst, "appended"...), nil }

func typesOf(values ...any) (types []reflect.Type) {
	for _, v := range values {
		types = append(types, reflect.TypeOf(v))
	}
	return types
}

var (
	plainLeaves = append(typesOf(false, "", "", 0, int8(0), int16(0), int32(0), int64(0), uint(0), uint8(0), uint16(0), uint32(0),
		uint64(0), float32(0), 0.0, 0.0, []byte{}, label(""), octet(0), octets{}, time.Time{}, time.Second, struct{}{},
		withHidden{hidden: hidden{private: 1}}), reflect.TypeFor[any]())
	otherLeaves = append(typesOf(byValue{}, byPointer{}, asText(0), appended(0), oddZero(0), tree{}, withPointer{}, withMethod{},
		json.Number(""), json.RawMessage{}, uintptr(0), 1i, make(chan int)), reflect.TypeFor[error]())

	plainKeys = typesOf("", "", label(""), 0, int8(0), int64(0), uint8(0), uint64(0))
	otherKeys = typesOf(asText(0), 0.0, false)

	plainNames = []string{"", "", "", "a", "b", "k", "s", "kind", "Task", "user_id", "user-id", "userid", "@type", "$x.y", "1",
		"exactly8", "exactly_16_bytes", "a_name_of_more_than_thirty_two_bytes"}
	otherNames   = []string{"A", "ID", "-", "ſ", "é", "a b", "<", `\\`, "'a'"}
	plainOptions = []string{"", "", "", ",omitempty", ",omitzero", ",omitempty,omitzero", ","}
	otherOptions = []string{",string", ",inline", ",case:strict", ",format:unix"}

	texts = []string{"", "a", "plain text", "<a>&", `"\/`, "\x00\x1f\x7f", "\b\f\n\r\t", "é", "\u2028\u2029", "😀", "\ufffd",
		"\xff", "\xe2\x80", "\xed\xa0\x80", "\xc0\x80", "\xf4\x90\x80\x80", strings.Repeat("0123456789", 7)}
	escapes = []string{`\u0041`, `\u00e9`, `\u0000`, `\ud83d\ude00`, `\uD83D`, `\ude00`, `\ud83d\u0041`, `\ud83d\ud83d\ude00`,
		`\/`, `\"`, `\\`, `\b\f\n\r\t`}
	badEscapes = []string{`\x`, `\'`, `\u12`, `\u00g0`, `\U0041`, `\`, "\n", "\x00", "\x1f"}

	floats = []float64{0, math.Copysign(0, -1), 1, 0.1, 1e-6, 1e-7, 9.999999e-7, 1e20, 1e21, 1e-9, 1e-10, 5e-324,
		math.MaxFloat32, math.SmallestNonzeroFloat32, math.MaxFloat64, math.Inf(1), math.NaN()}
	numbers = strings.Fields(`-0 -1 127 128 -128 -129 255 256 32768 65536 2147483648 4294967296 9223372036854775807
		9223372036854775808 -9223372036854775808 -9223372036854775809 18446744073709551615 18446744073709551616
		36893488147419103232 1.0 1e2 1E+2 -0.0 0e0 1e39 1e309 -1e309 1e-400 3.4028235677973366e38 1.00000017881393432617187499
		9007199254740993 2.2250738585072011e-308 0.000000000000000000000000000000000001 1e99999999999999999999`)
	badValues = strings.Fields(`01 -01 - +1 1. .5 1e 1e+ 1.e1 0x1 1_0 1-1 --1 NaN Infinity nul tru True nullx falsE
		[1,] [,] {,} {"a"} {"a":} {"a":1,} {a:1} {1:1} [} {] [1:2] 'a' /**/1`)
	times = strings.Fields(`2024-02-29T12:30:45Z 2024-02-29T12:30:45.123456789123+05:30 2024-02-29T12:30:45-00:00
		0000-01-01T00:00:00Z 2023-02-29T12:30:45Z 2024-02-29T1:30:45Z 2024-02-29T12:30:45,5Z 2024-02-29t12:30:45z
		2024-02-29T12:30:45+24:00 2024-02-29T12:30:45+01:60 2024-02-29T23:59:60Z 2024-02-29T12:30:45\u005a 2024-02-29`)
	binaries = strings.Fields(`YQ== YWI= YWJj YQ YR== YQ=== YW\nJj YW\r\nJj YQ==YQ== -_-_ +\/+/ \u0059Q==`)
	keys     = strings.Fields(`0 1 1 -1 -0 +1 01 1.0 1e1 127 128 256 \u0031 null 18446744073709551615`)
)

// generator makes types, values and JSON. Most are ordinary, so that one oddity does not hide another.
type generator struct{ *rand.Rand }

func pick[T any](g generator, list []T) T { return list[g.IntN(len(list))] }

func pickMostly[T any](g generator, usual, rare []T) T {
	if g.oneIn(25) {
		return pick(g, rare)
	}
	return pick(g, usual)
}

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g generator) newType(depth int) reflect.Type {
	if depth == 0 {
		return pickMostly(g, plainLeaves, otherLeaves)
	}

	elem := func() reflect.Type { return g.newType(g.IntN(depth)) }
	switch g.IntN(8) {
	case 0, 1:
		return reflect.PointerTo(elem())
	case 2:
		return reflect.SliceOf(elem())
	case 3:
		return reflect.ArrayOf(g.IntN(3), elem())
	case 4:
		return reflect.MapOf(pickMostly(g, plainKeys, otherKeys), elem())
	}
	return g.newStruct(depth)
}

func (g generator) newStruct(depth int) reflect.Type {
	fields := make([]reflect.StructField, pickMostly(g, []int{1, 1, 2, 3, 5}, []int{9, 17, 70}))
	for i := range fields {
		f := &fields[i]
		f.Name = fmt.Sprint("F", g.Uint32())
		if len(fields) > 5 {
			f.Type = pick(g, plainLeaves)
			continue
		}

		f.Type = g.newType(g.IntN(depth))
		tag := pickMostly(g, plainNames, otherNames) + pickMostly(g, plainOptions, otherOptions)
		f.Tag = reflect.StructTag(`json:"` + tag + `"`)
		if g.oneIn(8) {
			f.Type, f.Anonymous = g.newStruct(max(depth-1, 1)), true
			f.Tag = pickMostly(g, []reflect.StructTag{""}, []reflect.StructTag{f.Tag})
		}
	}
	return reflect.StructOf(fields)
}

// fill sets a zero value to a random one.
func (g generator) fill(v reflect.Value) {
	if !v.CanSet() && v.Kind() != reflect.Struct || g.oneIn(4) {
		return
	}

	switch t := v.Type(); {
	case t == reflect.TypeFor[time.Time]():
		zone := pickMostly(g, []int{0, 3600, -19800}, []int{1, 24 * 3600, -100 * 3600})
		seconds := pickMostly(g, []int64{0, g.Int64N(1 << 33)}, []int64{-62135596800, -1 << 36, 1 << 38})
		at := time.Unix(seconds, g.Int64N(1e9)>>g.IntN(40))
		v.Set(reflect.ValueOf(at.In(time.FixedZone("", zone))))
	case t.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(int64(g.Uint64()) >> g.IntN(64))
	case v.CanUint():
		v.SetUint(g.Uint64() >> g.IntN(64))
	case v.CanFloat():
		v.SetFloat(g.float())
	case t.Kind() == reflect.String:
		v.SetString(pick(g, texts) + pick(g, texts))
	case t == reflect.TypeFor[any]():
		v.Set(g.newValue(g.newType(g.IntN(2))))
	case t.Kind() == reflect.Pointer:
		v.Set(g.newValue(t.Elem()).Addr())
	case t.Kind() == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range pickMostly(g, []int{0, 1, 2, 4}, []int{20}) {
			v.SetMapIndex(g.newValue(t.Key()), g.newValue(t.Elem()))
		}
	case t.Kind() == reflect.Slice:
		n := g.IntN(4)
		v.Set(reflect.MakeSlice(t, n, n))
		fallthrough
	case t.Kind() == reflect.Array:
		for i := range v.Len() {
			g.fill(v.Index(i))
		}
	case t.Kind() == reflect.Struct:
		for i := range v.NumField() {
			g.fill(v.Field(i))
		}
	}
}

func (g generator) newValue(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	g.fill(v)
	return v
}

func (g generator) float() float64 {
	anyBits, anyBits32 := math.Float64frombits(g.Uint64()), float64(math.Float32frombits(g.Uint32()))
	return pick(g, []float64{pick(g, floats), anyBits, anyBits32, g.NormFloat64(), float64(g.IntN(1e6)) / 100})
}

// text returns JSON that mostly fits a type.
func (g generator) text(t reflect.Type) string {
	space := func() string { return pickMostly(g, []string{""}, []string{" ", "\n", "\t\r ", " ", "\f"}) }

	switch g.IntN(100) {
	case 0:
		return pick(g, badValues)
	case 1, 2:
		t = g.newType(g.IntN(2))
	case 3, 4, 5, 6, 7, 8, 9, 10:
		return "null"
	}
	return space() + g.fittingText(t) + space()
}

func (g generator) fittingText(t reflect.Type) string {
	var parts []string
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return `"` + pick(g, times[:1+g.IntN(len(times))]) + `"`
	case kind == reflect.Bool:
		return strconv.FormatBool(g.oneIn(2))
	case kind == reflect.String:
		return g.quoted()
	case kind == reflect.Interface:
		return g.text(g.newType(g.IntN(2)))
	case kind == reflect.Pointer:
		return g.fittingText(t.Elem())
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8 && !g.oneIn(3):
		return `"` + pick(g, binaries[:1+g.IntN(len(binaries))]) + `"`
	case kind == reflect.Slice || kind == reflect.Array:
		for range g.IntN(4) {
			parts = append(parts, g.text(t.Elem()))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case kind == reflect.Map:
		for range g.IntN(4) {
			key := `"` + pick(g, keys[:1+g.IntN(len(keys))]) + `"`
			if t.Key().Kind() == reflect.String && g.oneIn(2) {
				key = g.quoted()
			}
			parts = append(parts, key+":"+g.text(t.Elem()))
		}
		return "{" + strings.Join(parts, ",") + "}"
	case kind == reflect.Struct:
		return g.object(t)
	case g.oneIn(6):
		return pick(g, numbers)
	case kind == reflect.Float32 || kind == reflect.Float64:
		return strconv.FormatFloat(g.float(), pick(g, []byte("eEfg")), g.IntN(25)-1, 64)
	}
	return strconv.FormatUint(g.Uint64()>>pick(g, []int{57, 57, g.IntN(64)}), 10)
}

// object returns the fields of a struct in any order. Some are missing, repeated, spelled differently or unknown.
func (g generator) object(t reflect.Type) string {
	fields := reflect.VisibleFields(t)

	var members []string
	for range g.IntN(min(len(fields), 6) + 3) {
		if len(fields) == 0 || g.oneIn(8) {
			members = append(members, g.quoted()+":"+g.text(reflect.TypeFor[any]()))
			continue
		}

		f := pick(g, fields)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "" {
			name = f.Name
		}
		members = append(members, `"`+g.respell(name)+`":`+g.text(f.Type))
	}
	return "{" + strings.Join(members, ",") + "}"
}

func (g generator) respell(name string) string {
	switch g.IntN(16) {
	case 0:
		return strings.ToUpper(name)
	case 1:
		return strings.ToLower(name)
	case 2: // these signs fold to ASCII, and the dotless i does not
		return strings.NewReplacer("k", "\u212a", "s", "ſ", "S", `\u017f`, "i", "ı", "I", "İ").Replace(name)
	case 3:
		return fmt.Sprintf(`\u%04x%s`, name[0], name[1:])
	case 4:
		return name + pick(g, []string{"_", "-", " ", `\u0000`, "\xff"})
	case 5: // only letters have another case
		spelled := []byte(name)
		spelled[g.IntN(len(spelled))] ^= 0x20
		return string(spelled)
	}
	return name
}

func (g generator) quoted() string {
	text := ""
	for range g.IntN(4) {
		if part := pick(g, texts); g.oneIn(3) || strings.ContainsAny(part, "\"\x00\n") {
			text += pickMostly(g, escapes, badEscapes)
		} else {
			text += part
		}
	}
	return `"` + text + `"`
}
