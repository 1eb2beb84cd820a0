package function_test

import (
	"context"
	"flag"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/process/budget"
	"github.com/klamm/klamm/internal/sql/function"
	"github.com/klamm/klamm/internal/sql/meter"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/internal/testing/race"
)

var allLargest = flag.Bool("largest", false, "use the largest size for every combination of arguments; takes two minutes")

// sample is an argument with its type.
type sample struct {
	name  string
	t     types.Type
	value any
}

// textShape is a large text, and the categories of functions for which it is the worst case.
type textShape struct {
	name, categories, text string
}

// arguments makes the samples of one size.
type arguments struct {
	bytes, elements int
	texts           []textShape
	// fewest takes only the first sample for each parameter.
	fewest bool
}

// argumentsOf returns samples with a share of the largest size that a function can build.
func argumentsOf(share int) arguments {
	a := arguments{bytes: function.MaxResultBytes / share, elements: function.MaxResultBytes / 32 / share}

	repeated := func(unit string) string { return strings.Repeat(unit, (a.bytes-16)/len(unit)) }
	var members strings.Builder
	for i := range a.elements {
		fmt.Fprintf(&members, `"%d":1,`, i)
	}

	a.texts = []textShape{
		{"letters", "", repeated("a")},
		{"invalid bytes", "Text Bytes URLs", repeated("\xff")},
		{"entries", "Text", strings.Repeat("a,", 2*a.elements)},
		{"escapes", "Text", repeated(`\u0041`)},
		{"control characters", "JSON", repeated("\x01")},
		{"an array", "JSON", "[" + strings.Repeat("1,", 2*a.elements-2) + "1]"},
		{"an object", "JSON", "{" + members.String() + `"":1}`},
		{"a URL", "URLs", "http://a/?" + repeated("%41&")},
	}

	return a
}

// samples returns the large and the small arguments for a parameter.
func (a arguments) samples(f *function.Function, p function.Param) (large, small []sample) {
	text, number := types.Of(types.KindString), types.Of(types.KindInt)
	elements := func(n int, element func(int) any) []any {
		array := make([]any, n)
		for i := range array {
			array[i] = element(i)
		}
		return array
	}

	switch kind, _, _ := strings.Cut(p.Type, "<"); kind {
	case "STRING", "JSON", "ANY", "ORDERED", "T", "U":
		for _, shape := range a.texts {
			if shape.categories == "" || strings.Contains(shape.categories, f.Category) {
				large = append(large, sample{shape.name, text, shape.text})
			}
		}
		for _, value := range smallTexts(f, p) {
			small = append(small, sample{fmt.Sprintf("%.20q", value), text, value})
		}
		if kind == "ANY" {
			named := types.ArrayOf(types.StructOf(types.Field{Name: strings.Repeat("n", 100_000), Type: number}))
			structs := slices.Repeat([]any{types.Struct{int32(1)}}, 100_000)
			large = append(large, sample{"structs with a long name", named, structs})
		}
	case "BYTES":
		large = []sample{{"bytes", types.Of(types.KindBytes), []byte(a.texts[1].text)}}
		small = []sample{{"no bytes", types.Of(types.KindBytes), []byte{}}, {"a byte", types.Of(types.KindBytes), []byte{0xff}}}
	case "ARRAY":
		t, element := types.ArrayOf(text), func(i int) any { return fmt.Sprint(i) }
		if strings.Contains(p.Type, "NUMBER") {
			t, element = types.ArrayOf(number), func(i int) any { return int32(i) }
		}
		large = []sample{{"many elements", t, elements(a.elements, element)}}
		small = []sample{{"15 elements", t, elements(15, element)}}
	case "MAP":
		entries := make(types.Map, a.elements/2)
		for i := range entries {
			entries[i] = types.Entry{Key: fmt.Sprint(i), Value: "v"}
		}
		large = []sample{{"many entries", types.MapOf(text, text), entries}}
		small = []sample{{"an entry", types.MapOf(text, text), entries[:1]}}
	case "INTEGER", "NUMBER":
		large = []sample{{"the longest length", number, int32(a.bytes)}, {"the most elements", number, int32(a.elements)}}
		small = []sample{{"1", number, int32(1)}}
	case "BIGINT", "UNIT":
		large = []sample{{"the most elements", types.Of(types.Kind(kind)), int64(a.elements)}}
		small = []sample{{"1", types.Of(types.Kind(kind)), int64(1)}}
	case "DATETIME", "INSTANT":
		small = []sample{{kind, types.Of(types.KindTimestamp), types.Timestamp(1)}}
	case "DECIMAL", "NUMERIC":
		d, _ := types.ParseDecimal(strings.Repeat("9", types.MaxPrecision))
		small = []sample{{"the most digits", d.Type(), d}}
	default:
		values := map[string]any{
			"DOUBLE": 1e308, "BOOLEAN": true, "DATE": types.Date(1), "TIME": types.Time(1), "TIMESTAMP": types.Timestamp(1),
			"INTERVAL": types.Interval{Days: 1},
		}
		if p.Name == "fraction" {
			values[kind] = 0.5
		}
		small = []sample{{kind, types.Of(types.Kind(kind)), values[kind]}}
	}

	return large, small
}

// smallTexts returns the values of a parameter with which a function does the most for its other arguments.
func smallTexts(f *function.Function, p function.Param) []string {
	switch {
	case p.Name == "pattern" && f.Category == "Regular expressions":
		// With many more groups, the offsets of each match, which are garbage at once, would count as if they were kept.
		return []string{"a{16}", "a|" + strings.Repeat("(b)", 10), "(?=a)(a|b)*c", strings.Repeat(`\pL{1000}`, 100)}
	case p.Name == "flags":
		return []string{"g"}
	case p.Name == "replacement" && f.Standard:
		return []string{strings.Repeat(`\&`, 100)}
	case p.Name == "replacement":
		return []string{strings.Repeat("$0", 100)}
	case p.Name == "encoding" || p.Name == "to" && f.Name == "ENCODE":
		return []string{"hex", "ascii", "utf8", "base64"}
	case p.Name == "from" && f.Name == "ENCODE":
		return []string{"utf8"}
	case p.Name == "path":
		return []string{"$"}
	case p.Name == "entry_delimiter":
		return []string{","}
	case strings.Contains(p.Name, "delimiter") || p.Name == "old":
		return []string{"", "a"}
	case p.Name == "padding" || p.Name == "new":
		return []string{"😀"}
	}

	return []string{"a"}
}

// eachCall calls try with each large argument in each place, together with all small ones, and with large ones in all places.
func (a arguments) eachCall(f *function.Function, params []function.Param, try func([]sample)) {
	large, small := make([][]sample, len(params)), make([][]sample, len(params))
	var allLarge []sample
	for i, p := range params {
		if p.Type[0] == '(' {
			small[i] = []sample{{name: "a lambda"}}
		} else {
			large[i], small[i] = a.samples(f, p)
		}

		allLarge = append(allLarge, slices.Concat(large[i], small[i])[0])
	}
	try(allLarge)

	var combine func(place int, chosen []sample)
	combine = func(place int, chosen []sample) {
		i := len(chosen)
		if i == len(params) {
			try(chosen)
			return
		}

		choices := small[i]
		if i == place {
			choices = large[i]
		}
		if a.fewest {
			choices = choices[:min(len(choices), 1)]
		}
		for _, s := range choices {
			combine(place, append(slices.Clip(chosen), s))
		}
	}
	for place := range params {
		combine(place, nil)
	}
}

// resolve returns the call for some samples with its arguments, or nil if they do not fit the function.
func resolve(f *function.Function, params []function.Param, chosen []sample) (*function.Call, []any) {
	args, values := make([]function.Arg, len(chosen)), make([]any, len(chosen))
	for i, s := range chosen {
		args[i], values[i] = function.Arg{Type: s.t, Constant: true, Value: s.value}, s.value
		if signature := params[i].Type; signature[0] == '(' {
			args[i], values[i] = lambdaFor(signature)
		}
	}

	call, err := f.Resolve(args)
	if err != nil {
		return nil, nil
	}
	for i, s := range chosen {
		if args[i].Lambda == nil {
			values[i], _ = types.Cast(s.t, call.Args[i]).Apply(s.value)
		}
	}

	return call, values
}

// lambdaFor returns a lambda that keeps everything, or that returns its first argument.
func lambdaFor(signature string) (function.Arg, function.Lambda) {
	isCondition := strings.HasSuffix(signature, "BOOLEAN")
	arg := function.Arg{Params: strings.Count(signature, ",") + 1, Lambda: func(params []types.Type) (types.Type, error) {
		if isCondition {
			return types.Of(types.KindBoolean), nil
		}
		return params[0], nil
	}}

	return arg, func(first, _, _ any) any {
		if isCondition {
			return true
		}
		return first
	}
}

// invoke makes a call with a budget, and returns the bytes that it has allocated, and whether the budget has refused it.
func invoke(t *testing.T, call *function.Call, values []any, limit int64) (allocated int64, refused bool) {
	ctx := budget.NewContext(context.WithoutCancel(t.Context()), budget.New(limit).Open())

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	defer func() {
		runtime.ReadMemStats(&after)
		allocated = int64(after.TotalAlloc - before.TotalAlloc)

		r := recover()
		if _, refused = r.(*meter.Abort); r != nil && !refused {
			panic(r)
		}
	}()

	var result any
	if call.Kind == function.KindAggregate {
		a, _ := call.Aggregator()
		result, _ = a.Add(nil, values)
	} else if v, err := call.Body(meter.New(ctx, "the call"))(values); err == nil {
		result = v
	}

	if size := types.Size(result); size > 2*function.MaxValueBytes {
		t.Errorf("%s has returned %d MiB", call.Name, size>>20)
	}
	return 0, false
}

// checkCharge makes a call with the budget of a process that has 1 GiB. If it allocates much, a budget that is far too small for
// that has to refuse it, before it has allocated much.
func checkCharge(t *testing.T, f *function.Function, params []function.Param, chosen []sample) (fitted bool) {
	const (
		processBudget = 256 << 20
		// garbage is how many bytes a function may allocate for each that it holds. A slice that grows allocates five
		// times its size.
		garbage = 8
		slack   = 1 << 20
	)

	call, values := resolve(f, params, chosen)
	if call == nil {
		return false
	}

	var names []string
	for _, s := range chosen {
		names = append(names, s.name)
	}
	what := fmt.Sprintf("%s(%s)", f.Name, strings.Join(names, ", "))

	allocated, _ := invoke(t, call, values, processBudget)
	switch {
	case allocated <= slack:
	case f.Kind == function.KindAggregate: // the query charges for its arguments and its state
		if allocated > garbage*int64(types.RowSize(values)) {
			t.Errorf("%s has allocated %d KiB", what, allocated>>10)
		}
	default:
		tight := allocated / garbage
		call, values = resolve(f, params, chosen)
		if early, refused := invoke(t, call, values, tight); !refused || early > allocated*3/4 {
			t.Errorf("%s allocates %d KiB; with a budget of %d KiB it has allocated %d KiB, refused: %v",
				what, allocated>>10, tight>>10, early>>10, refused)
		}
	}

	return true
}

// Each variant gets the largest argument that the limits allow in each place, and in all at once. Charges are in
// proportion to the size, so the many combinations of awkward arguments are smaller, unless -largest is set.
// With -short, all are.
func TestEveryFunctionChargesWhatItAllocates(t *testing.T) {
	if race.Enabled {
		t.Skip("it is slow, and the race detector makes package regexp's pools forget")
	}

	largest := argumentsOf(1)
	sizes := []arguments{largest}
	if !*allLargest {
		sizes[0].fewest = true
		sizes = append(sizes, argumentsOf(16))
	}
	if testing.Short() {
		sizes = []arguments{argumentsOf(64)}
	}

	ksql, _ := functionsOf(function.NewLibrary())
	for _, f := range ksql {
		checkFunction(t, f, sizes)
	}
}

func TestEveryFunctionFromPostgresChargesWhatItAllocates(t *testing.T) {
	if race.Enabled {
		t.Skip("it is slow, and the race detector makes package regexp's pools forget")
	}

	sizes := []arguments{argumentsOf(64)}
	if *allLargest {
		sizes = []arguments{argumentsOf(1)}
	}

	_, standard := functionsOf(function.NewLibrary())
	for _, f := range standard {
		if *allLargest || !strings.HasPrefix(f.Doc, "Another name") {
			checkFunction(t, f, sizes)
		}
	}
}

func checkFunction(t *testing.T, f *function.Function, sizes []arguments) {
	fitted := false
	for _, size := range sizes {
		for _, v := range f.Variants {
			size.eachCall(f, v.Params, func(chosen []sample) { fitted = checkCharge(t, f, v.Params, chosen) || fitted })
		}
	}

	if !fitted {
		t.Errorf("no arguments have fitted %s", f.Name)
	}
}
