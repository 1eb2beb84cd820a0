package mirroring

import "testing"

func FuzzFenceHolds(f *testing.F) {
	f.Add(Fence{Epochs: map[string]int32{"orders": 1}, Exact: true}.Encode())
	f.Fuzz(func(_ *testing.T, value []byte) { FenceHolds(value, func(string) map[string]string { return nil }) })
}

func TestAFenceHoldsOnlyForMirrorTopicsOfItsEpoch(t *testing.T) {
	for _, c := range []struct {
		mirror, epoch string
		exact, holds  bool
	}{
		{"move", "", false, true},
		{"move", "", true, false},
		{"move", "1", true, true},
		{"move", "2", false, false},
		{"", "1", false, false},
	} {
		configs := func(string) map[string]string { return map[string]string{KeyName: c.mirror, KeyEpoch: c.epoch} }
		if FenceHolds(Fence{Epochs: map[string]int32{"orders": 1}, Exact: c.exact}.Encode(), configs) != c.holds {
			t.Errorf("%+v: got the opposite", c)
		}
	}
}
