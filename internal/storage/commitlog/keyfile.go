package commitlog

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// KeyFile is the cache file in which package keyindex keeps the hashes of one segment's keys. The log only sees to it that
// the file goes with the records: it removes the file when it removes or truncates the segment.
//
// A KeyFile is comparable. It differs from all earlier ones once the segment was replaced, or the log truncated.
type KeyFile struct {
	store       *segmentStore
	segment     *segment
	truncations uint32
}

// KeySegment is a segment at one moment.
type KeySegment struct {
	File KeyFile
	// Base and End are its offsets. The log may begin after Base.
	Base, End int64
	// Size is the bytes of its batches.
	Size int64
	// Sealed says that it is not the last segment.
	Sealed bool
}

// KeySegments returns the segments in the order of their offsets.
func (l *Log) KeySegments() []KeySegment {
	ss := &l.store
	ss.st.Lock()
	defer ss.st.Unlock()

	all := make([]KeySegment, len(ss.segs))
	for i, s := range ss.segs {
		all[i] = KeySegment{
			File:   KeyFile{ss, s, ss.truncations},
			Base:   s.Base,
			End:    ss.segs.endOf(i, ss.end),
			Size:   s.size,
			Sealed: i+1 < len(ss.segs),
		}
	}
	return all
}

// Current reports whether the log still has the segment, and has not been truncated since.
func (k KeyFile) Current() bool {
	k.store.st.Lock()
	defer k.store.st.Unlock()
	return !k.store.deleted() && k.store.truncations == k.truncations && k.store.segs.has(k.segment)
}

// Path returns the path of the file.
func (k KeyFile) Path() string { return k.store.path(k.segment.KeysName()) }

// Device returns the scheduler of the file's disk.
func (k KeyFile) Device() *iosched.Device { return k.store.d.device }

// Open opens the file for reading.
func (k KeyFile) Open() (disk.File, error) { return k.store.d.fs.Open(k.Path()) }

// OpenToWrite opens the file, and creates it if it is missing. It fails if the disk is full, or the file is not Current.
func (k KeyFile) OpenToWrite() (disk.File, error) {
	if err := k.store.Failed(); err != nil {
		return nil, err
	}
	if k.store.d.Full() {
		return nil, disk.ErrFull
	}

	f, err := k.Open()
	isNew := errors.Is(err, fs.ErrNotExist)
	if isNew {
		f, err = k.store.d.fs.Create(k.Path())
	}
	if err != nil {
		return nil, err
	}

	// The log first drops or truncates a segment, and then removes this file. So if the segment is still there now that the
	// file has its name, that removal has yet to come, and takes along whatever the caller writes. Otherwise it may be over.
	if !k.Current() {
		f.Close()
		if isNew {
			_ = k.Remove() // it is empty
		}
		return nil, errDropped
	}
	return f, nil
}

// Remove removes the file, if it exists.
func (k KeyFile) Remove() error { return k.store.dir().remove([]string{k.segment.KeysName()}) }

// dropKeys removes the key file of a segment that was truncated. If that fails, its reader notices that it is stale.
func (ss *segmentStore) dropKeys(s *segment) { _ = KeyFile{store: ss, segment: s}.Remove() }

// removeKeyFiles removes the key files of segments that recovery cuts or puts aside.
func (p partitionDir) removeKeyFiles(segments []segmentFile) error {
	var names []string
	for _, f := range segments {
		names = append(names, f.KeysName())
	}
	return p.remove(names)
}

// RemoveStrayKeyFiles removes the key files that have no segment. Release 0.7 does not know them, and so leaves them behind
// when it deletes segments. A start after a clean stop does not look at the partition's directory.
func (l *Log) RemoveStrayKeyFiles() error {
	l.store.st.Lock()
	segs := l.store.segs
	hasAllSegments := l.store.start == 0 && !slices.ContainsFunc(segs, func(s *segment) bool { return s.Gen > 0 })
	l.store.st.Unlock()
	if hasAllSegments {
		return nil
	}

	grant := l.d.device.Acquire(iosched.Bulk, iosched.OperationBytes)
	have, err := l.dir().contents()
	grant.Done()
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	// A listing may miss a segment that is being renamed. Its key file is then built again.
	return l.dir().remove(slices.DeleteFunc(have.rubbish, func(name string) bool {
		return !strings.HasSuffix(name, layout.KeysExtension)
	}))
}

// strayKeyFiles returns the names of the key files in a directory that belong to none of its segments.
func strayKeyFiles(list []fs.DirEntry, segments []segmentFile) (names []string) {
	for _, e := range list {
		stem, isKeys := strings.CutSuffix(e.Name(), layout.KeysExtension)
		if !isKeys {
			continue
		}

		id, ok := layout.ParseSegment(stem + ".log")
		i, _ := slices.BinarySearchFunc(segments, id.Base, func(f segmentFile, base int64) int {
			return cmp.Compare(f.Base, base)
		})
		if ok && (i == len(segments) || segments[i].SegmentID != id) {
			names = append(names, e.Name())
		}
	}
	return names
}
