package text

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func TestCSVIsReadAsPeopleSaveIt(t *testing.T) {
	for in, want := range map[string]string{
		"a,1\nb,2":                                `1["a" "1"]2["b" "2"]`,
		" a , 1 \n\n,,\n b,\t2,,\n":               `1["a" "1"]4["b" "2"]`,
		"Offsets, January\na;1,5\nb;2\nc;3":       `1["Offsets, January"]2["a" "1,5"]3["b" "2"]4["c" "3"]`,
		"a\t\t1\n":                                `1["a" "" "1"]`,
		"sep=;\na,b,c;1\n":                        `2["a,b,c" "1"]`,
		"\" a;b;c \", \"x\ny\"\nb,2":              `1[" a;b;c " "x\ny"]3["b" "2"]`,
		"a,1\nb\"c,2":                             `1["a" "1"]line 2: bare "`,
		"a\n" + strings.Repeat(",", MaxCSVLine+1): "line 2: larger than the limit of 1 MiB",
	} {
		got := ""
		for row, err := range Rows(in) {
			if err != nil {
				got += err.Error()
			} else {
				got += fmt.Sprintf("%d%q", row.Line, row.Cells)
			}
		}
		if got != want && !(strings.Contains(want, "line") && strings.HasPrefix(got, want)) {
			t.Errorf("%.50q: %s, want %s", in, got, want)
		}
	}
}

func TestOnlyFormulasAreEscaped(t *testing.T) {
	for cell, want := range map[string]string{
		"=1+1": "'=1+1", "+A1": "'+A1", "-2+3": "'-2+3", "@SUM(A1)": "'@SUM(A1)", "\t=1": "\t'=1", "'=1": "''=1",
		"\x00=1": "\x00'=1", "x;=1;y": "x;'=1;y", "x =1": "x '=1", "a = b - c": "a = b - c", "[1,-2]": "[1,-2]",
		"-1": "-1", "-": "-", "": "", "a=b": "a=b", "'a": "'a",
	} {
		if got := EscapeFormula(cell); got != want {
			t.Errorf("%q: %q, want %q", cell, got, want)
		}
	}
}

func FuzzCSV(f *testing.F) {
	mutate.Add(f, 200, "sep=;\n a ;\"b\"\"\n\";=1\n")
	f.Fuzz(func(t *testing.T, s string) {
		for row, err := range Rows(s) {
			if err == nil && (len(row.Cells) == 0 || row.Line < 1) {
				t.Fatalf("row %v", row)
			}
		}
		if got := UnescapeFormula(EscapeFormula(s)); got != s {
			t.Fatalf("the escaped cell is read as %q", got)
		}
		if strings.Contains(s, "\r") || len(s) > MaxCSVLine/4 {
			return
		}
		var got []string
		for row := range Rows(FormatRow("first", s, "last")) {
			got = append(got, row.Cells...)
		}
		if !slices.Equal(got, []string{"first", s, "last"}) {
			t.Fatalf("the written row is read as %q", got)
		}
	})
}
