// Package guide ties the Go code on a page of the manual to code that tests run.
package guide

import (
	"os"
	"regexp"
	"strings"
	"testing"
)

// Quotes checks that each Go block of a page is a passage of one of the files, apart from its spaces.
func Quotes(t *testing.T, page string, files ...string) {
	t.Helper()
	read := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	compact := func(code string) string { return strings.Join(strings.Fields(code), " ") }
	var sources string
	for _, file := range files {
		sources += compact(read(file))
	}
	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(read(page), -1)
	if len(blocks) == 0 {
		t.Errorf("%s has no Go code", page)
	}
	for _, block := range blocks {
		if !strings.Contains(sources, compact(block[1])) {
			t.Errorf("no test runs this part of %s:\n%s", page, block[1])
		}
	}
}
