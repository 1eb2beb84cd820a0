package keyindex

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

// blockOf returns a block whose keys are their offsets.
func blockOf(from, records int64) *block {
	b := builder{from: from, end: from + records, bytes: records * 1000, last: batchID{from, -1, 7}}
	for offset := from; offset < b.end; offset++ {
		b.hashes = append(b.hashes, hashAt{hashOf(fmt.Append(nil, offset)), offset})
	}
	return b.finish()
}

// fileOf returns a file for a segment that begins at offset 0, with blocks of these sizes.
func fileOf(sizes ...int64) []byte {
	file, from := []byte(fileHeader), int64(0)
	for _, records := range sizes {
		file, _ = appendBlock(file, blockOf(from, records), int64(len(file)))
		from += records
	}
	return file
}

func TestTheBitsOfAKeyChangeOnlyWithTheVersion(t *testing.T) {
	const want = 0x80755194
	if got := crc32.ChecksumIEEE(fileOf(5000, 3)); got != want {
		t.Errorf("the file has the checksum %#x; files of the old format would hide keys, so change fileHeader too", got)
	}
}

func TestFewFiltersOfAFullBlockMatchByChance(t *testing.T) {
	const probes = 20_000

	b := blockOf(0, maxBlockRecords)
	matches := 0
	for i := range probes {
		hash := hashOf(fmt.Append(nil, "other", i))
		for runs := b.candidates(hash, b.page(b.pageOf(hash))); runs != 0; runs &= runs - 1 {
			matches++
		}
	}

	if filters := probes * b.runs(); b.pages > maxPages || matches > filters/7000 {
		t.Errorf("%d of %d filters match, in %d pages", matches, filters, b.pages)
	}
}

// FuzzFile checks that no file makes the reader panic, and that damage never hides a key.
func FuzzFile(f *testing.F) {
	mutate.Add(f, 300, fileOf(200, 40, 1), false)
	mutate.Add(f, 300, fileOf(40), true)

	f.Fuzz(func(t *testing.T, file []byte, isSealed bool) {
		// With a valid checksum, the first header gets past that check whatever it says.
		if header := file[min(len(fileHeader), len(file)):]; isSealed && len(header) >= lengthBytes {
			if size := int(binary.BigEndian.Uint16(header)); size+crcBytes <= len(header) {
				file = bytes.Clone(file)
				binary.BigEndian.PutUint32(file[len(fileHeader)+size:], crc32.Checksum(header[:size], castagnoli))
			}
		}

		for _, b := range readBlocks(bytes.NewReader(file), int64(len(file)), 0, math.MaxInt64) {
			for run := 0; run < b.runs() && b.pages > 0; run++ {
				if b.bounds[run] >= b.bounds[run+1] {
					t.Fatalf("the bounds are %v", b.bounds)
				}

				hash := hashOf(fmt.Append(nil, b.bounds[run]))
				page, err := b.readPage(bytes.NewReader(file), b.pageOf(hash), nil)
				if err == nil && b.candidates(hash, page)&(1<<run) == 0 && !isSealed {
					t.Fatalf("the key at offset %d is hidden", b.bounds[run])
				}
			}
		}
	})
}
