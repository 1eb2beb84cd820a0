package state

import (
	"encoding/binary"
	"fmt"
	"strings"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// guardedFS keeps errors of the file system away from Pebble, which panics after some and retries others while writers wait. A
// failed write fails the database instead. From then on all changes seem to succeed and do nothing, so the directory stays as a
// crash would leave it, and Pebble can be closed.
type guardedFS struct {
	vfs.FS
	health *health
}

// Create implements vfs.FS.
func (fs guardedFS) Create(name string, category vfs.DiskWriteCategory) (vfs.File, error) {
	var f vfs.File
	fs.health.unlessFailed(func() (err error) {
		f, err = fs.FS.Create(name, category)
		return err
	})
	if f == nil {
		return vfs.NewMem().Create("discarded", category)
	}
	return guardedFile{f, fs.health}, nil
}

// Open implements vfs.FS.
func (fs guardedFS) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	f, err := fs.FS.Open(name, opts...)
	if err != nil || !isTable(name) {
		return f, err
	}

	if err := checkTableFormat(f); err != nil {
		_ = f.Close()
		return nil, fs.health.check(fmt.Errorf("%s: %w", name, err))
	}
	return f, nil
}

// OpenDir implements vfs.FS.
func (fs guardedFS) OpenDir(name string) (vfs.File, error) {
	f, err := fs.FS.OpenDir(name)
	if err != nil {
		return nil, err
	}
	return guardedFile{f, fs.health}, nil
}

// Remove implements vfs.FS.
func (fs guardedFS) Remove(name string) error {
	if fs.health.check(nil) != nil {
		return nil
	}
	return fs.FS.Remove(name)
}

// Rename implements vfs.FS.
func (fs guardedFS) Rename(from, to string) error {
	fs.health.unlessFailed(func() error { return fs.FS.Rename(from, to) })
	return nil
}

// Unwrap implements vfs.FS.
func (fs guardedFS) Unwrap() vfs.FS { return fs.FS }

// guardedFile is a file or directory of a guardedFS that may be changed.
type guardedFile struct {
	vfs.File
	health *health
}

// Write implements vfs.File. An error fails the database and is not returned.
func (f guardedFile) Write(p []byte) (int, error) {
	f.health.unlessFailed(func() error {
		_, err := f.File.Write(p)
		return err
	})
	return len(p), nil
}

// Sync implements vfs.File.
func (f guardedFile) Sync() error {
	f.health.unlessFailed(f.File.Sync)
	return nil
}

// SyncData implements vfs.File.
func (f guardedFile) SyncData() error {
	f.health.unlessFailed(f.File.SyncData)
	return nil
}

// SyncTo implements vfs.File.
func (f guardedFile) SyncTo(length int64) (fullSync bool, _ error) {
	f.health.unlessFailed(func() (err error) {
		fullSync, err = f.File.SyncTo(length)
		return err
	})
	return fullSync, nil
}

// Close implements vfs.File.
func (f guardedFile) Close() error {
	_ = f.health.check(f.File.Close())
	return nil
}

func isTable(name string) bool { return strings.HasSuffix(name, ".sst") }

// checkTableFormat checks the format's version at the end of a table. No checksum covers it, and Pebble panics if it
// reads a table in the wrong format.
func checkTableFormat(f vfs.File) error {
	magic, version := sstable.TableFormatPebblev5.AsTuple() // what formatVersion writes
	want := append(binary.LittleEndian.AppendUint32(nil, version), magic...)

	info, err := f.Stat()
	if err != nil {
		return err
	}
	got := make([]byte, len(want))
	if _, err := f.ReadAt(got, max(0, info.Size()-int64(len(got)))); err != nil {
		return err
	}

	if string(got) != string(want) {
		return fmt.Errorf("the table ends with %x instead of %x", got, want)
	}
	return nil
}
