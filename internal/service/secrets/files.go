package secrets

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/client"
)

// Files is the single check for all paths in a stored configuration. Without it, anyone who can create a connector or a mirror
// could read and write all files of the service's user.
type Files struct {
	// User is what messages call the configured thing, such as "connector", and Owner what they call the service.
	User, Owner string
	// Allowed are the directories whose files may be used, and AllowedKey is the key that lists them.
	Allowed    []string
	AllowedKey string
	// Reserved is out of reach even there.
	Reserved Reserved
	// SetAside is a directory that the process has made for this use. It is allowed even in the data of a node. It may be empty.
	SetAside string
	// Trusted allows any path outside the data of nodes, because the service's own user has given the configuration.
	Trusted bool
}

// Check returns an error unless a file, which need not exist, may be used.
func (f Files) Check(file client.File) error { return f.check(file, nil) }

// CheckProvided checks a file that a config provider reads. The provider's own allowed.paths replace Allowed.
func (f Files) CheckProvided(path string, providerPaths []string) error {
	return f.check(client.File{Path: path}, providerPaths)
}

// CheckProperty checks the files that one of Kafka's security properties names.
func (f Files) CheckProperty(name, value string) error {
	for _, file := range client.Files(name, value) {
		if err := f.Check(file); err != nil {
			return err
		}
	}
	return nil
}

func (f Files) check(file client.File, providerPaths []string) error {
	path := file.Path
	if !f.Trusted && slices.Contains(strings.Split(filepath.ToSlash(path), "/"), "..") {
		return fmt.Errorf("the path %s contains ..; write it without", path)
	}

	if !f.Trusted && file.TrustStore && f.Reserved.shares(path) {
		return nil
	}

	switch {
	case f.SetAside != "" && len(relativePaths([]string{f.SetAside}, path)) > 0:
		return nil
	case isBelow(dataMarks, path):
		return f.refuse(path, "it is in the data directory of a node; choose another directory")
	case f.Trusted:
		return nil
	case f.Reserved.holds(path):
		return f.refuse(path, "it belongs to the data, the configuration or the keys of a node or the %s; "+
			"give the %s a file of its own in another directory", f.Owner, f.User)
	}
	return f.refuseUnlisted(path, providerPaths)
}

// refuseUnlisted refuses a file outside the allowed directories. It refuses hidden files even in the service's allowed
// directories, because in a home directory they hold keys and startup scripts.
func (f Files) refuseUnlisted(path string, providerPaths []string) error {
	switch {
	case len(providerPaths) > 0:
		if len(relativePaths(providerPaths, path)) == 0 {
			return f.refuse(path, "it leads outside the provider's allowed.paths; add its target there")
		}
	case len(f.Allowed) == 0:
		return f.refuse(path, "the %s's %s is not set; list its directory there", f.Owner, f.AllowedKey)
	case !slices.ContainsFunc(relativePaths(f.Allowed, path), isVisible):
		return f.refuse(path, "it is hidden, or outside the %s's %s (%s); add its directory there",
			f.Owner, f.AllowedKey, strings.Join(f.Allowed, ", "))
	}
	return nil
}

func (f Files) refuse(path, format string, args ...any) error {
	return fmt.Errorf("%ss may not use %s: %s", f.User, path, fmt.Sprintf(format, args...))
}

// isVisible reports whether no part of a relative path is hidden. Kubernetes mounts secrets through names that begin
// with two dots.
func isVisible(relative string) bool {
	isHidden := func(name string) bool { return len(name) > 1 && name[0] == '.' && name[1] != '.' }
	return !slices.ContainsFunc(strings.Split(filepath.ToSlash(relative), "/"), isHidden)
}

// relativePaths returns the target of a path, relative to each of the directories that contain it.
func relativePaths(dirs []string, path string) (found []string) {
	target, err := realPath(path)
	if err != nil {
		return nil
	}

	for _, dir := range dirs {
		root, rootErr := realPath(dir)
		relative, err := filepath.Rel(root, target)
		if rootErr == nil && err == nil && filepath.IsLocal(relative) {
			found = append(found, relative)
		}
	}
	return found
}

// contains reports whether path is outer, or is below it. It compares the files themselves where they exist, because hard links,
// mounts and file systems that ignore case give one file several names.
func contains(outer, path string) bool {
	info, err := os.Stat(outer)
	if err != nil {
		return len(relativePaths([]string{outer}, path)) > 0
	}

	for place := range lineage(path) {
		if other, err := os.Stat(place); err == nil && os.SameFile(info, other) {
			return true
		}
	}
	return false
}

// lineage yields a path and its parents, first as they are written and then with links resolved.
func lineage(path string) iter.Seq[string] {
	written, _ := filepath.Abs(path)
	target, _ := realPath(path)

	return func(yield func(string) bool) {
		for _, place := range slices.Compact([]string{written, target}) {
			for previous := ""; place != previous; previous, place = place, filepath.Dir(place) {
				if !yield(place) {
					return
				}
			}
		}
	}
}

// realPath returns an absolute path without symbolic links, for a file that may not exist yet.
func realPath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}
	resolved, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || filepath.Dir(path) == path {
		return resolved, err
	}
	if _, err := os.Lstat(path); err == nil {
		return "", errors.New("a symbolic link has no target")
	}
	parent, err := realPath(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}
