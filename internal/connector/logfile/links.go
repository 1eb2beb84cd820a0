package logfile

import (
	"io/fs"
	"os"
	"path/filepath"
)

// maxLinks ends a cycle of symbolic links.
const maxLinks = 40

// links knows the rotated files beside the targets of symbolic links.
type links struct {
	targets   map[string]string // by link
	isTarget  map[string]bool
	rotations map[string][]name // by the path that they were rotated from
}

func (f *finder) resolveLinks(matches []match) links {
	l := links{targets: map[string]string{}, isTarget: map[string]bool{}, rotations: map[string][]name{}}
	searched := map[string]bool{}

	for _, m := range matches {
		if !m.isLink {
			continue
		}

		// Warnings must not reveal the names in a forbidden directory.
		path := m.readings[0].path
		target := targetOf(path)
		if !f.allowed.get(target, func() bool { return f.checkPath(target) == nil }) {
			continue
		}
		l.targets[path] = target
		l.isTarget[target] = true

		if dir := filepath.Dir(target); !searched[dir] {
			searched[dir] = true
			l.addRotations(f.matchesIn(dir, "*"))
		}
	}
	return l
}

func (l links) addRotations(matches []match) {
	for _, m := range matches {
		for _, n := range m.readings {
			if n.rotated() {
				l.rotations[n.log] = append(l.rotations[n.log], n)
			}
		}
	}
}

// rotationsOf returns the rotated files of a link's target, as files of the link's log.
func (l links) rotationsOf(link name) (names []name) {
	for _, n := range l.rotations[l.targets[link.path]] {
		if l.isTarget[n.path] {
			continue
		}

		n.log = link.log
		n.besideLog = true
		n.behindLink = true
		names = append(names, n)
	}
	return names
}

// targetOf follows links to a path that need not exist, as it does not in the middle of a rotation.
func targetOf(path string) string {
	for range maxLinks {
		target, err := os.Readlink(path)
		if err != nil {
			break
		}

		if !filepath.IsAbs(target) {
			dir, err := filepath.EvalSymlinks(filepath.Dir(path))
			if err != nil {
				break
			}
			target = filepath.Join(dir, target)
		}
		path = filepath.Clean(target)
	}
	return path
}

func isLink(entry fs.DirEntry) bool { return entry.Type()&fs.ModeSymlink != 0 }
