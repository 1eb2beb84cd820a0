package logfile

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// name is what a path says about a file.
type name struct {
	path        string
	log         string // the path that the file had before it was rotated
	generation  string // the number or date that rotation has added
	compression string // the extension, such as ".gz"
}

var compressions = []string{".gz", ".zst", ".bz2", ".xz", ".lz4", ".zip"}

// rotations find the generation in app.log.1, app.log-20260131, app.1.log and app-2026-01-31.0.log. Their groups are what comes
// before it, the generation, and what follows.
var rotations = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		regexp.MustCompile(`^(.+?)[._-](\d[\d._T-]*|old)()$`),
		regexp.MustCompile(`^(.+)[._-](\d+)()$`),
		regexp.MustCompile(`^(.+?)[._-](\d{4}-?\d\d-?\d\d[\d._T-]*)(\.\pL+)$`),
		regexp.MustCompile(`^(.*\D)\.(\d+)(\.\pL+)$`),
	}
})

// parseName returns the zero name unless a file is a log whose base name matches a pattern, or was rotated from one.
func parseName(path, pattern string) name {
	dir, base := filepath.Split(path)
	if strings.HasPrefix(base, ".") && !strings.HasPrefix(pattern, ".") {
		return name{}
	}

	matches := func(base string) bool {
		ok, _ := filepath.Match(pattern, base) // checkPatterns has accepted it
		return ok
	}

	n := name{path: path}
	if extension := filepath.Ext(base); slices.Contains(compressions, extension) {
		n.compression = extension
	}
	plain := strings.TrimSuffix(base, n.compression)

	for _, rotation := range rotations() {
		if parts := rotation.FindStringSubmatch(plain); parts != nil && matches(parts[1]+parts[3]) {
			n.log = dir + parts[1] + parts[3]
			n.generation = parts[2]
			return n
		}
	}

	if !matches(plain) && !matches(base) {
		return name{}
	}
	n.log = dir + plain
	return n
}

func (n name) rotated() bool { return n.path != n.log }

// related reports whether a file may have come from a log. Rotation can move it to another directory.
func (n name) related(log string) bool { return filepath.Base(n.log) == filepath.Base(log) }

// compareGenerations puts the older one first: the earlier date, or the higher number.
func compareGenerations(a, b string) int {
	const dateBytes = len("20060102")
	if len(a) >= dateBytes && len(b) >= dateBytes {
		return cmp.Compare(a, b)
	}
	return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(b, a))
}
