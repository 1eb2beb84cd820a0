package bulk

import (
	"bytes"
	"io"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/records"
)

func TestSectionsGiveTheSummaryOfOneRead(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(maxSections))

	random := rand.New(rand.NewPCG(1, 0))
	export := []byte("skipped\n")
	from := int64(len(export))
	for offset := int64(0); len(export) < 3*minSectionBytes+100; offset++ {
		r := kgo.Record{Topic: "t", Partition: random.Int32N(1 + int32(offset/100)), Offset: offset, Key: []byte("k")}
		r.Timestamp = time.UnixMilli(random.Int64N(1 << 40))
		r.Value = bytes.Repeat([]byte("v"), random.IntN(10_000))
		export = records.AppendJSON(export, &r, records.Text, records.Text)
	}
	export = append(export, `{"value":"without a key, a partition and a line ending"}`...)

	i := &importing{resume: true}
	want, err := i.newInput(bytes.NewReader(export[from:]), nil)
	for err == nil {
		_, err = want.next()
	}

	got := i.readSections(t.Context(), bytes.NewReader(export), from, func(int64, int64) {})
	if err != io.EOF || got == nil {
		t.Fatalf("the export was not read: %v", err)
	}
	for _, in := range []*input{got, want} {
		in.lastPart, in.misplaced = nil, ""
	}
	if !reflect.DeepEqual(got.summary, want.summary) || got.topic != "t" {
		t.Errorf("got %+v; want %+v", got.summary, want.summary)
	}

	damaged := slices.Concat(export, []byte("\n{\"valu"))
	if i.readSections(t.Context(), bytes.NewReader(damaged), from, func(int64, int64) {}) != nil {
		t.Error("a damaged export has a summary")
	}
}
