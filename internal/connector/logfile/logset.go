package logfile

import (
	"path/filepath"
	"slices"
)

// logSet has the logs that exist or have existed. Only they can tell whether worker.1.log is a log or a rotated file.
type logSet struct {
	paths    map[string]bool     // of the files that exist
	patterns map[string][]string // that have found a base name; "" for a log that is gone
}

func newLogSet(matches []match, known []string) logSet {
	s := logSet{paths: map[string]bool{}, patterns: map[string][]string{}}
	for _, m := range matches {
		s.add(m.readings[0].path, m.pattern)
		s.paths[m.readings[0].path] = true
	}

	for _, log := range known {
		if !s.paths[log] {
			s.add(log, "")
		}
	}
	return s
}

func (s logSet) add(path, pattern string) {
	if base := filepath.Base(path); !slices.Contains(s.patterns[base], pattern) {
		s.patterns[base] = append(s.patterns[base], pattern)
	}
}

// choose returns the first reading whose log is known, or else the likeliest.
func (s logSet) choose(m match) name {
	i := slices.IndexFunc(m.readings, func(n name) bool { return n.generation != "" && s.has(n.log, m.pattern) })
	if i < 0 {
		i = slices.IndexFunc(m.readings, func(n name) bool { return n.evident || n.generation == "" })
	}

	n := m.readings[max(i, 0)]
	n.besideLog = s.paths[n.log]
	return n
}

// has also looks where a log is if its rotated files have their own directory: above it, or under another pattern.
func (s logSet) has(log, pattern string) bool {
	dir, base := filepath.Split(log)
	if s.paths[log] || s.paths[filepath.Join(dir, "..", base)] {
		return true
	}
	return slices.ContainsFunc(s.patterns[base], func(other string) bool { return other != pattern })
}
