package sql_test

import (
	"bytes"
	"os"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/sql/sqltest"
)

func readCases(t *testing.T, replacements ...string) []sqltest.Case {
	t.Helper()
	text, err := os.ReadFile("testdata/persistent.json")
	for i := 0; i < len(replacements); i += 2 {
		text = bytes.Replace(text, []byte(replacements[i]), []byte(replacements[i+1]), 1)
	}
	if err != nil {
		t.Fatal(err)
	}
	cases, err := sqltest.ReadCases(text)
	if err != nil {
		t.Fatal(err)
	}
	return cases
}

func TestPersistentQueries(t *testing.T) {
	for _, c := range readCases(t) {
		if _, err := sqltest.Run(t.Context(), c); err != nil {
			t.Errorf("%s: %v", c.Name, err)
		}
	}
}

func TestAWrongExpectationFails(t *testing.T) {
	for _, c := range []struct{ right, wrong, want string }{
		{`"TOTAL": 3.50`, `"TOTAL": 3.5`, `the value is {"TOTAL":3.50} instead of {"TOTAL":3.5}`},
		{`"key": "north", "value": {"TOTAL": 1.50}`, `"key": "south", "value": {"TOTAL": 1.50}`, `the key is "north"`},
		{`"start": 0, "end": 60000`, `"start": 1, "end": 60000`, "the window is from 0 to 60000"},
		{`1.50}, "timestamp": 1000`, `1.50}, "timestamp": 1001`, "the timestamp is 1000"},
		{`WHERE amount > 1`, `WHERE amount > 2`, "ends after 0 records"},
		{`WHERE amount > 1`, `WHERE amount > 0`, "has 3 records instead of 2"},
		{`TOTAL DECIMAL(5, 2)`, `TOTAL DOUBLE`, "has the columns"},
		{`"inputs"`, `"expectedException": {}, "inputs"`, "expects a failure"},
	} {
		if _, err := sqltest.Run(t.Context(), readCases(t, c.right, c.wrong)[0]); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("with %s: got %v, want %s", c.wrong, err, c.want)
		}
	}
}
