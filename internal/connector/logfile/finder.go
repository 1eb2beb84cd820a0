package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

const (
	// anyDepth is the part of a pattern that stands for any number of directories.
	anyDepth = "**"
	// maxDirectories limits what anyDepth may stand for, because each scan reads them all.
	maxDirectories = 4 * maxFiles
)

var errTooManyDirectories = fmt.Errorf("** matches more than %d directories; begin the pattern further down",
	maxDirectories)

// finder finds the names that belong to patterns.
type finder struct {
	patterns  []string
	checkPath func(path string) error
	refuse    func(path string, err error)

	entries map[string][]fs.DirEntry // by directory, for one scan
	parsed  memo[[2]string, []name]  // by path and pattern
	allowed memo[string, bool]       // by the target of a link
}

// match is a path that belongs to a pattern.
type match struct {
	readings []name
	pattern  string
	isLink   bool
}

// names returns the files of the patterns. known has logs that have existed.
func (f *finder) names(known []string) ([]name, error) {
	f.entries = map[string][]fs.DirEntry{}
	f.parsed.nextScan()
	f.allowed.nextScan()

	matches, err := f.matches()
	if err != nil {
		return nil, err
	}

	logs := newLogSet(matches, known)
	links := f.resolveLinks(matches)

	var names []name
	for _, m := range matches {
		n := logs.choose(m)
		names = append(names, n)
		names = append(names, links.rotationsOf(n)...)
	}
	return names, nil
}

func (f *finder) matches() (matches []match, err error) {
	for _, pattern := range f.patterns {
		dirs, err := f.directories(filepath.Dir(pattern))
		if err != nil {
			return nil, fmt.Errorf("%s: %w", pattern, err)
		}

		for _, dir := range dirs {
			matches = append(matches, f.matchesIn(dir, pattern)...)
		}
	}
	return matches, nil
}

// matchesIn returns the files of a directory that belong to the last part of a pattern.
func (f *finder) matchesIn(dir, pattern string) (matches []match) {
	base := filepath.Base(pattern)
	for _, entry := range f.readDir(dir) {
		if entry.IsDir() {
			continue
		}

		path := filepath.Join(dir, entry.Name())
		readings := f.parsed.get([2]string{path, base}, func() []name { return parseName(path, base) })
		if len(readings) > 0 {
			matches = append(matches, match{readings: readings, pattern: pattern, isLink: isLink(entry)})
		}
	}
	return matches
}

// directories returns the paths that match a pattern, in order. Some may be files.
func (f *finder) directories(pattern string) (dirs []string, err error) {
	if !strings.Contains(pattern, anyDepth) {
		dirs, _ = filepath.Glob(pattern) // checkPatterns has accepted it
		return dirs, nil
	}

	parents, err := f.directories(filepath.Dir(pattern))
	if err != nil {
		return nil, err
	}
	part := filepath.Base(pattern)
	if part == anyDepth {
		return f.descend(parents)
	}

	for _, parent := range parents {
		for _, entry := range f.readDir(parent) {
			if ok, _ := filepath.Match(part, entry.Name()); ok && (entry.IsDir() || isLink(entry)) {
				dirs = append(dirs, filepath.Join(parent, entry.Name()))
			}
		}
	}
	return dirs, nil
}

// descend adds all subdirectories. Like a shell, it leaves out hidden ones, and links, which could form a cycle.
func (f *finder) descend(dirs []string) ([]string, error) {
	isRoot := map[string]bool{}
	for _, dir := range dirs {
		isRoot[dir] = true
	}

	for i := 0; i < len(dirs); i++ {
		for _, entry := range f.readDir(dirs[i]) {
			if !entry.IsDir() || strings.HasPrefix(entry.Name(), ".") {
				continue
			}
			if path := filepath.Join(dirs[i], entry.Name()); !isRoot[path] {
				dirs = append(dirs, path)
			}
		}

		if len(dirs) > maxDirectories {
			return nil, errTooManyDirectories
		}
	}

	slices.Sort(dirs)
	return dirs, nil
}

func (f *finder) readDir(dir string) []fs.DirEntry {
	if entries, ok := f.entries[dir]; ok {
		return entries
	}
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		return nil
	}

	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.refuse(dir, err)
	}
	f.entries[dir] = entries
	return entries
}

// memo keeps results for as long as each scan asks for them.
type memo[K comparable, V any] struct{ current, previous map[K]V }

func (m *memo[K, V]) nextScan() {
	m.previous = m.current
	m.current = make(map[K]V, len(m.previous))
}

func (m *memo[K, V]) get(key K, compute func() V) V {
	value, ok := m.previous[key]
	if !ok {
		value = compute()
	}

	m.current[key] = value
	return value
}
