package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"path"
	"slices"
)

// ReplaceFile writes a file beside its name, makes it durable, and renames it.
func ReplaceFile(f FS, name string, b []byte) error {
	if err := PutFile(f, name, b, File.Sync); err != nil {
		return err
	}
	return f.SyncDir(path.Dir(name))
}

// PutFile writes a file beside its name, calls written, and renames it.
func PutFile(f FS, name string, b []byte, written func(File) error) error {
	tmp := name + ".tmp"
	if err := f.Remove(tmp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	w, err := f.Create(tmp)
	if err != nil {
		return err
	}
	if _, err = w.WriteAt(b, 0); err == nil {
		err = written(w)
	}
	if cerr := w.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = f.Rename(tmp, name)
	}
	return err
}

// AnySize is the limit of ReadFile for a file whose writer has none. Its content was in memory when it was written.
const AnySize = math.MaxInt

// ReadFile reads a file of at most limit bytes.
func ReadFile(f FS, name string, limit int64) ([]byte, error) {
	r, err := f.Open(name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	n, err := r.Size()
	if err != nil {
		return nil, err
	}
	if n > limit {
		return nil, fmt.Errorf("%s has %d bytes where at most %d belong; restore the file", name, n, limit)
	}
	b := make([]byte, n)
	m, err := r.ReadAt(b, 0)
	if m < len(b) && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return b[:m], nil
}

// HoldsOnlyFiles reports whether dir is known to have no directories.
func HoldsOnlyFiles(f FS, dir string) bool {
	list, err := f.List(dir)
	return err == nil && !slices.ContainsFunc(list, fs.DirEntry.IsDir)
}

// MkdirDurably creates a directory and its parents, and syncs their names.
func MkdirDurably(f FS, dir string) error {
	if err := f.MkdirAll(dir); err != nil {
		return err
	}

	// A process that was killed may have created any of the parents. Others may be read-only, or closed to this user.
	parent := path.Dir(dir)
	for above := parent; above != path.Dir(above); above = path.Dir(above) {
		_ = f.SyncDir(path.Dir(above))
	}
	return f.SyncDir(parent)
}

// RemoveAll removes a file, or a directory and the files in it.
func RemoveAll(f FS, name string) error {
	if list, err := f.List(name); err == nil {
		for _, e := range list {
			if err := f.Remove(path.Join(name, e.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return f.Remove(name)
}

// ReadFull fills b from a position of a file, and returns it. If the file ends before, the error is io.ErrUnexpectedEOF.
func ReadFull(f File, pos int64, b []byte) ([]byte, error) {
	n, err := f.ReadAt(b, pos)
	switch {
	case n == len(b):
		return b, nil
	case err == nil || errors.Is(err, io.EOF):
		return nil, io.ErrUnexpectedEOF
	}
	return nil, err
}
