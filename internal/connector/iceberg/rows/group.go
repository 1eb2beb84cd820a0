package rows

import (
	"encoding/binary"
	"sync"

	"github.com/parquet-go/parquet-go/compress/zstd"

	"github.com/klamm/klamm/internal/connector/storage/format"
)

// A page ends with the first block of rows that brings it to one of these sizes.
const (
	pageBytes  = 256 << 10
	pageValues = 20_000
)

// groupBuilders lets all writers share the memory for columns, which each needs only while it spills.
var groupBuilders = sync.Pool{New: func() any { return &groupBuilder{codec: &zstd.Codec{Level: zstd.SpeedFastest}} }}

// groupBuilder splits rows into the column chunks of a row group.
type groupBuilder struct {
	chunks []chunk
	codec  *zstd.Codec

	// These are for the page that is being encoded.
	page, encoded, compressed []byte
	indexes                   []int32
}

func newGroupBuilder(l *layout) *groupBuilder {
	b := groupBuilders.Get().(*groupBuilder)
	if cap(b.chunks) < len(l.leaves) {
		b.chunks = make([]chunk, len(l.leaves))
	}

	b.chunks = b.chunks[:len(l.leaves)]
	for i, leaf := range l.leaves {
		b.chunks[i].reset(leaf)
	}
	return b
}

func (b *groupBuilder) release() { groupBuilders.Put(b) }

// add adds whole rows, so that every page begins with a row.
func (b *groupBuilder) add(rows []byte) error {
	var cell format.Cell
	for len(rows) > 0 {
		rows = cell.Cut(rows)
		c := &b.chunks[cell.Leaf]

		c.definitions = append(c.definitions, cell.Definition)
		if c.repeated {
			c.repetitions = append(c.repetitions, cell.Repetition)
		}

		switch {
		case cell.Value == nil:
			c.nulls++
		case c.width == 8:
			c.plain = binary.LittleEndian.AppendUint64(c.plain, binary.LittleEndian.Uint64(cell.Value))
		case c.width == 4:
			c.plain = binary.LittleEndian.AppendUint32(c.plain, binary.LittleEndian.Uint32(cell.Value))
		case c.width == 0:
			c.plain = append(binary.LittleEndian.AppendUint32(c.plain, uint32(len(cell.Value))), cell.Value...)
		default:
			c.plain = append(c.plain, cell.Value...)
		}
	}

	for i := range b.chunks {
		if c := &b.chunks[i]; len(c.plain) >= pageBytes || len(c.definitions) >= pageValues {
			if err := c.endPage(b); err != nil {
				return err
			}
		}
	}
	return nil
}
