package spec

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// CheckPath returns an error unless the connector may use a local file, which need not exist. Whoever can create a connector could
// otherwise read and write all files of the worker's user. Hidden files stay out of reach even in an allowed directory, because in a
// home directory they hold keys and startup scripts.
func (c *Connector) CheckPath(path string) error {
	if c.trusted {
		return nil
	}
	allowed := c.Worker.Config.List("allowed.paths")
	if len(allowed) == 0 {
		return fmt.Errorf("connectors may not use %s: the worker's klamm.connect.allowed.paths is not set; list its directory there", path)
	}
	if slices.Contains(strings.Split(filepath.ToSlash(path), "/"), "..") {
		return fmt.Errorf("the path %s contains ..; write it without", path)
	}
	target, err := realPath(path)
	for _, dir := range allowed {
		root, rootErr := realPath(dir)
		relative, relErr := filepath.Rel(root, target)
		if errors.Join(err, rootErr, relErr) == nil && (relative == "." || !strings.Contains("/"+filepath.ToSlash(relative), "/.")) {
			return nil
		}
	}
	return fmt.Errorf("connectors may not use %s: it is hidden, or outside the worker's klamm.connect.allowed.paths (%s); "+
		"add its directory there", path, strings.Join(allowed, ", "))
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
