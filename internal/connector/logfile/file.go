package logfile

import (
	"bytes"
	"cmp"
	"io"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/connector/tail"
)

// fileID identifies a file for as long as it is open.
type fileID struct {
	device, inode uint64
	path          string // on a system without inodes
}

func idOf(path string, info fs.FileInfo) fileID {
	device, inode := tail.Identity(info)
	if inode == 0 {
		return fileID{path: path}
	}
	return fileID{device: device, inode: inode}
}

// file is an open file. It stays open for a while after it is renamed or deleted, because its writer may still use it.
type file struct {
	name
	id      fileID
	handle  *os.File
	archive *archive // nil unless it is compressed

	info      fs.FileInfo
	changedAt time.Time // when a scan last saw another size or time in info
	listed    bool      // the last scan found it under a pattern
	cursor    *cursor   // nil while it is empty, unreadable or a copy

	// The following fields are reset when the file changes.
	head     *head // also reset before files are compared, unless it is an archive's
	sample   *sample
	original *file // the compressed file that this one was copied from
	err      error // why it cannot be read
	warned   bool
}

// head is the result of reading the first headBytes of a file.
type head struct {
	data []byte
	err  error
}

// sample is the size and the end of a file's content.
type sample struct {
	end  []byte
	size int64
}

func (f *file) content() io.ReaderAt {
	if f.archive != nil {
		return f.archive
	}
	return f.handle
}

// update notes what a scan has seen.
func (f *file) update(info fs.FileInfo) {
	if f.info != nil && info.Size() == f.info.Size() && info.ModTime().Equal(f.info.ModTime()) {
		return
	}

	f.info = info
	f.changedAt = time.Now()
	f.head = nil
	f.sample = nil
	f.original = nil
	f.err = nil
	f.warned = false
	f.release()

	// A finished archive has no reader, and only its time can have changed.
	if f.cursor != nil && f.cursor.reader != nil {
		f.cursor.state = behind
	}
}

func (f *file) idle() time.Duration { return time.Since(f.changedAt) }

func (f *file) release() {
	if f.archive != nil {
		f.archive.release()
	}
}

func (f *file) close() {
	f.release()
	_ = f.handle.Close() // it was only read
}

// readHead returns up to size of the first headBytes. It keeps them, so that comparing all files reads each only once.
func (f *file) readHead(size int64) ([]byte, error) {
	if f.head == nil {
		data, err := tail.ReadAt(f.content(), 0, headBytes)
		f.head = &head{data: data, err: err}
	}

	if int64(len(f.head.data)) >= size {
		return slices.Clip(f.head.data[:size]), nil
	}
	return slices.Clip(f.head.data), f.head.err
}

// takeSample has to decompress all of an archive, so it keeps the result.
func (f *file) takeSample() (_ *sample, err error) {
	if f.sample != nil {
		return f.sample, nil
	}

	s := &sample{size: f.info.Size()}
	if f.archive != nil {
		if s.size, err = f.archive.size(); err != nil {
			return nil, err
		}
	}

	endBytes := min(s.size, tail.WindowBytes)
	if s.end, err = tail.ReadAt(f.content(), s.size-endBytes, int(endBytes)); err != nil {
		return nil, err
	}

	f.sample = s
	return s, nil
}

// isCopyOf reports whether other begins with the content of f, which begins with head. An error is about f.
func (f *file) isCopyOf(other *file, head []byte) (bool, error) {
	defer other.release()

	// other may have grown since its head was kept, so that can only rule it out.
	kept, _ := other.readHead(int64(len(head)))
	if !bytes.HasPrefix(head, kept) || !other.has(head, 0) {
		return false, nil
	}

	s, err := f.takeSample()
	if err != nil {
		return false, err
	}
	return other.has(s.end, s.size-int64(len(s.end))), nil
}

func (f *file) has(want []byte, offset int64) bool {
	got, err := tail.ReadAt(f.content(), offset, len(want))
	return err == nil && bytes.Equal(got, want)
}

// compareAge puts the older file of a log first.
func compareAge(a, b *file) int {
	// The kubelet compresses a file after the next one's last line, and does not keep its time.
	if a.log == b.log && a.generation != b.generation && a.hasKubeletTime() && b.hasKubeletTime() {
		return cmp.Compare(a.generation, b.generation)
	}

	rank := func(f *file) int {
		if f.listed && !f.rotated() {
			return 1
		}
		return 0
	}

	return cmp.Or(
		cmp.Compare(rank(a), rank(b)),
		a.info.ModTime().Compare(b.info.ModTime()),
		compareGenerations(a.generation, b.generation),
		cmp.Compare(a.path, b.path),
	)
}
