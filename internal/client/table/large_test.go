package table

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/klamm/klamm/internal/testing/mutate"
)

// largeRows is enough for several parts.
const largeRows = 3 * partBytes / 40

// largeTable has a header, and a row from line 2 on for each number. other replaces some lines.
func largeTable(other map[int]string) string {
	var b strings.Builder
	b.WriteString("id,text,amount\n")
	for line := 2; line <= largeRows; line++ {
		row, replaced := other[line]
		if !replaced {
			row = fmt.Sprintf(`%d,"some text that has a ""quote""",%d.5`, line, line)
		}
		b.WriteString(row + "\n")
	}
	return b.String()
}

func TestALargeTableKeepsItsOrderAndItsLines(t *testing.T) {
	records, err := Read(largeTable(nil), ReadOptions{Key: "id"})
	if err != nil {
		t.Fatal(err)
	}

	line := 1
	for r := range records {
		line++
		want := fmt.Sprintf(`{"id":%d,"text":"some text that has a \"quote\"","amount":%[1]d.5}`, line)
		if r.Line != line || string(r.Key) != fmt.Sprint(line) || string(r.Value) != want {
			t.Fatalf("line %d is %d, %s, %s", line, r.Line, r.Key, r.Value)
		}
	}
	if line != largeRows {
		t.Errorf("the last line is %d", line)
	}

	for r := range records { // it returns although other rows are being converted
		if r.Line != 2 {
			t.Errorf("the first line is %d", r.Line)
		}
		break
	}
}

func TestAllPartsOfATableDecideTogether(t *testing.T) {
	records, err := Read(largeTable(map[int]string{largeRows: "x,y,z"}), ReadOptions{})
	if err != nil {
		t.Fatal(err)
	}
	for r := range records {
		if !bytes.HasPrefix(r.Value, []byte(`{"id":"`)) {
			t.Fatalf("line %d is %s", r.Line, r.Value)
		}
	}

	notes := ""
	note := func(format string, args ...any) { notes += fmt.Sprintf(format+"\n", args...) }
	faults := map[int]string{5: "5,a", largeRows - 20: "6,b", largeRows - 10: "1,2,3,4", largeRows - 5: "7,c", largeRows: `a"`}

	_, err = Read(largeTable(faults), ReadOptions{Note: note})
	if want := fmt.Sprintf("line %d: the row has 4 cells", largeRows-10); err == nil || !strings.HasPrefix(err.Error(), want) {
		t.Errorf("got %v; want %s", err, want)
	}
	if strings.Count(notes, "\n") != 2 || !strings.HasPrefix(notes, "line 5 has only 2") {
		t.Errorf("the notes are %q", notes)
	}
}

func FuzzCellsAreThoseOfTheLibrary(f *testing.F) {
	mutate.Add(f, 2000, []byte(`{"a":"x\n\ud83d é","b":[1, {"c":null}],"\u0061":-1.5e3,"c":null, "d":{"e":"\""},"e":true} `))

	f.Fuzz(func(t *testing.T, value []byte) {
		var cells fieldCells
		for _, name := range []string{"e", "a", "b", "c", "d"} {
			cells.index(name)
		}
		cells.read([]byte(`{"a":1,"b":"\t","c":3,"other":4}`))

		var fields map[string]json.RawMessage
		isObject := utf8.Valid(value) && json.Unmarshal(value, &fields) == nil && fields != nil
		if cells.read(value) != isObject {
			t.Fatalf("is %s an object? want %t", value, isObject)
		}

		for i, name := range cells.names {
			var want string
			if raw := fields[name]; isObject && raw != nil && json.Unmarshal(raw, &want) != nil {
				var compact bytes.Buffer
				_ = json.Compact(&compact, raw)
				want = compact.String()
			}
			if string(cells.cells[i]) != want {
				t.Fatalf("%s has %q in %s; want %q", value, cells.cells[i], name, want)
			}
			delete(fields, name)
		}
		if isObject && cells.hasOther != (len(fields) > 0) {
			t.Fatalf("%s has the other fields %q", value, fields)
		}
	})
}

func FuzzStringsAreQuotedAsByTheLibrary(f *testing.F) {
	mutate.Add(f, 500, "a <b> \"c\" \\ \b\f\n\x01\x7f é \u2028\u2029 ’")

	f.Fuzz(func(t *testing.T, s string) {
		var want bytes.Buffer
		encoder := json.NewEncoder(&want)
		encoder.SetEscapeHTML(false)
		_ = encoder.Encode(s)

		if got := string(quote(nil, s)) + "\n"; utf8.ValidString(s) && got != want.String() {
			t.Fatalf("%q is %s; want %s", s, got, &want)
		}
	})
}
