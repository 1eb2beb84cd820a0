package transform_test

import (
	"strings"
	"testing"
)

func TestTextIsConvertedRightlyOrRefused(t *testing.T) {
	for _, c := range []struct{ text, class, setting, want string }{
		{"yes", "Cast", "spec=v:boolean", `"v":true`},
		{"1", "Cast", "spec=v:boolean", `"v":true`},
		{" TRUE", "Cast", "spec=v:boolean", `"v":true`},
		{"N", "Cast", "spec=v:boolean", `"v":false`},
		{"n/a", "Cast", "spec=v:boolean", "field v: the string is no boolean"},
		{"1e39", "Cast", "spec=v:float32", "field v: the string is no number"},
		{"01/31/2026", "TimestampConverter", "format=MM/dd/yyyy", `"v":1769817600000`},
		{"31/01/2026", "TimestampConverter", "format=MM/dd/yyyy", "field v: the text does not match"},
		{"02/30/2026", "TimestampConverter", "format=MM/dd/yyyy", "out of range"},
		{"24:00", "TimestampConverter", "format=HH:mm", `"v":86400000`},
		{"01.123456", "TimestampConverter", "format=ss.SSSSSS", "out of range"},
	} {
		settings := []string{c.setting}
		if c.class == "TimestampConverter" {
			settings = append(settings, "field=v", "target.type=unix")
		}

		got, err := apply(t, `{"schema":null,"payload":{"v":"`+c.text+`"}}`, c.class+"$Value", settings)
		if err != nil {
			got = err.Error()
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("%q with %s: got %s, want %s", c.text, c.setting, got, c.want)
		}
	}
}
