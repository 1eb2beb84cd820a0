package mirroring

import (
	"bytes"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestAnAppendHasItsDocumentedBytes(t *testing.T) {
	a := Append{Mirror: "west", End: 258, Start: 3}
	want := "\x01\x00\x00\x00\x00\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x03west"
	if got := a.Encode(nil); string(got) != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if got, err := DecodeAppend([]byte(want)); got != a || err != nil {
		t.Errorf("got %+v and %v, want %+v", got, err, a)
	}
}

func TestAFloorOrAnEpochNeedsTheSecondVersion(t *testing.T) {
	const head = "\x02\x00\x00\x00\x00\x00\x00\x00\x09\x00\x00\x00\x00\x00\x00\x00\x00"
	for want, a := range map[string]Append{
		head + "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00west": {Mirror: "west", End: 9, HasFloor: true},
		head + "\xff\xff\xff\xff\xff\xff\xff\xff\x00\x00\x00\x07west": {Mirror: "west", End: 9, Epoch: 7},
	} {
		if got := a.Encode(nil); string(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
		if got, err := DecodeAppend([]byte(want)); got != a || err != nil {
			t.Errorf("got %+v and %v, want %+v", got, err, a)
		}
	}
}

func FuzzDecodeAppend(f *testing.F) {
	mutate.Add(f, 200, Append{Mirror: "west", End: 5, Start: 1 << 40}.Encode(nil))
	mutate.Add(f, 200, Append{Mirror: "west", End: 5, Floor: 3, HasFloor: true, Epoch: 2}.Encode(nil))
	mutate.Add(f, 200, Append{Mirror: "west", End: AnyEnd, Floor: 3, HasFloor: true}.Encode(nil))
	f.Fuzz(func(t *testing.T, value []byte) {
		a, err := DecodeAppend(value)
		if err == nil && (a.End < 0 && a.End != AnyEnd || a.Start < 0 || a.Mirror == "" || !bytes.Equal(a.Encode(nil), value)) {
			t.Errorf("%x is accepted as %+v", value, a)
		}
	})
}
