package install

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// location is what one class loader reads: a jar, a folder with jars at any depth, or a folder of class files.
type location struct {
	root  string
	jars  []string
	loose []string // class files and service manifests, which count only if there is no jar
	errs  []error
}

// locate lists the files of a location. It follows links, and takes a missing path as empty.
func locate(root string) location {
	l := location{root: root}
	l.walk(root, map[string]bool{})
	if len(l.jars) > 0 {
		l.loose = nil
	}
	return l
}

// locatePlugins returns the plugins in the entries of a plugin.path.
func locatePlugins(pluginPath []string) (plugins []location, err error) {
	for _, dir := range pluginPath {
		if info, statErr := os.Stat(dir); statErr == nil && !info.IsDir() {
			plugins = append(plugins, locate(dir))
			continue
		}

		entries, readErr := os.ReadDir(dir)
		if !errors.Is(readErr, fs.ErrNotExist) {
			err = errors.Join(err, readErr)
		}
		for _, entry := range entries {
			plugins = append(plugins, locate(filepath.Join(dir, entry.Name())))
		}
	}
	return plugins, err
}

// Stamp returns a text that changes when a jar that Scan would read is added, replaced or removed. It opens no file.
func Stamp(pluginPath, classPath []string) string {
	locations, err := locatePlugins(pluginPath)
	for _, entry := range classPath {
		locations = append(locations, locate(entry))
	}

	hash := sha256.New()
	fmt.Fprintln(hash, err)
	for _, l := range locations {
		for _, path := range slices.Concat(l.jars, l.loose) {
			if info, err := os.Stat(path); err == nil {
				fmt.Fprintln(hash, path, info.Size(), info.Mode(), info.ModTime().UnixNano())
			}
		}
	}
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

func (l *location) walk(path string, visited map[string]bool) {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		l.errs = append(l.errs, err)
	case info.IsDir():
		if err := l.walkFolder(path, visited); err != nil {
			l.errs = append(l.errs, err)
		}
	case !info.Mode().IsRegular():
	case hasSuffix(path, ".jar", ".zip"):
		l.jars = append(l.jars, path)
	case hasSuffix(path, ".class") || strings.Contains(filepath.ToSlash(path), servicesDir):
		l.loose = append(l.loose, path)
	}
}

func (l *location) walkFolder(dir string, visited map[string]bool) error {
	resolved, err := filepath.EvalSymlinks(dir)
	if err != nil || visited[resolved] {
		return err
	}
	visited[resolved] = true

	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		l.walk(filepath.Join(dir, entry.Name()), visited)
	}
	return err
}
