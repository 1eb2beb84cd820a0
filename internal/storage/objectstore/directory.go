package objectstore

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	// unfinishedDir holds the files that are being written. No key can name it.
	unfinishedDir = ".unfinished"
	// abandonedAfter is the age at which an unfinished file is taken for the remains of a crash.
	abandonedAfter = 24 * time.Hour
	// copyBytes is how much a write copies between two looks at its context.
	copyBytes = 256 << 10
	// maxRenames limits the attempts to move a file into a directory that deletions keep removing.
	maxRenames = 100
)

// Directory is a [Store] with a file for each object. Several processes may share it.
type Directory struct {
	root, prefix string
	fs           disk.FS
	mode         fs.FileMode // of new directories, before the umask; files lack the right to execute
	tidy         sync.Once
}

// NewDirectory returns the store in root, whose keys all get a prefix. Like a bucket, root must exist when it is used:
// if the store created it, a missing mount would look like an empty store.
func NewDirectory(root, prefix string) *Directory {
	return &Directory{root: filepath.Clean(root), prefix: prefix, fs: disk.OS(), mode: 0o700}
}

// NewSharedDirectory is like [NewDirectory] for files that other programs read. Only the umask and the permissions of root keep
// other users out.
func NewSharedDirectory(root string) *Directory {
	return &Directory{root: filepath.Clean(root), fs: disk.OS(), mode: 0o777}
}

// String names the store.
func (d *Directory) String() string { return "the directory " + d.path("") }

// Put implements [Store].
func (d *Directory) Put(ctx context.Context, key string, body io.ReaderAt, size int64) error {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return d.fail(Write, key, err)
	}

	return d.write(ctx, key, body, size, os.Rename)
}

// GetRange implements [Store].
func (d *Directory) GetRange(ctx context.Context, key string, offset int64, into []byte) error {
	if err := cmp.Or(ctx.Err(), checkRange(key, offset)); err != nil {
		return d.fail(Read, key, err)
	}
	file, size, err := d.open(key)
	if err != nil {
		return d.fail(Read, key, err)
	}
	defer file.Close()

	if int64(len(into)) > size-offset {
		return d.fail(Read, key, tooShort(offset, len(into)))
	}
	if _, err := file.ReadAt(into, offset); err != nil {
		return d.fail(Read, key, err)
	}
	return nil
}

// Get implements [Store].
func (d *Directory) Get(ctx context.Context, key string, limit int64) ([]byte, error) {
	if err := cmp.Or(ctx.Err(), checkKey(key)); err != nil {
		return nil, d.fail(Read, key, err)
	}
	file, size, err := d.open(key)
	if err != nil {
		return nil, d.fail(Read, key, err)
	}
	defer file.Close()

	if size > limit {
		return nil, d.fail(Read, key, tooLarge(limit))
	}
	data := make([]byte, size)
	if _, err := io.ReadFull(file, data); err != nil {
		return nil, d.fail(Read, key, err)
	}
	return data, nil
}

// List implements [Store].
func (d *Directory) List(ctx context.Context, prefix string, visit func(Object) error) error {
	if err := cmp.Or(checkPrefix(prefix), d.checkRoot()); err != nil {
		return d.fail(List, prefix, err)
	}
	folder, _ := path.Split(d.prefix + prefix)
	return d.walk(ctx, folder, prefix, visit)
}

// Delete implements [Store].
func (d *Directory) Delete(ctx context.Context, key string) error {
	if err := cmp.Or(ctx.Err(), checkKey(key), d.checkRoot()); err != nil {
		return d.fail(Delete, key, err)
	}
	name := d.path(key)
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		return nil
	}
	if err := os.Remove(name); err != nil && !isMissing(err) {
		return d.fail(Delete, key, err)
	}

	for dir := filepath.Dir(name); dir != d.root; dir = filepath.Dir(dir) {
		if syscall.Rmdir(dir) != nil { // it is not empty
			break
		}
	}
	return nil
}

func (d *Directory) path(key string) string {
	return filepath.Join(d.root, filepath.FromSlash(d.prefix+key))
}

func (d *Directory) checkRoot() error {
	info, err := os.Stat(d.root)
	if isMissing(err) || err == nil && !info.IsDir() {
		return fmt.Errorf("%w: %s is not a directory", ErrNoBucket, d.root)
	}
	return err
}

func (d *Directory) open(key string) (*os.File, int64, error) {
	file, err := os.Open(d.path(key))
	if isMissing(err) {
		return nil, 0, cmp.Or(d.checkRoot(), ErrNotFound)
	}
	if err != nil {
		return nil, 0, err
	}

	info, err := file.Stat()
	if err != nil || info.IsDir() {
		file.Close()
		return nil, 0, cmp.Or(err, ErrNotFound)
	}
	return file, info.Size(), nil
}

// write prepares a file, and has rename give it the name of the key.
func (d *Directory) write(
	ctx context.Context, key string, body io.ReaderAt, size int64, rename func(from, to string) error,
) error {
	file, err := d.createUnfinished()
	if err != nil {
		return d.fail(Write, key, err)
	}
	err = cmp.Or(fill(ctx, file, body, size), file.Close())
	if err == nil {
		err = d.publish(file.Name(), d.path(key), rename)
	}
	if err != nil {
		_ = os.Remove(file.Name()) // or a later process does
		return d.fail(Write, key, err)
	}
	return nil
}

func (d *Directory) createUnfinished() (*os.File, error) {
	if err := d.checkRoot(); err != nil {
		return nil, err
	}
	dir := filepath.Join(d.root, unfinishedDir)
	if err := os.Mkdir(dir, d.mode); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}

	d.tidy.Do(func() { removeAbandoned(dir) })
	return os.OpenFile(filepath.Join(dir, rand.Text()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, d.mode&0o666)
}

// removeAbandoned removes what crashed processes left in dir. What it cannot remove only takes up space.
func removeAbandoned(dir string) {
	entries, _ := os.ReadDir(dir)
	for _, e := range entries {
		if info, err := e.Info(); err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, e.Name()))
		}
	}
}

// fill copies body to file, and makes it durable.
func fill(ctx context.Context, file *os.File, body io.ReaderAt, size int64) error {
	content := io.NewSectionReader(body, 0, size)
	buffer := make([]byte, min(size, copyBytes))
	for left := size; left > 0; left -= copyBytes {
		if err := ctx.Err(); err != nil {
			return err
		}
		part := buffer[:min(left, copyBytes)]
		if _, err := io.ReadFull(content, part); err != nil {
			return fmt.Errorf("read its content: %w", err)
		}
		if _, err := file.Write(part); err != nil {
			return err
		}
	}
	return file.Sync()
}

// publish gives a finished file its name, and makes the name durable.
func (d *Directory) publish(unfinished, name string, rename func(from, to string) error) error {
	var err error
	for range maxRenames { // a deletion removes the directory if it finds it empty
		err = os.MkdirAll(filepath.Dir(name), d.mode)
		if err == nil {
			err = rename(unfinished, name)
		}
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrExist) {
			break
		}
	}

	// Another writer may have created a directory and not synced its parent yet, so all of them are synced.
	for dir := name; err == nil && dir != d.root; {
		dir = filepath.Dir(dir)
		err = d.fs.SyncDir(dir)
	}
	return err
}

// walk visits the objects with a prefix in folder, which is relative to the root, and empty or ends with a slash.
func (d *Directory) walk(ctx context.Context, folder, prefix string, visit func(Object) error) error {
	entries, err := os.ReadDir(filepath.Join(d.root, filepath.FromSlash(folder)))
	if isMissing(err) {
		return nil
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return d.fail(List, prefix, err)
	}

	slices.SortFunc(entries, func(a, b fs.DirEntry) int { return strings.Compare(keyPart(a), keyPart(b)) })
	for _, e := range entries {
		name := folder + keyPart(e)
		if strings.HasPrefix(e.Name(), ".") || !strings.HasPrefix(name, d.prefix+prefix) {
			continue
		}
		if e.IsDir() {
			if err := d.walk(ctx, name, prefix, visit); err != nil {
				return err
			}
			continue
		}

		info, err := e.Info()
		if isMissing(err) {
			continue
		}
		if err != nil {
			return d.fail(List, prefix, err)
		}
		if err := visit(Object{Key: name[len(d.prefix):], Size: info.Size(), Modified: info.ModTime()}); err != nil {
			return err
		}
	}
	return nil
}

// keyPart returns what an entry adds to the keys at and below it.
func keyPart(e fs.DirEntry) string {
	if e.IsDir() {
		return e.Name() + "/"
	}
	return e.Name()
}

func isMissing(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)
}

func (d *Directory) fail(op Operation, key string, reason error) error {
	e := &Error{Store: d.String(), Operation: op, Key: key, Reason: reason, Remedy: objectRemedy(reason)}
	switch {
	case errors.Is(reason, ErrNoBucket):
		e.Remedy = "create or mount it, or correct rsm.config.storage.root"
	case errors.Is(reason, fs.ErrPermission):
		e.Reason = fmt.Errorf("%w: %w", ErrDenied, reason)
		e.Remedy = "let the server's user read and write the directory"
	case errors.Is(reason, syscall.ENOSPC):
		e.Remedy = "make room on the directory's disk"
	}
	return e
}
