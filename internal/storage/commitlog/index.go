package commitlog

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/iosched"
)

// The index file of a sealed segment. docs/reference/format/segments.md has its format. It is a cache, and if it
// is missing or wrong, the index is built from the segment.
const (
	indexMagic     = "KLIX\x01\x00\x00\x00"
	indexHead      = 8 + 8 + 8 + 4 // magic, base, size of the segment, entries
	indexEntrySize = 16
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// appendIndex appends the file's bytes to b.
func appendIndex(b []byte, base, size int64, index []indexEntry) []byte {
	from := len(b)
	b = append(b, indexMagic...)
	b = binary.BigEndian.AppendUint64(b, uint64(base))
	b = binary.BigEndian.AppendUint64(b, uint64(size))
	b = binary.BigEndian.AppendUint32(b, uint32(len(index)))
	for _, e := range index {
		b = binary.BigEndian.AppendUint32(b, e.rel)
		b = binary.BigEndian.AppendUint32(b, e.pos)
		b = binary.BigEndian.AppendUint64(b, uint64(e.time))
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[from:], castagnoli))
}

var errIndex = errors.New("the index does not match its segment")

// parseIndex returns the entries of an index file for the segment with this base and size. The
// segment may have grown since the file was written.
func parseIndex(b []byte, base, size int64) ([]indexEntry, error) {
	if len(b) < indexHead+4 || string(b[:8]) != indexMagic {
		return nil, errIndex
	}
	n := int64(binary.BigEndian.Uint32(b[24:]))
	if int64(len(b)) != indexHead+n*indexEntrySize+4 ||
		int64(binary.BigEndian.Uint64(b[8:])) != base || binary.BigEndian.Uint64(b[16:]) > uint64(size) ||
		crc32.Checksum(b[:len(b)-4], castagnoli) != binary.BigEndian.Uint32(b[len(b)-4:]) {
		return nil, errIndex
	}
	out := make([]indexEntry, n)
	last := indexEntry{}
	for i := range out {
		e := b[indexHead+i*indexEntrySize:]
		out[i] = indexEntry{binary.BigEndian.Uint32(e), binary.BigEndian.Uint32(e[4:]), int64(binary.BigEndian.Uint64(e[8:]))}
		if out[i].pos <= last.pos || out[i].rel < last.rel || int64(out[i].pos) >= size {
			return nil, errIndex
		}
		last = out[i]
	}
	return out, nil
}

// loadIndex loads the index of a segment from its file, or builds it from the segment.
func (ss *segmentStore) loadIndex(s *segment, h *handle, class iosched.Class) error {
	ss.st.Lock()
	size := s.size
	ss.st.Unlock()
	probe := newSegment(s.segmentID)
	probe.indexed = true
	index, err := ss.dir().readIndex(s.segmentID, size)
	fromFile := err == nil
	if err != nil && !errors.Is(err, errIndex) && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	from, off := int64(0), s.base
	if n := len(index); n > 0 {
		// If the last entry is wrong, the file belongs to an earlier segment with this name.
		last := index[n-1]
		w := ss.walk(s, h, int64(last.pos), s.base, size, record.HeaderSize)
		b, err := w.header()
		if err == nil && b.BaseOffset() == s.base+int64(last.rel) {
			probe.index, from, off = index, int64(last.pos), b.BaseOffset()
			probe.greatest.time = last.time
		} else {
			fromFile = false
		}
		w.close()
	}
	interval := ss.opts.Load().IndexIntervalBytes
	w := ss.walk(s, h, from, off, size, minIndexInterval)
	w.cold = ss.d.coldReads(class)
	defer w.close()
	for {
		b, err := w.header()
		if err == io.EOF {
			break
		}
		if err == nil {
			err = w.follows(b, -1)
		}
		if err != nil {
			if err = ss.over(s, w, err); err != nil {
				return err
			}
			continue
		}
		if w.pos > from || from == 0 {
			probe.note(w.pos, b.BaseOffset(), b.MaxTimestamp(), interval)
		} else {
			probe.greatest.time = max(probe.greatest.time, b.MaxTimestamp())
		}
		w.next(b)
	}
	index = probe.index
	ss.st.Lock()
	defer ss.st.Unlock()
	if s.indexed || s.size < size { // somebody was faster, or truncated the segment
		return nil
	}
	// If the segment has grown, its last entries are missing. Then some searches take longer.
	s.index, s.indexed = index, true
	s.indexFile = s.indexFile && fromFile
	return nil
}

func (p partitionDir) readIndex(id segmentID, size int64) ([]indexEntry, error) {
	f, err := p.d.fs.Open(p.path(id.indexName()))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil {
		return nil, err
	}
	if n > indexHead+4+indexEntrySize*(size/minIndexInterval+1) {
		return nil, errIndex
	}
	b := make([]byte, n)
	if m, err := f.ReadAt(b, 0); m < len(b) {
		return nil, fmt.Errorf("%w: %w", errIndex, err)
	}
	return parseIndex(b, id.base, size)
}

// writeIndexes writes the missing index files of sealed segments, and of the active one too if all is
// set. It ignores errors, because an index can always be built again.
func (ss *segmentStore) writeIndexes(all bool) {
	for {
		ss.st.Lock()
		if ss.deleted() {
			ss.st.Unlock()
			return
		}
		var s *segment
		var b []byte
		for i, c := range ss.segs {
			if (all || i+1 < len(ss.segs)) && c.indexed && !c.indexFile && len(c.index) > 0 {
				s = c
				s.indexFile = true
				b = appendIndex(nil, c.base, c.size, c.index)
				break
			}
		}
		ss.st.Unlock()
		if s == nil {
			return
		}
		name := ss.path(s.indexName())
		f, err := ss.d.fs.Create(name)
		if errors.Is(err, fs.ErrExist) {
			f, err = ss.d.fs.Open(name)
		}
		if err != nil {
			return
		}
		if err = f.Truncate(0); err == nil {
			_, err = f.WriteAt(b, 0)
		}
		f.Close()
		if err != nil {
			_ = ss.d.fs.Remove(name)
			return
		}
	}
}
