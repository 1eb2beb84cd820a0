package erasing

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/protocol/erasure"
	"github.com/klamm/klamm/internal/protocol/tagged"
)

func TestEverySplitRequestFitsIntoAQuery(t *testing.T) {
	var keys []erasure.Key
	for i := range MaxRecords + 10 {
		keys = append(keys, erasure.Key{
			Digest: erasure.DigestOf([]byte(strconv.Itoa(i))),
			Before: erasure.Record{Offset: math.MaxInt64 - 1, Epoch: math.MaxInt32},
		})
	}

	var parts []erasure.Part
	for i := range int32(2*MaxParts - 1) {
		parts = append(parts, erasure.Part{Partition: 100_000 + i, Keys: erasure.NewKeys(keys[0])})
	}
	parts = append(parts, erasure.Part{Partition: 200_000, Records: erasure.NewSet(erasure.Record{}), Keys: erasure.NewKeys(keys...)})

	split := Split(parts)
	for _, some := range split {
		r := &Request{Name: strings.Repeat("n", 64), Parts: some}
		text, _ := json.Marshal(Query{Erase: r})
		if err := r.Check(200_001); err != nil || len(text) > tagged.MaxQueryBytes {
			t.Errorf("a request has %d bytes, and the error %v", len(text), err)
		}
	}
	if !slices.EqualFunc(erasure.Merge(slices.Concat(split...)), parts, erasure.Part.Equal) {
		t.Error("the requests do not add up to the parts")
	}
}
