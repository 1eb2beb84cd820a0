package serde_test

import (
	"bytes"
	"math"
	"reflect"
	"testing"
	"time"

	"github.com/klamm/klamm/serde"
)

// expectAscending checks that values survive a serde, and that their bytes ascend.
func expectAscending[T any](t *testing.T, s serde.Serde[T], values ...T) (last []byte) {
	t.Helper()
	for _, v := range values {
		data, err := serde.Encode(t.Context(), s, serde.Key("t"), v)
		if err != nil || bytes.Compare(last, data) >= 0 {
			t.Errorf("%v is encoded as %x after %x: %v", v, data, last, err)
		}
		if got, err := s.Decode(t.Context(), serde.Key("t"), data); err != nil || !reflect.DeepEqual(got, v) {
			t.Errorf("%v is decoded as %v: %v", v, got, err)
		}
		last = data
	}
	return last
}

func TestOrderedSerdesSortAsTheirValues(t *testing.T) {
	expectAscending(t, serde.Ordered[int8](), -128, -1, 0, 127)
	expectAscending(t, serde.Ordered[time.Duration](), math.MinInt64, -1, 0, 9, 10, math.MaxInt64)
	expectAscending(t, serde.Ordered[uint64](), 0, 9, 10, math.MaxUint64)
	expectAscending(t, serde.Ordered[float64](), math.Inf(-1), -2, -0.5, 0, 0.5, 2, math.Inf(1))
	expectAscending(t, serde.Time(), time.Time{}, time.Unix(-1, 5).UTC(), time.Unix(0, 0).UTC(), time.Unix(0, 5e8).UTC(),
		time.Unix(1, 0).UTC())
}

func TestPlainWritesTheBytesOfTheUnderlyingType(t *testing.T) {
	type (
		userID string
		count  int32
		blob   []byte
	)
	for want, got := range map[string][]byte{
		"ann":              expectAscending(t, serde.Plain[userID](), "ann"),
		"\x00\x00\x00\x07": expectAscending(t, serde.Plain[count](), 7),
		"raw":              expectAscending(t, serde.Plain[blob](), blob("raw")),
	} {
		if string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
