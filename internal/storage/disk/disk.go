// Package disk is how Klamm uses files. There are three implementations: the
// operating system's files, a memory disk for tests that can lose power, tear
// writes and run full, and a memory disk for data that nobody needs to keep.
//
// It also knows how much memory and how many file descriptors the process may use.
package disk

import (
	"errors"
	"io/fs"
)

// FS is a file system. Paths use slashes, and are absolute or relative to the
// process's directory. Errors wrap fs.ErrNotExist or fs.ErrExist if that is the reason.
type FS interface {
	// Create makes a file for reading and writing; it fails with fs.ErrExist if the file exists.
	Create(path string) (File, error)
	// Open opens an existing file for reading and writing.
	Open(path string) (File, error)
	// Remove deletes a file or an empty directory.
	Remove(path string) error
	// Rename renames a file or directory, and replaces newpath if it exists.
	Rename(oldpath, newpath string) error
	// MkdirAll creates a directory and its parents with mode 0700.
	MkdirAll(path string) error
	// List returns the entries of a directory, sorted by name.
	List(path string) ([]fs.DirEntry, error)
	// Stat returns size and times of a path.
	Stat(path string) (fs.FileInfo, error)
	// SyncDir makes creations, renames and removals in a directory durable.
	SyncDir(path string) error
	// SyncAll makes everything durable that was written to the file system of path (syncfs).
	// It returns errors.ErrUnsupported unless that is known to work there.
	SyncAll(path string) error
	// CacheID identifies the page cache of path's file system. As long as it stays the same, what was written can be
	// read, synced or not. A reboot changes it, and so does a new mount. It is empty where the system does not tell.
	CacheID(path string) string
	// Free returns the size of path's file system, and how many bytes of it this process can still use. Both are 0 if the
	// file system reports no size, as ramfs does.
	Free(path string) (total, free int64, err error)
	// SectorSize returns the physical sector size of path's disk: a power of two from MinSectorSize to MaxSectorSize. The disk
	// rewrites a whole sector to change a part of it, so a power failure may destroy the rest too.
	SectorSize(path string) int
	// Lock locks an existing directory for its caller alone, also against others in this process.
	// The error names the process that holds the lock, if that is known.
	Lock(dir string) (Unlocker, error)
}

// Unlocker releases a lock.
type Unlocker interface{ Unlock() error }

// File is an open file. Reads and writes at different offsets may run at the same time.
type File interface {
	// ReadAt is io.ReaderAt.
	ReadAt(p []byte, off int64) (int, error)
	// WriteAt is io.WriterAt: a short write returns how much was written and the error (ErrFull when the disk is).
	WriteAt(p []byte, off int64) (int, error)
	// WriteVecAt writes the pieces one after another, starting at off, with one system call if possible.
	WriteVecAt(pieces [][]byte, off int64) (int, error)
	// Truncate sets the size.
	Truncate(size int64) error
	// Allocate reserves space for [off, off+n), and extends the file unless keepSize is set. It returns
	// errors.ErrUnsupported if the system cannot do that.
	Allocate(off, n int64, keepSize bool) error
	// Sync makes the file's bytes durable (fdatasync). After an error it is unknown what is on the disk, and
	// Sync must not be called again.
	Sync() error
	// Size returns the length.
	Size() (int64, error)
	// Name returns the path it was opened by.
	Name() string
	// Gone reports whether Name no longer leads to this file: the file or a directory above it was
	// removed, renamed, replaced or unmounted. It is false if the system cannot tell.
	Gone() bool
	// Close closes the file.
	Close() error
}

// Sender is a File whose bytes can go from the page cache to a socket.
type Sender interface {
	// SendTo sends up to n bytes from off on to the socket with a descriptor (sendfile), and returns how
	// many went. The error is EAGAIN when a socket that does not block takes no more.
	SendTo(socket uintptr, off int64, n int) (int, error)
}

// WriteBacker is a File that can write a part of its dirty pages.
type WriteBacker interface {
	// WriteBack hands n bytes from off on to the disk, and waits until it has them (sync_file_range). They are not
	// durable before Sync. After an error other than errors.ErrUnsupported, Sync fails too.
	WriteBack(off, n int64) error
	// StartWriteBack begins a WriteBack and does not wait, so that the disk can write several files at a time. The next WriteBack
	// or Sync reports an error.
	StartWriteBack(off, n int64)
}

// PrefixSyncer is a File that can be synced in part.
type PrefixSyncer interface {
	// SyncPrefix is Sync for the first n bytes, where n is positive and below 2 GiB. It need not write what follows.
	SyncPrefix(n int64) error
}

// Loader is a File that knows what the page cache has of it.
type Loader interface {
	// Cached reports whether n bytes from off on can be read without the disk. It is true if the system cannot tell.
	Cached(off, n int64) bool
	// Load reads n bytes from off on into the page cache, and no more. It returns when they are there, or cannot be read.
	Load(off, n int64)
}

// Direct is a File that can be written past the page cache.
type Direct interface {
	// WriteDirect is like WriteAt, and saves the next Sync the work of finding and writing dirty pages (O_DIRECT). off and the
	// length of p must be multiples of MinSectorSize. It writes through the page cache where the system demands more than that.
	// Memory that begins at a page is not copied.
	// Calls must not overlap, and the file must not be read or written in another way afterwards.
	WriteDirect(p []byte, off int64) error
}

// DirectReader is a File that can be read past the page cache.
type DirectReader interface {
	// ReadDirect is like ReadAt, and reads from the device whatever the page cache has (O_DIRECT). off, the address of p and its
	// length must be multiples of the page size. It reads through the page cache where the system demands more than that.
	// Calls must not overlap, and the file must not be read or written in another way afterwards.
	ReadDirect(p []byte, off int64) (int, error)
}

// Sizes of physical sectors, in bytes.
const (
	// MinSectorSize is the smallest unit that any disk writes.
	MinSectorSize = 512
	// MaxSectorSize is the largest size that is used. Devices that report more mean a stripe or an object.
	MaxSectorSize = 64 << 10
	// defaultSectorSize is assumed if the system does not report a size.
	defaultSectorSize = 4 << 10
)

// Sparse is a File that knows where nothing was written.
type Sparse interface {
	// DataEnd returns a position at or after off from which on nothing was written, so that the rest of the
	// file reads as zeros. It is cheaper than reading them.
	DataEnd(off int64) (int64, error)
}

// ErrFull is wrapped by errors that are due to a full disk (ENOSPC, EDQUOT).
var ErrFull = errors.New("no space left on the file system")
