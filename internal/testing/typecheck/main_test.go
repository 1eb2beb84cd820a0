package main

import (
	"strings"
	"testing"
)

func TestFindsWhatBreaksOnOneSystem(t *testing.T) {
	for target, want := range map[string]string{
		"linux/amd64":   "",
		"windows/amd64": "undefined: pageSize",
		"darwin/arm64":  "size_darwin_test.go:3",
	} {
		problems, err := check("testdata/module", target, []string{"./..."})
		if err != nil {
			t.Fatal(err)
		}

		got := strings.Join(problems, "\n")
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}
