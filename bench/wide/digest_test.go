package main

import "testing"

func mustDigest(t *testing.T, f format, data string) digest {
	t.Helper()

	d, err := f([]byte(data))
	if err != nil {
		t.Fatal(err)
	}
	return d
}

const (
	firstRecord  = `{"id":1,"price":2.50,"note":"a,\"b\"","at":{"x":1,"y":2}}`
	secondRecord = `{"id":1770000000001,"price":3,"note":null}`
)

func TestDigestIgnoresOrderAndSpelling(t *testing.T) {
	want := mustDigest(t, asJSON, firstRecord+secondRecord)

	tests := []struct {
		name string
		f    format
		data string
	}{
		{"other order", asJSON, secondRecord + "\n" + firstRecord},
		{"array", asJSON, "[" + firstRecord + "," + secondRecord + "]"},
		{"spelling", asJSON, `{"at":{"y":2.0,"x":1},"price":2.5000000001,"id":1,"note":"\u0061,\"b\""} {"id":1770000000001,"price":3e0}`},
		{"CSV", asCSV, "id,price,note,at\n" + `1,2.5,"a,""b""","{""x"": 1, ""y"": 2}"` + "\n1770000000001,3.0,,\n"},
		{"field", inField("v", asJSON), `{"k":1,"v":` + firstRecord + `}{"v":"{\"id\":1770000000001,\"price\":3}"}`},
		{"events", asEvents(asJSON), "event: position\ndata: {}\n\nid: 1\ndata: " + firstRecord + "\n\ndata: " + secondRecord + "\n\n"},
	}
	for _, test := range tests {
		if got := mustDigest(t, test.f, test.data); got != want || got.count != 2 {
			t.Errorf("%s: got %v, want %v", test.name, got, want)
		}
	}
}

func TestDigestNoticesWrongRecords(t *testing.T) {
	const right = `{"a":1,"b":"x"}` + "\n" + `{"a":1770000000001,"b":"y"}` + "\n"

	tests := map[string]string{
		"missing":         `{"a":1,"b":"x"}`,
		"repeated":        `{"a":1,"b":"x"}` + "\n" + `{"a":1,"b":"x"}`,
		"swapped fields":  `{"a":1,"b":"y"}` + "\n" + `{"a":1770000000001,"b":"x"}`,
		"swapped columns": `{"b":1,"a":"x"}` + "\n" + `{"a":1770000000001,"b":"y"}`,
		"last digit":      `{"a":1,"b":"x"}` + "\n" + `{"a":1770000000002,"b":"y"}`,
		"a cent":          `{"a":1.01,"b":"x"}` + "\n" + `{"a":1770000000001,"b":"y"}`,
		"null":            `{"a":1,"b":null}` + "\n" + `{"a":1770000000001,"b":"y"}`,
	}
	for name, wrong := range tests {
		for _, f := range []format{asJSON, asLines} {
			if mustDigest(t, f, wrong) == mustDigest(t, f, right) {
				t.Errorf("%s goes unnoticed", name)
			}
		}
	}
}

func TestDigestRefusesBrokenOutput(t *testing.T) {
	if _, err := asJSON([]byte(firstRecord + `{"id":2,`)); err == nil {
		t.Error("JSON that is cut off has a digest")
	}
	if _, err := asCSV([]byte("a,b\n1\n")); err == nil {
		t.Error("CSV with a short row has a digest")
	}
	if _, err := inField("value", asLines)([]byte(firstRecord)); err == nil {
		t.Error("an object without the field has a digest")
	}
}
