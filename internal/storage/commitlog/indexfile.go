package commitlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"

	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/storage/disk"
)

// An index file is a sequence of blocks, so that saving a growing index costs only its new entries. It is a cache and is never
// synced: what is missing or wrong is built from the segment. docs/reference/format/segments.md has the format.
const (
	indexMagic = "KLIX\x02\x00\x00\x00"
	// oldIndexMagic begins the only block of a file from releases up to 0.6.
	oldIndexMagic = "KLIX\x01\x00\x00\x00"

	indexHead      = 8 + 8 + 4 + 4 + 4 // magic, base, checksum of the previous block, checksum of a batch header, entries
	indexEntrySize = 16

	// maxIndexFile is the size of a file for the largest segment, with a block for each entry.
	maxIndexFile = (maxSegmentBytes/minIndexInterval + 1) * (indexHead + indexEntrySize + crc32.Size)
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// indexFile says how much of a segment's index its file has.
type indexFile struct {
	known bool   // otherwise the file has to be read before it can be extended
	size  int64  // of the valid blocks
	sum   uint32 // checksum of the last block
	last  uint32 // position of the last entry's batch, or 0
}

// indexBlock describes one block of a file.
type indexBlock struct {
	file    indexFile // up to the end of this block
	entries int       // up to the end of this block
	header  uint32    // checksum of the header of the last entry's batch
	old     bool      // it has oldIndexMagic, and no header
}

// appendIndexBlock appends a block with entries to b. previous is the checksum of the block before it.
func appendIndexBlock(b []byte, base int64, previous, header uint32, entries []indexEntry) []byte {
	from := len(b)
	b = append(b, indexMagic...)
	b = binary.BigEndian.AppendUint64(b, uint64(base))
	b = binary.BigEndian.AppendUint32(b, previous)
	b = binary.BigEndian.AppendUint32(b, header)
	b = binary.BigEndian.AppendUint32(b, uint32(len(entries)))

	for _, e := range entries {
		b = binary.BigEndian.AppendUint32(b, e.rel)
		b = binary.BigEndian.AppendUint32(b, e.pos)
		b = binary.BigEndian.AppendUint64(b, uint64(e.time))
	}
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b[from:], castagnoli))
}

// parseIndex returns the intact blocks at the beginning of an index file that fit a segment with this base and size, and their
// entries.
func parseIndex(b []byte, base, size int64) (entries []indexEntry, blocks []indexBlock) {
	entries = make([]indexEntry, 0, len(b)/indexEntrySize)
	file := indexFile{known: true}

	for len(b) >= indexHead {
		count := int64(binary.BigEndian.Uint32(b[24:]))
		end := indexHead + count*indexEntrySize
		if count == 0 || end+crc32.Size > int64(len(b)) || int64(binary.BigEndian.Uint64(b[8:])) != base {
			break
		}

		sum := binary.BigEndian.Uint32(b[end:])
		old := len(blocks) == 0 && string(b[:8]) == oldIndexMagic && binary.BigEndian.Uint64(b[16:]) <= uint64(size)
		chained := string(b[:8]) == indexMagic && binary.BigEndian.Uint32(b[16:]) == file.sum
		if !old && !chained || sum != crc32.Checksum(b[:end], castagnoli) {
			break
		}

		longer, ok := appendIndexEntries(entries, b[indexHead:end], size)
		if !ok {
			break
		}

		entries = longer
		file = indexFile{known: true, size: file.size + end + crc32.Size, sum: sum, last: entries[len(entries)-1].pos}
		blocks = append(blocks, indexBlock{file: file, entries: len(entries), header: binary.BigEndian.Uint32(b[20:]), old: old})
		b = b[end+crc32.Size:]
	}
	return entries, blocks
}

// appendIndexEntries decodes entries. It reports false unless they continue the list, and are inside a segment of that size.
func appendIndexEntries(list []indexEntry, b []byte, size int64) ([]indexEntry, bool) {
	var last indexEntry
	if n := len(list); n > 0 {
		last = list[n-1]
	}

	for ; len(b) > 0; b = b[indexEntrySize:] {
		e := indexEntry{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), int64(binary.BigEndian.Uint64(b[8:]))}
		if e.pos <= last.pos || e.rel < last.rel || int64(e.pos) >= size {
			return nil, false
		}
		list, last = append(list, e), e
	}
	return list, true
}

// readIndex returns the entries of a segment's index file that belong to the first size bytes of the segment.
//
// The file can be ahead of the segment, or describe other bytes: a power failure or a truncation removes the end of a segment,
// and an older release appends to it without knowing the file. So a block counts only if its last batch is where it was, with
// the same offset, leader epoch and CRC. That vouches for the earlier blocks too, because a log only ever loses its end.
func (p partitionDir) readIndex(id segmentID, segment disk.File, size int64) ([]indexEntry, indexFile, error) {
	b, err := p.layout().ReadCache(id.indexName(), 0, maxIndexFile)
	if err != nil {
		return nil, indexFile{}, err
	}

	entries, blocks := parseIndex(b, id.base, size)
	header := make([]byte, record.HeaderSize)
	for i := len(blocks) - 1; i >= 0; i-- {
		block := blocks[i]
		last := entries[block.entries-1]
		if _, err := pread(segment, int64(last.pos), header); err != nil {
			continue
		}

		matches := block.header == crc32.Checksum(header, castagnoli)
		if block.old {
			matches = record.Batch(header).BaseOffset() == id.base+int64(last.rel)
		}
		if matches || p.d.hooks.staleIndex {
			return entries[:block.entries], block.file, nil
		}
	}
	return nil, indexFile{known: true}, nil
}

// extendIndex adds a block with entries to a segment's index file, and returns what the file has then.
func (p partitionDir) extendIndex(id segmentID, segment disk.File, file indexFile, entries []indexEntry) (indexFile, error) {
	last := entries[len(entries)-1]
	header, err := pread(segment, int64(last.pos), make([]byte, record.HeaderSize))
	if err != nil {
		return file, err
	}
	b := appendIndexBlock(nil, id.base, file.sum, crc32.Checksum(header, castagnoli), entries)

	name := p.path(id.indexName())
	f, err := p.d.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = p.d.fs.Create(name)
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
	return indexFile{known: true, size: file.size + int64(len(b)), sum: sum, last: last.pos}, nil
}
