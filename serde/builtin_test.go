package serde_test

import (
	"reflect"
	"strings"
	"testing"

	"github.com/klamm/klamm/serde"
)

func roundTrip[T any](t *testing.T, v T, want string) {
	t.Helper()
	s := serde.For[T]()
	data, err := serde.Encode(t.Context(), s, serde.Value("t"), v)
	if err != nil || data == nil || string(data) != want {
		t.Errorf("%T %v: %q, %v; want %q", v, v, data, err, want)
	}
	if got, err := s.Decode(t.Context(), serde.Value("t"), data); err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("%T %v: decoded as %v, %v", v, v, got, err)
	}
}

func TestBuiltInTypesHaveKafkasBytes(t *testing.T) {
	roundTrip(t, "", "")
	roundTrip(t, "größe", "größe")
	roundTrip(t, []byte{0, 255}, "\x00\xff")
	roundTrip(t, true, "\x01")
	roundTrip(t, int16(-2), "\xff\xfe")
	roundTrip(t, int32(258), "\x00\x00\x01\x02")
	roundTrip(t, int64(-1), "\xff\xff\xff\xff\xff\xff\xff\xff")
	roundTrip(t, 1, "\x00\x00\x00\x00\x00\x00\x00\x01")
	roundTrip(t, float32(1), "\x3f\x80\x00\x00")
	roundTrip(t, -2.0, "\xc0\x00\x00\x00\x00\x00\x00\x00")
	roundTrip(t, struct{ A int }{1}, `{"A":1}`)
	roundTrip[any](t, "a", `"a"`)
}

func TestANumberOfAnotherSizeIsRefused(t *testing.T) {
	if _, err := serde.For[int64]().Decode(t.Context(), serde.Key("t"), []byte("12")); err == nil || !strings.Contains(err.Error(), "has 8 bytes") {
		t.Error(err)
	}
}
