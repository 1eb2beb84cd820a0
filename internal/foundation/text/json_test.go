package text

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

type plan struct {
	Replicas []int32 `json:"replicas"`
}

func TestAnErrorInJSONNamesTheLineAndTheField(t *testing.T) {
	for in, want := range map[string]string{
		"{\n\"replicas\": [\"1\"]}": "line 2: replicas: expected a whole number, found JSON string",
		"{\n\"replicas\": [],\n}":   "line 3: invalid character '}'",
		`{"replicas":[4294967296]}`: "line 1: replicas: expected a whole number that fits into 32 bits",
		"[]":                        "line 1: expected an object, found JSON array",
		"":                          "line 1: unexpected end",
	} {
		if err := UnmarshalJSON([]byte(in), new(plan)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: %v, want %s", in, err, want)
		}
	}
}

func TestAFieldHasTheSamePathWithEveryGoRelease(t *testing.T) {
	for field, want := range map[string]string{
		"": "", "0": "", "replicas": "replicas", "references.12.v2": "references.v2", "Request.schema": "schema",
	} {
		if got := JSONField(&json.UnmarshalTypeError{Field: field}); got != want {
			t.Errorf("%q gives %q, want %q", field, got, want)
		}
	}
}

func FuzzUnmarshalJSON(f *testing.F) {
	mutate.Add(f, 100, "{\n\"replicas\": [1, 2]\n}")
	f.Fuzz(func(t *testing.T, s string) {
		err := UnmarshalJSON([]byte(s), new(plan))
		if bad, ok := errors.AsType[*LineError](err); err != nil && (!ok || bad.Line < 1 || bad.Line > strings.Count(s, "\n")+1) {
			t.Fatal(err)
		}
	})
}

func TestSavedJSONIsReadAtAnySize(t *testing.T) {
	if testing.Short() {
		t.Skip("writes 256 MiB")
	}

	path := filepath.Join(t.TempDir(), "saved")
	for _, size := range []int{MaxDocument, MaxDocument + 1} {
		if err := os.WriteFile(path, append(bytes.Repeat([]byte{' '}, size-3), "[7]"...), 0o600); err != nil {
			t.Fatal(err)
		}

		var got [1]int
		if err := ReadSavedJSON(path, &got); err != nil || got[0] != 7 {
			t.Errorf("%d bytes: got %v, %v", size, got, err)
		}
	}
}
