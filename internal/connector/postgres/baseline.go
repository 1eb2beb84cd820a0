package postgres

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	"github.com/jackc/pglogrepl"
)

// offsetBaseline is the field of the offset that has the baseline. If that is long, the field holds storedApart, and the baseline
// is the offset of a source partition of its own, which is only written when it changes.
const (
	offsetBaseline = "klamm.publication"
	storedApart    = "apart"
	maxInlineBytes = 2048
)

const (
	// maxStoredTables keeps a baseline within the size of a record. A longer list of tables lasts only as long as the task.
	maxStoredTables = 8000
	// maxVanished is how many names of dropped tables are remembered, because a swap can take two transactions.
	maxVanished = 64
)

// baseline is how the publication and the captured tables looked when the log was last known to be complete. The log does not
// show changes to them, and the catalog shows only the present. But whatever is undone and redone gets a new OID or version.
type baseline struct {
	baselineHeader
	tables []tracked
	shapes shapes
}

type baselineHeader struct {
	// Name and Filters are checksums of the keys that choose the publication and the tables. Filters is 0 if tables are left out.
	Name, Filters       uint32
	OID, Version, Owner uint32
}

// tracked is a table with a topic, or one of the partitions that are published through it.
type tracked struct {
	trackedKey
	// Route is 0 if the table is not published. For a partition, it stands for its links up to the root.
	OID, Route, Version, Owner uint32
	Layout                     layout
	Enums                      labeling
	// Since is where the log ended when the table was first seen with this name. Gone is set while no table has the name, and
	// Strayed if the log has shown a later change of the table under another name.
	Since         pglogrepl.LSN
	Gone, Strayed bool
}

type trackedKey struct {
	// Name is a checksum of the table's name. Part is the partition's OID, or 0.
	Name uint64
	Part uint32
}

// checksum is never 0.
func checksum(values ...any) uint32 {
	return max(1, crc32.ChecksumIEEE(fmt.Appendf(nil, "%q", values)))
}

func (b *baseline) encode() string {
	header, tables := b.baselineHeader, b.tables
	if len(tables) > maxStoredTables {
		header.Filters = 0
		tables = nil
	}

	data, _ := binary.Append(nil, binary.BigEndian, header) // it has a fixed size
	data, _ = binary.Append(data, binary.BigEndian, tables)
	return base64.StdEncoding.EncodeToString(data)
}

// parseBaseline returns nil if the offset has none.
func parseBaseline(offset map[string]any) (*baseline, error) {
	if offset[offsetBaseline] == nil || offset[offsetBaseline] == storedApart {
		return nil, nil
	}

	text, _ := offset[offsetBaseline].(string)
	data, err := base64.StdEncoding.DecodeString(text)
	b := &baseline{}
	n, headerErr := binary.Decode(data, binary.BigEndian, &b.baselineHeader)
	size := binary.Size(tracked{})
	if err != nil || headerErr != nil || (len(data)-n)%size != 0 {
		return nil, fmt.Errorf("the offset's field %s is damaged; remove it", offsetBaseline)
	}

	shapes, _ := offset[offsetShapes].(string)
	b.shapes = parseShapes(shapes)
	b.tables = make([]tracked, (len(data)-n)/size)
	_, err = binary.Decode(data[n:], binary.BigEndian, b.tables)
	return b, err
}

func (b *baseline) equal(other *baseline) bool {
	return other != nil && b.baselineHeader == other.baselineHeader && slices.Equal(b.tables, other.tables) &&
		maps.EqualFunc(b.shapes, other.shapes, shape.equal)
}

// find returns a table or a partition that the baseline has.
func (b *baseline) find(key trackedKey) *tracked {
	return &b.tables[slices.IndexFunc(b.tables, func(t tracked) bool { return t.trackedKey == key })]
}
