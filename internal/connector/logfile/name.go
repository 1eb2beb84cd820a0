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

	evident    bool // the name marks a rotated file even if its log is unknown
	besideLog  bool // log exists, so the file has not come from another directory
	behindLink bool // log is a link, and the file is beside its target
}

var compressions = []string{".gz", ".zst", ".bz2", ".xz", ".lz4", ".zip"}

// rotations find the generation in app.log.1, app.log-20260131, app.1.log and app-2026-01-31.0.log. Their groups are what comes
// before it, the generation, and what follows.
var rotations = sync.OnceValue(func() []*regexp.Regexp {
	return []*regexp.Regexp{
		regexp.MustCompile(`^(.+?)[._-](\d[\d._T-]*|old)()$`),
		regexp.MustCompile(`^(.+?)[._-](` + datePattern + `[\d._T-]*)()$`),
		regexp.MustCompile(`^(.+)[._-](\d+)()$`),
		regexp.MustCompile(`^(.+?)[._-](\d{4}-?\d\d-?\d\d[\d._T-]*)(\.\pL+)$`),
		regexp.MustCompile(`^(.*\D)\.(\d+)(\.\pL+)$`),
	}
})

const datePattern = `20\d\d[._-]?(?:0[1-9]|1[0-2])[._-]?[0-3]\d`

var (
	dated = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^` + datePattern) })
	// instanceNumber finds what tells web-01 from web. Rotation adds a dot and a number, or a time.
	instanceNumber = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[_-]\d{1,3}(\D|$)`) })
)

// parseName returns the ways in which a file can belong to a pattern for base names: as rotated from a log that
// matches, and last as such a log itself.
func parseName(path, pattern string) (readings []name) {
	dir, base := filepath.Split(path)
	if strings.HasPrefix(base, ".") && !strings.HasPrefix(pattern, ".") {
		return nil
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

	mayBeLog := matches(plain) || matches(base)

	for _, rotation := range rotations() {
		parts := rotation.FindStringSubmatch(plain)
		if parts == nil || !matches(parts[1]+parts[3]) {
			continue
		}

		stem := parts[1]
		if mayBeLog && !strings.Contains(stem, ".") && instanceNumber().MatchString(plain[len(stem):]) {
			continue
		}

		r := n
		r.log = dir + stem + parts[3]
		r.generation = parts[2]
		r.evident = dated().MatchString(r.generation) || strings.HasSuffix(stem, ".log") && len(r.generation) <= 3
		if !slices.Contains(readings, r) {
			readings = append(readings, r)
		}
	}

	if mayBeLog {
		n.log = dir + plain
		readings = append(readings, n)
	}
	return readings
}

func (n name) rotated() bool { return n.path != n.log }

// related reports whether a file may have come from a log. Rotation can move it to another directory.
func (n name) related(log string) bool {
	return n.log == log || !n.besideLog && filepath.Base(n.log) == filepath.Base(log)
}

// hasKubeletTime reports whether the generation is a time such as 20260131-120000.
func (n name) hasKubeletTime() bool {
	day, clock, _ := strings.Cut(n.generation, "-")
	return n.evident && len(day) == len("20060102") && len(clock) == len("150405")
}

// compareGenerations puts the older one first: the earlier date, or the higher number.
func compareGenerations(a, b string) int {
	const dateBytes = len("20060102")
	if len(a) >= dateBytes && len(b) >= dateBytes {
		return cmp.Compare(a, b)
	}
	return cmp.Or(cmp.Compare(len(b), len(a)), cmp.Compare(b, a))
}
