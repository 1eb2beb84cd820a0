package erasure

import (
	"maps"
	"slices"
)

// Part is what is erased in one partition.
type Part struct {
	Partition int32 `json:"partition"`
	Records   Set   `json:"records,omitzero"`
	Keys      Keys  `json:"keys,omitzero"`
	// IsTable says that the keys were deleted in a topic that is read as a table, although it may not be compacted.
	IsTable bool `json:"is_table,omitempty"`
}

// DeleteHeader is the header of the deletes that an erasure appends. It tells them from the records of the topic's own writer.
const DeleteHeader = "klamm.erased"

// Size returns the number of records and keys.
func (p Part) Size() int { return p.Records.Len() + p.Keys.Len() }

// Equal reports whether two parts are the same.
func (p Part) Equal(other Part) bool {
	return p.Partition == other.Partition && p.IsTable == other.IsTable &&
		p.Records.Equal(other.Records) && slices.Equal(p.Keys.keys, other.Keys.keys)
}

// Epochs returns the leader epochs that a part names, sorted.
func (p Part) Epochs() (epochs []int32) {
	for _, r := range p.Records.records {
		epochs = append(epochs, r.Epoch)
	}
	for _, k := range p.Keys.keys {
		epochs = append(epochs, k.Before.Epoch)
	}

	slices.Sort(epochs)
	return slices.Compact(epochs)
}

// Cut returns a part with up to n of the records and keys, and the rest. The lowest offsets come first, and the keys last.
func (p Part) Cut(n int) (first, rest Part) {
	records := min(n, p.Records.Len())
	keys := min(n-records, p.Keys.Len())

	first = Part{p.Partition, Set{p.Records.records[:records]}, Keys{p.Keys.keys[:keys]}, p.IsTable}
	rest = Part{p.Partition, Set{p.Records.records[records:]}, Keys{p.Keys.keys[keys:]}, p.IsTable}
	return first, rest
}

// Before returns what concerns the offsets below end.
func (p Part) Before(end int64) Part {
	keys := slices.Clone(p.Keys.keys)
	for i := range keys {
		keys[i].Before.Offset = min(keys[i].Before.Offset, end)
	}
	return Part{p.Partition, p.Records.Between(0, end), Keys{keys}, p.IsTable}
}

// Size returns the number of records and keys in some parts.
func Size(parts []Part) (n int) {
	for _, p := range parts {
		n += p.Size()
	}
	return n
}

// Count returns the number of records in some parts.
func Count(parts []Part) (records int) {
	for _, p := range parts {
		records += p.Records.Len()
	}
	return records
}

// Merge returns one part for each partition that has records or keys, sorted by partition.
func Merge(parts []Part) (merged []Part) {
	records, keys := map[int32][]Record{}, map[int32][]Key{}
	isTable := map[int32]bool{}
	for _, p := range parts {
		if p.Size() > 0 {
			records[p.Partition] = append(records[p.Partition], p.Records.records...)
			keys[p.Partition] = append(keys[p.Partition], p.Keys.keys...)
			isTable[p.Partition] = isTable[p.Partition] || p.IsTable
		}
	}

	for _, partition := range slices.Sorted(maps.Keys(records)) {
		merged = append(merged, Part{partition, NewSet(records[partition]...), NewKeys(keys[partition]...), isTable[partition]})
	}
	return merged
}
