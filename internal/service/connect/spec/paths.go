package spec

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

// pathUse is a connector's request to use a local file, which need not exist.
type pathUse struct {
	client.File
	// providerPaths are the allowed.paths of the config provider that reads the file. They replace the worker's.
	providerPaths []string
}

// CheckPath returns an error unless the connector may read and write a local file, which need not exist.
func (c *Connector) CheckPath(path string) error {
	return c.checkUse(pathUse{File: client.File{Path: path}})
}

// CheckTrustStore returns an error unless the connector may read the certificates to trust from a local file.
func (c *Connector) CheckTrustStore(path string) error {
	return c.checkUse(pathUse{File: client.File{Path: path, TrustStore: true}})
}

// checkProviderPath checks a file that a config provider reads for the connector.
func (c *Connector) checkProviderPath(path string, providerPaths []string) error {
	return c.checkUse(pathUse{File: client.File{Path: path}, providerPaths: providerPaths})
}

// checkFiles checks the files that one of Kafka's security properties names.
func (c *Connector) checkFiles(name, value string) error {
	for _, file := range client.Files(name, value) {
		if err := c.checkUse(pathUse{File: file}); err != nil {
			return err
		}
	}
	return nil
}

// checkUse is the single check for all paths in a connector's configuration. Without it, anyone who can create a
// connector could read and write all files of the worker's user.
func (c *Connector) checkUse(use pathUse) error {
	if c.trusted {
		return refuseNodeData(use.Path)
	}
	if slices.Contains(strings.Split(filepath.ToSlash(use.Path), "/"), "..") {
		return fmt.Errorf("the path %s contains ..; write it without", use.Path)
	}

	private := c.Worker.privateFiles()
	isShared := func(f client.File) bool { return f.TrustStore && contains(f.Path, use.Path) }
	if use.TrustStore && slices.ContainsFunc(private, isShared) {
		return nil
	}

	if err := refusePrivate(private, use.Path); err != nil {
		return err
	}
	return c.Worker.refuseUnlisted(use)
}

// refuseUnlisted refuses a file outside the allowed directories. It refuses hidden files even in the worker's allowed
// directories, because in a home directory they hold keys and startup scripts.
func (w *Worker) refuseUnlisted(use pathUse) error {
	if len(use.providerPaths) > 0 {
		if len(relativePaths(use.providerPaths, use.Path)) == 0 {
			return fmt.Errorf("connectors may not use %s: it leads outside the provider's allowed.paths; add its target there",
				use.Path)
		}
		return nil
	}

	allowed := w.Config.List("allowed.paths")
	if len(allowed) == 0 {
		return fmt.Errorf("connectors may not use %s: the worker's klamm.connect.allowed.paths is not set; "+
			"list its directory there",
			use.Path)
	}
	if !slices.ContainsFunc(relativePaths(allowed, use.Path), isVisible) {
		return fmt.Errorf("connectors may not use %s: it is hidden, or outside the worker's klamm.connect.allowed.paths (%s); "+
			"add its directory there", use.Path, strings.Join(allowed, ", "))
	}
	return nil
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
