package records

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestASpreadsheetNeitherRunsNorChangesACell(t *testing.T) {
	for _, text := range []string{"=1+1", "+1", "-1", "@a", "\tx", "\nx", " =1", "007", "1e5", "12:30", "MARCH1", "true"} {
		if got := textCell([]byte(text)); got != "'"+text {
			t.Errorf("%q becomes %q", text, got)
		}
	}

	form, _ := NewForm(FormOptions{Layout: Spreadsheet, Columns: []string{"id", "a.b", "a.n", "=missing"}})
	r := Decoded{Record: kgo.Record{
		Offset:    7,
		Timestamp: time.UnixMilli(0),
		Key:       []byte{0xff},
		Value:     []byte(`{"id":9007199254740993,"a":{"b":"\u003d1","n":-1.10}}`),
		Headers:   []kgo.RecordHeader{{Key: "k"}},
	}}
	got, err := form.Format(nil, &r)

	want := strings.Join([]string{
		"\ufeff" + `"timestamp","partition","offset","key","value","headers","id","a.b","a.n","'=missing"`,
		`"'1970-01-01T00:00:00.000Z","0","7","base64:/w==","` + strings.ReplaceAll(string(r.Value), `"`, `""`) +
			`","[{""key"":""k"",""value"":null}]","'9007199254740993","'=1","-1.10",""`,
		"",
	}, "\r\n")
	if err != nil || string(got) != want {
		t.Errorf("%v\ngot  %s\nwant %s", err, got, want)
	}
}
