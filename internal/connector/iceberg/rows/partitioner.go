package rows

import (
	"encoding/binary"
	"fmt"
	"math/big"
	"time"

	ice "github.com/apache/iceberg-go"

	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/schema"
)

// maxInterned is how many partitions a partitioner remembers.
const maxInterned = 10_000

// partitioner computes the partitions of rows. It applies the transforms to cells itself, because the library's take and
// return interfaces, which would allocate for each record.
//
// A partition has, for each field, the size plus one or 0 for null, and the value in Iceberg's single-value serialization.
type partitioner struct {
	fields   []partitionField
	interned map[string]string
	last     string
	tuple    []byte
	value    []byte
}

type partitionField struct {
	id        int
	transform ice.Transform
	source    *column // nil if the field is always null
	hashed    *ice.BinaryLiteral
}

func newPartitioner(l *layout, spec ice.PartitionSpec) (*partitioner, error) {
	p := &partitioner{interned: map[string]string{}, value: make([]byte, 0, 16)}
	for _, f := range spec.Fields() {
		field := partitionField{id: f.FieldID, transform: f.Transform, hashed: new(ice.BinaryLiteral)}
		for _, leaf := range l.leaves {
			if leaf.field.ID == f.SourceID() && leaf.depth == 0 {
				field.source = leaf
			}
		}

		switch f.Transform.(type) {
		case ice.VoidTransform:
			field.source = nil
		case ice.IdentityTransform, ice.BucketTransform, ice.TruncateTransform, ice.TimeTransform:
			if field.source == nil || !f.Transform.CanTransform(field.source.icebergType()) {
				return nil, fmt.Errorf("the partition field %q has no column that suits it; change the table's partitioning",
					f.Name)
			}
		default:
			return nil, fmt.Errorf("the partition field %q has the unknown transform %s; change the table's partitioning",
				f.Name, f.Transform)
		}
		p.fields = append(p.fields, field)
	}
	return p, nil
}

func (p *partitioner) partition(row cells) (string, error) {
	p.tuple = p.tuple[:0]
	for _, f := range p.fields {
		var cell format.Cell
		if f.source != nil {
			row.first(f.source, &cell)
		}
		if cell.Value == nil {
			p.tuple = append(p.tuple, 0)
			continue
		}

		var ok bool
		if p.value, ok = f.apply(p.value[:0], cell.Value); !ok {
			return "", f.source.errorf("the value is out of range for the partition transform %s; "+
				"change the table's partitioning", f.transform)
		}
		p.tuple = append(binary.AppendUvarint(p.tuple, uint64(len(p.value))+1), p.value...)
	}

	if p.last == string(p.tuple) {
		return p.last, nil
	}

	partition, ok := p.interned[string(p.tuple)]
	if !ok {
		if len(p.interned) >= maxInterned {
			clear(p.interned)
		}
		partition = string(p.tuple)
		p.interned[partition] = partition
	}
	p.last = partition
	return partition, nil
}

func (p *partitioner) values(partition string) map[int]any {
	result := make(map[int]any, len(p.fields))
	tuple := []byte(partition)
	for _, f := range p.fields {
		size, n := binary.Uvarint(tuple)
		tuple = tuple[n:]
		if size == 0 {
			result[f.id] = nil
			continue
		}

		literal, err := ice.LiteralFromBytes(f.transform.ResultType(f.source.icebergType()), tuple[:size-1])
		if err != nil {
			panic(fmt.Sprintf("rows: the partition is from another encoder: %v", err))
		}
		result[f.id] = literal.Any()
		tuple = tuple[size-1:]
	}
	return result
}

// apply appends the partition value for a cell's value to an empty buffer. It reports false if the result overflows.
func (f partitionField) apply(dst, value []byte) (_ []byte, ok bool) {
	c := f.source
	switch t := f.transform.(type) {
	case ice.IdentityTransform:
		return appendSingleValue(dst, c, value), true
	case ice.TruncateTransform:
		return truncate(dst, c, value, t.Width)
	case ice.BucketTransform:
		if c.kind == kindInt || c.kind == kindDate {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(numberOf(value)))
		} else {
			dst = appendSingleValue(dst, c, value)
		}

		// Every type is hashed as these bytes. A pointer to them fits an interface without an allocation.
		*f.hashed = dst
		bucket := t.Apply(ice.Optional[ice.Literal]{Valid: true, Val: f.hashed}).Val.(ice.Int32Literal)
		return binary.LittleEndian.AppendUint32(dst[:0], uint32(bucket)), true
	}

	n := numberOf(value)
	days := n
	if c.kind != kindDate {
		days = floorDivide(n, microsPerDay)
	}

	switch f.transform.(type) {
	case ice.HourTransform:
		n = floorDivide(n, microsPerHour)
	case ice.DayTransform:
		n = days
	case ice.MonthTransform:
		year, month, _ := time.Unix(days*24*3600, 0).UTC().Date()
		n = int64(year-1970)*12 + int64(month-time.January)
	default:
		n = int64(time.Unix(days*24*3600, 0).UTC().Year() - 1970)
	}
	return binary.LittleEndian.AppendUint32(dst, uint32(n)), n == int64(int32(n))
}

func truncate(dst []byte, c *column, value []byte, width int) (_ []byte, ok bool) {
	switch c.kind {
	case kindString:
		return append(dst, firstRunes(value, width)...), true
	case kindBinary:
		return append(dst, value[:min(width, len(value))]...), true
	case kindDecimal:
		n := schema.FromTwosComplement(appendSingleValue(dst, c, value))
		n.Sub(n, new(big.Int).Mod(n, big.NewInt(int64(width))))
		return append(dst, schema.TwosComplement(n, 0)...), n.CmpAbs(powersOfTen()[c.precision]) < 0
	}

	n := numberOf(value)
	lower := floorDivide(n, int64(width)) * int64(width)
	dst = binary.LittleEndian.AppendUint64(dst, uint64(lower))[:c.width]
	return dst, lower <= n && numberOf(dst) == lower
}

func floorDivide(n, divisor int64) int64 {
	if n%divisor < 0 {
		return n/divisor - 1
	}
	return n / divisor
}
