package cuts

import (
	"errors"
	"reflect"
	"testing"
)

func TestADifferenceHasOnlyWhatHasChanged(t *testing.T) {
	same, grown, deleted, added := Partition{Index: 0}, Partition{Index: 1}, Partition{Index: 2}, Partition{Topic: [16]byte{7}}
	base := &Cut{ID: 1, Partitions: map[Partition]Bounds{same: {1, 2, 3, 1}, grown: {0, 5, 0, 0}, deleted: {}}}
	next := &Cut{ID: 2, Partitions: map[Partition]Bounds{same: {1, 2, 3, 1}, grown: {0, 9, 0, 4}, added: {End: Unknown}}}

	difference, err := Decode(next.Since(base).Encode())
	if err != nil || len(difference.Partitions) != 3 {
		t.Fatalf("got %+v, %v", difference, err)
	}
	if whole, err := difference.Whole(base); err != nil || !reflect.DeepEqual(whole, next) {
		t.Errorf("got %+v, %v", whole, err)
	}
	if _, err := difference.Whole(next); !errors.Is(err, ErrBase) {
		t.Errorf("with another base: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add((&Cut{ID: 1, Partitions: map[Partition]Bounds{{Index: 1}: {1, 2, 3, 1}}}).Encode())
	f.Add(EncodeQuery(5))

	f.Fuzz(func(t *testing.T, b []byte) {
		_, _ = DecodeQuery(b)
		c, err := Decode(b)
		if err != nil {
			return
		}

		if again, err := Decode(c.Encode()); err != nil || !reflect.DeepEqual(again, c) {
			t.Errorf("%+v became %+v, %v", c, again, err)
		}
	})
}
