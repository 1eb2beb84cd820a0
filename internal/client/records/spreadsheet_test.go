package records

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestASpreadsheetNeitherRunsNorChangesACell(t *testing.T) {
	file, err := os.ReadFile("testdata/cells.json")
	if err != nil {
		t.Fatal(err)
	}
	var cases []struct{ Text, Cell string }
	if err := json.Unmarshal(file, &cases); err != nil {
		t.Fatal(err)
	}

	for _, c := range cases {
		if got := textCell([]byte(c.Text)); got != c.Cell {
			t.Errorf("%q becomes %q, want %q", c.Text, got, c.Cell)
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
