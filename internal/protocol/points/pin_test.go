package points

import (
	"strings"
	"testing"
)

func TestPinsKeepTheirFormat(t *testing.T) {
	const folder = Folder("c/points/s/")
	for key, want := range map[string]Pin{
		"000000000000007-v1-99-before-2.0.pin": {Point: 7, Name: "before-2.0", UntilMs: 99},
		"000000000000007-v1-0-.pin":            {Point: 7},
	} {
		if got, ok := folder.ParsePin(folder.Pins() + key); !ok || got != want || folder.PinKey(want) != folder.Pins()+key {
			t.Errorf("%s is read as %+v, and written as %s", key, got, folder.PinKey(want))
		}
	}

	if got, ok := folder.ParsePin(folder.Pins() + "000000000000007-v2-1-x.pin"); !ok || got != (Pin{Point: 7}) {
		t.Errorf("a pin of a later format is read as %+v", got)
	}
}

func TestANameIsNeitherAnIdNorATimeNorAPath(t *testing.T) {
	for _, name := range []string{"", "now", "-1h", "20260131-150405.000", "a/b", "a b", "a\n", strings.Repeat("a", 65)} {
		if CheckName(name) == nil {
			t.Errorf("%q is accepted", name)
		}
	}
}

func FuzzParsePin(f *testing.F) {
	const folder = Folder("c/points/s/")
	f.Add("000000000000007-v1-99-name.pin")
	f.Fuzz(func(t *testing.T, key string) {
		pin, ok := folder.ParsePin(folder.Pins() + key)
		if again, _ := folder.ParsePin(folder.PinKey(pin)); ok && again != pin {
			t.Errorf("%+v is read back as %+v", pin, again)
		}
	})
}
