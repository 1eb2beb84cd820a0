package logfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
)

// reopenDelay is the pause before a path that could not be used is tried again.
const reopenDelay = 5 * time.Second

// list brings t.files up to date with the directories. It reports whether no file was moved while it did.
func (t *tracker) list() (stable bool, err error) {
	for path, at := range t.refused {
		if time.Since(at) > 2*reopenDelay {
			delete(t.refused, path)
		}
	}
	for _, f := range t.files {
		f.listed = false
	}

	names, err := t.finder.names(t.knownLogs())
	if err != nil {
		return false, err
	}

	stable = true
	for _, n := range names {
		if at, ok := t.refused[n.path]; ok && time.Since(at) < reopenDelay {
			continue
		}

		err := t.visit(n)
		if errors.Is(err, errMoved) {
			stable = false
		} else if err != nil {
			t.refuse(n.path, err)
		}

		if len(t.files) > maxFiles {
			return false, errTooManyFiles
		}
	}

	for _, f := range t.files {
		if f.listed {
			continue
		}
		info, err := f.handle.Stat()
		if err != nil {
			return false, err
		}
		f.update(info)
	}
	return stable, nil
}

var (
	errMoved        = errors.New("the file was moved")
	errTooManyFiles = fmt.Errorf("more than %d files match, with the rotated ones; "+
		"divide the patterns among several connectors, or remove old files", maxFiles)
)

// visit notes that a file has a name, and opens it if it is new.
func (t *tracker) visit(n name) error {
	info, err := os.Stat(n.path)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Readlink(n.path); err == nil {
			return nil // a link without a target
		}
		return errMoved
	} else if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return errors.New("it is not a regular file")
	}

	f := t.files[idOf(n.path, info)]
	if f == nil && n.compression != "" && isBeingCompressed(n) {
		return nil
	}
	if f == nil {
		if f, err = t.open(n, info); err != nil {
			return err
		}
		t.files[f.id] = f
	}

	// Of the names of one file, the first counts.
	if !f.listed {
		f.name = n
		f.listed = true
		f.update(info)
	}
	return nil
}

// isBeingCompressed reports whether the source of an archive still exists.
func isBeingCompressed(n name) bool {
	_, err := os.Lstat(strings.TrimSuffix(n.path, n.compression))
	return n.generation != "" && err == nil
}

func (t *tracker) open(n name, listed fs.FileInfo) (*file, error) {
	if err := t.env.CheckPath(n.path); err != nil {
		return nil, err
	}

	handle, err := os.Open(n.path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errMoved
	} else if err != nil {
		return nil, err
	}

	// Another file may have taken the name since it was listed and checked.
	if info, err := handle.Stat(); err != nil || !os.SameFile(info, listed) {
		return nil, errors.Join(errMoved, handle.Close())
	}

	f := &file{id: idOf(n.path, listed), handle: handle}
	if n.compression != "" {
		f.archive = &archive{file: handle, compression: n.compression}
	}
	return f, nil
}

// refuse warns about a path that cannot be used, unless the last attempt has done so.
func (t *tracker) refuse(path string, err error) {
	if _, known := t.refused[path]; !known {
		t.warnOfUnreadable(path, err)
	}
	t.refused[path] = time.Now()
}

func (t *tracker) warnOfUnreadable(path string, err error) {
	t.env.Warn("a file or directory cannot be read, so its lines are missing until it can",
		"event", "connect_log_unreadable", "path", path, "error", err.Error())
}
