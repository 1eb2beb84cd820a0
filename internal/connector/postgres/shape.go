package postgres

import (
	"encoding/base64"
	"encoding/binary"
	"maps"
	"slices"
)

// offsetShapes is the field of the offset that has the shapes. It is next to offsetBaseline, whose size is fixed.
const offsetShapes = "klamm.shapes"

// maxOffsetBytes is how much the baseline and the shapes may take together. Beyond it, shapes last only as long as the task.
const maxOffsetBytes = 900 << 10

// shape says which columns a table has had, and which identify its rows. A layout has only sums, which cannot show that
// one name has moved to another column while others came or went.
type shape struct {
	// Key is a checksum of the numbers of the key's columns. HidesKey is set if the replica identity lacks one of them.
	Key      uint32
	HidesKey bool
	// Names has a checksum of each column's last known name by its number, from 1. It is 0 for one that was never seen.
	Names []uint32
}

// shapes is by the OIDs of the tables.
type shapes map[uint32]shape

// shapeAfter returns the shape of a table that had another one before, which may be zero.
func (m *member) shapeAfter(old shape) shape {
	next := shape{Key: m.KeyNumbers, HidesKey: m.HidesKey, Names: slices.Clone(old.Names)}
	for i, number := range m.ColumnNumbers {
		for len(next.Names) < int(number) {
			next.Names = append(next.Names, 0)
		}
		next.Names[number-1] = m.ColumnNames[i]
	}

	return next
}

// movesName reports whether a column has got a new name, or a new column has the name of an earlier one. The old events then
// have other values under that name than the table.
func (s shape) movesName(old shape) bool {
	for i, name := range s.Names {
		isNew := i >= len(old.Names) || old.Names[i] == 0
		if isNew && name != 0 && slices.Contains(old.Names, name) || !isNew && name != old.Names[i] {
			return true
		}
	}

	return false
}

func (s shape) equal(other shape) bool {
	return s.Key == other.Key && s.HidesKey == other.HidesKey && slices.Equal(s.Names, other.Names)
}

// shapesVersion is the first byte of encoded shapes.
const shapesVersion = 1

// shapeHeader precedes the names of an encoded shape.
type shapeHeader struct {
	OID, Key uint32
	HidesKey bool
	Columns  uint16
}

func (all shapes) encode() string {
	data := []byte{shapesVersion}
	for _, oid := range slices.Sorted(maps.Keys(all)) {
		s := all[oid]
		header := shapeHeader{OID: oid, Key: s.Key, HidesKey: s.HidesKey, Columns: uint16(len(s.Names))}
		data, _ = binary.Append(data, binary.BigEndian, header) // it has a fixed size
		data, _ = binary.Append(data, binary.BigEndian, s.Names)
	}

	return base64.StdEncoding.EncodeToString(data)
}

// parseShapes returns nil for anything that it cannot read. The layouts then show most changes.
func parseShapes(text string) shapes {
	data, err := base64.StdEncoding.DecodeString(text)
	if err != nil || len(data) == 0 || data[0] != shapesVersion {
		return nil
	}

	all := shapes{}
	for data = data[1:]; len(data) > 0; {
		var header shapeHeader
		headerBytes, err := binary.Decode(data, binary.BigEndian, &header)
		if err != nil {
			return nil
		}

		names := make([]uint32, header.Columns)
		nameBytes, err := binary.Decode(data[headerBytes:], binary.BigEndian, names)
		if err != nil {
			return nil
		}

		all[header.OID] = shape{Key: header.Key, HidesKey: header.HidesKey, Names: names}
		data = data[headerBytes+nameBytes:]
	}

	return all
}
