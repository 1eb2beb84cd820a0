package recordcmd

import (
	"encoding/json"
	"path/filepath"
	"strings"

	"github.com/klamm/klamm/internal/client/records"
)

// maxNamedLines is how many invalid lines of a file get a message of their own.
const maxNamedLines = 10

// isJSONLines reports whether a file's name promises a JSON value on each line.
func isJSONLines(name string) bool {
	extension := strings.ToLower(filepath.Ext(name))
	return extension == ".jsonl" || extension == ".ndjson"
}

// lineChecker names the lines of a file that are not JSON.
type lineChecker struct {
	note    func(format string, args ...any)
	invalid int
}

func (c *lineChecker) check(line []byte, position func() string) {
	if records.IsJSON(line) {
		return
	}

	c.invalid++
	if c.invalid <= maxNamedLines {
		reason := json.Unmarshal(line, new(json.RawMessage))
		c.note("%s is not valid JSON, and becomes a record as it is: %v", position(), reason)
	}
}

// finish counts the lines, unless all have been named.
func (c *lineChecker) finish() {
	if c.invalid > maxNamedLines {
		c.note("%d lines are not valid JSON; --dry-run checks a file and writes nothing", c.invalid)
	}
}
