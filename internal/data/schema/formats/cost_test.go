package formats_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/data/schema/footprint"
	"github.com/klamm/klamm/internal/data/schema/formats"
	"github.com/klamm/klamm/internal/data/schema/protobuf"
)

// garbageFactor is how much more than its estimate some work may allocate. The estimate is for live memory, and a third to a half
// of what parsers allocate is live at their peak.
const garbageFactor = 3

// measure returns the bytes that f allocates, and those that its result keeps.
func measure(f func() any) (allocated, kept int64) {
	var before, after runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&before)

	result := f()

	runtime.GC()
	runtime.ReadMemStats(&after)
	runtime.KeepAlive(result)
	return int64(after.TotalAlloc - before.TotalAlloc), int64(after.HeapAlloc) - int64(before.HeapAlloc)
}

func TestEstimatesCoverTheCostliestSchemas(t *testing.T) {
	long := strings.Repeat("n", 450)
	fields := func(list string) string { return `{"type":"record","name":"R","fields":[` + list + `]}` }
	enum := "package " + long + ";enum E{" + chain(4000, "a@=@;", "") + "}"

	for format, texts := range map[schema.Type][]string{
		schema.Avro: {
			fields(chain(2000, `{"name":"a@","type":"int"}`, ",")),
			fields(chain(1000, `{"name":"a@","type":["int","long","null","bytes","float"]}`, ",")),
			`{"type":"int","x":[` + chain(20_000, "0", ",") + `]}`,
			`{"type":"int","x":[` + chain(100, nest(190, "[", "", "]"), ",") + `]}`,
			`{"type":"fixed","size":1,"name":"R","namespace":"` + long + long + `","aliases":[` + chain(5000, `"a@"`, ",") + `]}`,
			`{"type":"int","x":"` + strings.Repeat("a", 200_000) + `"}`,
		},
		schema.JSON: {
			`{"allOf":[` + chain(15_000, `{}`, ",") + `]}`,
			`{"allOf":[` + chain(15_000, `true`, ",") + `]}`,
			`{"properties":{` + chain(2000, `"a@":{"type":"string"}`, ",") + `}}`,
			`{"enum":[` + chain(10_000, `@`, ",") + `]}`,
			`{"$id":"http://a/` + strings.Repeat(long, 4) + `/","allOf":[` + chain(2000, `{"\u0024id":"@"}`, ",") + `]}`,
			`{"allOf":[` + chain(100, `{"pattern":"@(a{20}){1,40}"}`, ",") + `]}`,
			`{"allOf":[` + chain(2000, `{"pattern":"^@$"}`, ",") + `]}`,
			`{"patternProperties":{` + chain(500, `"^@\\pL$":{}`, ",") + `}}`,
		},
		schema.Protobuf: {
			chain(4000, `message M@{}`, ""),
			`message M{` + strings.Repeat(";", 50_000) + `}`,
			`syntax="proto3";message M{` + chain(3000, "optional int32 f@=@;", "") + `}`,
			`syntax="proto3";message ` + long + `{` + chain(1500, "map<int32,int32> f@=@;", "") + `}`,
			`message M{reserved ` + chain(5000, "@", ",") + `;}`,
			enum,
			parse(t, schema.Protobuf, enum).(*protobuf.Schema).Serialized(),
		},
	} {
		for _, text := range texts {
			allocated, kept := measure(func() any {
				s, err := formats.Parse(format, text, nil)
				if err != nil {
					t.Fatal(err)
				}

				return []any{s, s.Canonical(), s.Normalized(), s.Resolution()}
			})

			estimate := footprint.Estimate(format, text, nil).Bytes
			t.Logf("%.50s: %d bytes, estimate %d, allocated %d, kept %d", text, len(text), estimate, allocated, kept)
			if kept > estimate || allocated > garbageFactor*estimate {
				t.Errorf("%.50s: the estimate is too low", text)
			}
		}
	}
}

func TestEstimatesCoverTheCostliestComparisons(t *testing.T) {
	records := func(field string) string {
		return "[" + chain(400, `{"type":"record","name":"n@.R","fields":[{"name":"`+field+`@","type":"int"}]}`, ",") + "]"
	}
	objects := func(property string) string {
		return `{"oneOf":[` + chain(400, `{"type":"object","required":["`+property+`@"]}`, ",") + "]}"
	}

	for format, texts := range map[schema.Type][2]string{
		schema.Avro: {records("a"), records("b")},
		schema.JSON: {objects("a"), objects("b")},
	} {
		old, updated := parse(t, format, texts[0]), parse(t, format, texts[1])
		allocated, _ := measure(func() any { return updated.Changes(old, schema.Options{}) })

		estimate := footprint.CompareBytes(footprint.Estimate(format, texts[0], nil), footprint.Estimate(format, texts[1], nil))
		t.Logf("%s: estimate %d, allocated %d", format, estimate, allocated)
		if allocated > garbageFactor*estimate {
			t.Errorf("%s: the estimate is too low", format)
		}
	}
}
