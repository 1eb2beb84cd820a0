package indexfile

import (
	"encoding/binary"
	"testing"

	"github.com/klamm/klamm/internal/testing/mutate"
)

func FuzzIndex(f *testing.F) {
	first := appendIndexBlock(nil, 5, 0, 77, []Entry{{1, 20000, 5}, {7, 50000, 9}})
	second := appendIndexBlock(first, 5, binary.BigEndian.Uint32(first[len(first)-4:]), 78, []Entry{{9, 70000, 9}})
	mutate.Add(f, 100, second, int64(5), int64(1<<20))
	f.Fuzz(func(t *testing.T, b []byte, base, size int64) {
		index, blocks := parseIndex(b, base, size)
		for i, e := range index {
			if int64(e.Pos) >= size || i > 0 && e.Pos <= index[i-1].Pos {
				t.Fatalf("%+v", index)
			}
		}
		if n := len(blocks); n > 0 && (blocks[n-1].entries != len(index) || blocks[n-1].file.size > int64(len(b))) {
			t.Fatalf("%d entries in %+v", len(index), blocks)
		}
	})
}
