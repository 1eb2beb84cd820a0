package commitlog

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

// caseFS makes the names of partitions case-sensitive in a log directory whose file system ignores case. A partition
// has its usual directory, unless one that differs only in case has it already. Then it gets the first alias that is
// free: Orders+0, Orders++0, and so on. Users of caseFS only see the usual names.
type caseFS struct {
	disk.FS
	root string
	fold func(string) string // maps the names that the file system takes for the same one to one of them

	mu sync.Mutex // guards owners
	// owners has, by a folded name, the partition that has the usual directory and each alias, or "".
	owners map[string][]string
}

// alias returns the n-th name for a partition's directory. The usual one is number 0. No topic has a plus in its name.
func alias(name string, n int) string {
	if n == 0 {
		return name
	}
	i := strings.LastIndexByte(name, '-')
	return name[:i] + strings.Repeat("+", n) + name[i+1:]
}

// parseAlias is the inverse of alias. ok is false if dir is not the directory of a partition.
func parseAlias(dir string) (name string, n int, ok bool) {
	n = strings.Count(dir, "+")
	if name = dir; n > 0 {
		name = strings.Replace(dir, strings.Repeat("+", n), "-", 1)
	}
	_, ok = layout.ParseDir(name)
	return name, n, ok && alias(name, n) == dir
}

// caseSensitive returns a file system on which the partitions in the log directory root are case-sensitive. That is f
// itself if it respects case, unless the directory was copied from one that does not.
func caseSensitive(f disk.FS, root string) (disk.FS, error) {
	list, err := f.List(root)
	if err != nil {
		return nil, err
	}
	aliased := slices.ContainsFunc(list, func(e fs.DirEntry) bool {
		_, n, ok := parseAlias(e.Name())
		return ok && n > 0
	})
	c := &caseFS{FS: f, root: path.Clean(root), fold: strings.ToLower, owners: map[string][]string{}}
	switch _, err := f.Stat(path.Join(root, strings.ToUpper(layout.MetaFile))); {
	case err == nil:
	case !errors.Is(err, fs.ErrNotExist):
		return nil, err
	case aliased:
		c.fold = func(name string) string { return name }
	default:
		return f, nil
	}
	for _, e := range list {
		if name, n, ok := parseAlias(e.Name()); ok {
			c.setOwner(name, n)
		}
	}
	return c, nil
}

// setOwner notes that a partition has its n-th alias. mu is held.
func (c *caseFS) setOwner(name string, n int) {
	key := c.fold(name)
	for len(c.owners[key]) <= n {
		c.owners[key] = append(c.owners[key], "")
	}
	c.owners[key][n] = name
}

// split returns the partition that a path belongs to, or "", and the name of the file in the partition's directory.
func (c *caseFS) split(p string) (name, file string) {
	p = path.Clean(p)
	if path.Dir(p) != c.root {
		p, file = path.Dir(p), path.Base(p)
	}
	if _, ok := layout.ParseDir(path.Base(p)); !ok || path.Dir(p) != c.root {
		return "", ""
	}
	return path.Base(p), file
}

// find returns the real path of p. It fails for a partition without a directory, whose path may lead to another one's.
func (c *caseFS) find(p string) (string, error) {
	name, file := c.split(p)
	if name == "" {
		return p, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := slices.Index(c.owners[c.fold(name)], name)
	if n < 0 {
		return "", &fs.PathError{Op: "find", Path: p, Err: fs.ErrNotExist}
	}
	return path.Join(c.root, alias(name, n), file), nil
}

// claim returns the real path of p, and reserves one if p is the new directory of a partition.
func (c *caseFS) claim(p string) (string, error) {
	name, file := c.split(p)
	if actual, err := c.find(p); err == nil || file != "" {
		return actual, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n := slices.Index(append(c.owners[c.fold(name)], ""), "")
	if len(alias(name, n)) > layout.MaxName {
		return "", fmt.Errorf("%w: too many topics differ from %s only in case; choose another name", fs.ErrExist, name)
	}
	c.setOwner(name, n)
	return path.Join(c.root, alias(name, n)), nil
}

// release frees the name of p if that was the directory of a partition.
func (c *caseFS) release(p string) {
	name, file := c.split(p)
	if name == "" || file != "" {
		return
	}
	key := c.fold(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	owners := c.owners[key]
	if n := slices.Index(owners, name); n >= 0 {
		owners[n] = ""
	}
	if strings.Join(owners, "") == "" {
		delete(c.owners, key)
	}
}

// atRealPath calls f with the real path of p.
func atRealPath[T any](c *caseFS, p string, f func(string) (T, error)) (result T, err error) {
	if p, err = c.find(p); err != nil {
		return result, err
	}
	return f(p)
}

// Create implements disk.FS.
func (c *caseFS) Create(p string) (disk.File, error) { return atRealPath(c, p, c.FS.Create) }

// Open implements disk.FS.
func (c *caseFS) Open(p string) (disk.File, error) { return atRealPath(c, p, c.FS.Open) }

// Stat implements disk.FS.
func (c *caseFS) Stat(p string) (fs.FileInfo, error) { return atRealPath(c, p, c.FS.Stat) }

// SyncDir implements disk.FS.
func (c *caseFS) SyncDir(p string) error {
	actual, err := c.find(p)
	if err != nil {
		return err
	}
	return c.FS.SyncDir(actual)
}

// MkdirAll implements disk.FS.
func (c *caseFS) MkdirAll(p string) error {
	actual, err := c.claim(p)
	if err != nil {
		return err
	}
	return c.FS.MkdirAll(actual)
}

// Remove implements disk.FS.
func (c *caseFS) Remove(p string) error {
	actual, err := c.find(p)
	if err == nil {
		err = c.FS.Remove(actual)
	}
	if err == nil {
		c.release(p)
	}
	return err
}

// Rename implements disk.FS.
func (c *caseFS) Rename(oldpath, newpath string) error {
	from, err := c.find(oldpath)
	if err != nil {
		return err
	}
	to, err := c.claim(newpath)
	if err == nil {
		err = c.FS.Rename(from, to)
	}
	if err == nil {
		c.release(oldpath)
	}
	return err
}

// List implements disk.FS.
func (c *caseFS) List(p string) ([]fs.DirEntry, error) {
	list, err := atRealPath(c, p, c.FS.List)
	if err != nil || path.Clean(p) != c.root {
		return list, err
	}
	for i, e := range list {
		if name, n, ok := parseAlias(e.Name()); ok && n > 0 {
			list[i] = renamedEntry{e, name}
		}
	}
	slices.SortFunc(list, func(a, b fs.DirEntry) int { return strings.Compare(a.Name(), b.Name()) })
	return list, nil
}

// renamedEntry is an alias under the partition's usual name.
type renamedEntry struct {
	fs.DirEntry
	name string
}

// Name implements fs.DirEntry.
func (e renamedEntry) Name() string { return e.name }
