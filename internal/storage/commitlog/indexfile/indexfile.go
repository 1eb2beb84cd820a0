// Package indexfile reads and extends the index files of segments. An index file is a sequence of blocks, so that saving a
// growing index costs only its new entries. It is a cache and is never synced: what is missing or wrong is built from the
// segment. docs/reference/format/segments.md has the format.
package indexfile

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/commitlog/framing"
	"github.com/klamm/klamm/internal/storage/commitlog/layout"
	"github.com/klamm/klamm/internal/storage/disk"
)

const (
	indexMagic = "KLIX\x02\x00\x00\x00"

	indexHead = 8 + 8 + 4 + 4 + 4 // magic, base, checksum of the previous block, checksum of a batch header, entries

	// maxIndexFile is the size of a file for the largest segment, with a block for each entry.
	maxIndexFile = (layout.MaxSegmentBytes/layout.MinIndexInterval + 1) * (indexHead + EntrySize + crc32.Size)
)

// EntrySize is the size of an Entry, in a file and in memory.
const EntrySize = 16

// Entry locates a batch in its segment. In an index, Pos increases, and Rel and Time do not decrease. The first batch has
// no entry.
type Entry struct {
	// Rel is the batch's base offset minus the segment's, and Pos its position in the file.
	Rel, Pos uint32
	// Time is the greatest timestamp before the batch, or -1.
	Time int64
}

// State says how much of a segment's index its file has.
type State struct {
	// Known is false if the file has to be read before it can be extended. Then the other fields are zero.
	Known bool
	// Last is the Pos of the file's last valid entry, or 0 if it has none.
	Last uint32

	size int64  // of the valid blocks; what follows them is stale
	sum  uint32 // the checksum of the last valid block, which the next one repeats
}

// Files are the index files in a partition's directory. The caller allows one writer of each file at a time.
type Files struct {
	layout.Dir
	// StaleBug is a fault that tests switch on, to check that the crash suite finds it.
	StaleBug bool
}

// indexBlock describes one block of a file.
type indexBlock struct {
	file    State  // up to the end of this block
	entries int    // up to the end of this block
	header  uint32 // checksum of the header of the last entry's batch
	old     bool   // it has oldIndexMagic, and no header
}

// appendIndexBlock appends a block with entries to b. previous is the checksum of the block before it.
func appendIndexBlock(b []byte, base int64, previous, header uint32, entries []Entry) []byte {
	from := len(b)
	b = append(b, indexMagic...)
	b = binary.BigEndian.AppendUint64(b, uint64(base))
	b = binary.BigEndian.AppendUint32(b, previous)
	b = binary.BigEndian.AppendUint32(b, header)
	b = binary.BigEndian.AppendUint32(b, uint32(len(entries)))

	for _, e := range entries {
		b = binary.BigEndian.AppendUint32(b, e.Rel)
		b = binary.BigEndian.AppendUint32(b, e.Pos)
		b = binary.BigEndian.AppendUint64(b, uint64(e.Time))
	}
	return binary.BigEndian.AppendUint32(b, framing.Checksum(b[from:]))
}

// parseIndex returns the intact blocks at the beginning of an index file that fit a segment with this base and size, and their
// entries.
func parseIndex(b []byte, base, size int64) (entries []Entry, blocks []indexBlock) {
	entries = make([]Entry, 0, len(b)/EntrySize)
	file := State{Known: true}

	for len(b) >= indexHead {
		count := int64(binary.BigEndian.Uint32(b[24:]))
		end := indexHead + count*EntrySize
		if count == 0 || end+crc32.Size > int64(len(b)) || int64(binary.BigEndian.Uint64(b[8:])) != base {
			break
		}

		sum := binary.BigEndian.Uint32(b[end:])
		old := len(blocks) == 0 && string(b[:8]) == oldIndexMagic && binary.BigEndian.Uint64(b[16:]) <= uint64(size)
		chained := string(b[:8]) == indexMagic && binary.BigEndian.Uint32(b[16:]) == file.sum
		if !old && !chained || sum != framing.Checksum(b[:end]) {
			break
		}

		longer, ok := appendIndexEntries(entries, b[indexHead:end], size)
		if !ok {
			break
		}

		entries = longer
		file = State{Known: true, size: file.size + end + crc32.Size, sum: sum, Last: entries[len(entries)-1].Pos}
		blocks = append(blocks, indexBlock{file: file, entries: len(entries), header: binary.BigEndian.Uint32(b[20:]), old: old})
		b = b[end+crc32.Size:]
	}
	return entries, blocks
}

// appendIndexEntries decodes entries. It reports false unless they continue the list, and are inside a segment of that size.
func appendIndexEntries(list []Entry, b []byte, size int64) ([]Entry, bool) {
	var last Entry
	if n := len(list); n > 0 {
		last = list[n-1]
	}

	for ; len(b) > 0; b = b[EntrySize:] {
		e := Entry{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), int64(binary.BigEndian.Uint64(b[8:]))}
		if e.Pos <= last.Pos || e.Rel < last.Rel || int64(e.Pos) >= size {
			return nil, false
		}
		list, last = append(list, e), e
	}
	return list, true
}

// Read returns the entries of a segment's index file that belong to the first size bytes of the segment.
//
// The file can be ahead of the segment, or describe other bytes: a power failure or a truncation removes the end of a segment,
// and an older release appends to it without knowing the file. So a block counts only if its last batch is where it was, with
// the same offset, leader epoch and CRC. That vouches for the earlier blocks too, because a log only ever loses its end.
func (p Files) Read(id layout.SegmentID, segment disk.File, size int64) ([]Entry, State, error) {
	b, err := p.ReadCache(id.IndexName(), 0, maxIndexFile)
	if err != nil {
		return nil, State{}, err
	}

	entries, blocks := parseIndex(b, id.Base, size)
	header := make([]byte, record.HeaderSize)
	for i := len(blocks) - 1; i >= 0; i-- {
		block := blocks[i]
		last := entries[block.entries-1]
		if _, err := disk.ReadFull(segment, int64(last.Pos), header); err != nil {
			continue
		}

		matches := block.header == framing.Checksum(header)
		if block.old {
			matches = record.Batch(header).BaseOffset() == id.Base+int64(last.Rel)
		}
		if matches || p.StaleBug {
			return entries[:block.entries], block.file, nil
		}
	}
	return nil, State{Known: true}, nil
}

// Extend adds a block with entries to a segment's index file, and returns what the file has then.
func (p Files) Extend(id layout.SegmentID, segment disk.File, file State, entries []Entry) (State, error) {
	last := entries[len(entries)-1]
	header, err := disk.ReadFull(segment, int64(last.Pos), make([]byte, record.HeaderSize))
	if err != nil {
		return file, err
	}
	b := appendIndexBlock(nil, id.Base, file.sum, framing.Checksum(header), entries)

	name := p.Path(id.IndexName())
	f, err := p.FS.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = p.FS.Create(name)
	}
	if err != nil {
		return file, err
	}
	defer f.Close()

	if size, err := f.Size(); err == nil && size > file.size { // stale blocks
		if err := f.Truncate(file.size); err != nil {
			return file, err
		}
	}
	if _, err := f.WriteAt(b, file.size); err != nil {
		return file, err
	}

	sum := binary.BigEndian.Uint32(b[len(b)-crc32.Size:])
	return State{Known: true, size: file.size + int64(len(b)), sum: sum, Last: last.Pos}, nil
}
