package records

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestFieldLayoutsAreReadAsByTheLibrary(t *testing.T) {
	layouts := []string{`%k\t%v\n`, `%v,%k\n`, `%t::%k::%v;\n`, "%k→%v\n", `%k\n`, `%k a%v a\n`}
	pieces := []string{"\t", ",", ":", "::", ";", "→", " ", "a", " a", "text"}

	for seed := range uint64(10_000) {
		random := rand.New(rand.NewPCG(seed, 0))
		layout := layouts[random.IntN(len(layouts))]
		line := ""
		for range random.IntN(8) {
			line += pieces[random.IntN(len(pieces))]
		}

		reader, err := kgo.NewRecordReader(strings.NewReader(line+"\n"), layout)
		fields := parseFieldLayout(layout)
		if err != nil || fields == nil {
			t.Fatalf("%s is no field layout: %v", layout, err)
		}

		var got, want kgo.Record
		gotErr, wantErr := fields.parse([]byte(line), &got), reader.ReadRecordInto(&want)
		if (gotErr == nil) != (wantErr == nil) || gotErr == nil && !same(&got, &want) {
			t.Fatalf("seed %d: %q as %s is %+v, %v; want %+v, %v", seed, line, layout, got, gotErr, want, wantErr)
		}
	}
}

func TestOtherLayoutsAreLeftToTheLibrary(t *testing.T) {
	for _, layout := range []string{`>%v\n`, `%p %v\n`, `%k{hex} %v\n`, `%k%%%v\n`, `%k\\%v\n`, `%k%v\n`} {
		if parseFieldLayout(layout) != nil {
			t.Errorf("%s is taken for a field layout", layout)
		}
	}
}
