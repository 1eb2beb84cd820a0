package incremental

import (
	"math"

	"github.com/klamm/klamm/internal/kafka/materialize"
)

// origin is the record that has caused a change, or 0 if no single one has. Each change carries one through the sorts of a step,
// so it has only 64 bits: the number of its partition in origins, and its offset.
type origin uint64

const offsetBits = 48

// origins numbers the partitions that a circuit has read, from 1.
type origins struct {
	partitions []materialize.Partition
	numbers    map[materialize.Partition]origin
	// last is the number of the latest partition. Records come in batches, so it saves most lookups.
	last origin
}

// of returns the origin for a record, or 0 if it does not fit.
func (o *origins) of(p materialize.Partition, offset int64) origin {
	if o.last == 0 || o.partitions[o.last-1] != p {
		o.last = o.number(p)
	}
	if o.last == 0 || offset>>offsetBits != 0 {
		return 0
	}

	return o.last<<offsetBits | origin(offset)
}

func (o *origins) number(p materialize.Partition) origin {
	if o.numbers[p] == 0 && len(o.partitions) < math.MaxUint16 {
		o.partitions = append(o.partitions, p)
		o.numbers[p] = origin(len(o.partitions))
	}

	return o.numbers[p]
}

// position returns the record of an origin. Its topic is empty for 0.
func (o *origins) position(at origin) position {
	if at == 0 {
		return position{}
	}

	return position{o.partitions[at>>offsetBits-1], int64(at & (1<<offsetBits - 1))}
}

// position names a record.
type position struct {
	materialize.Partition
	offset int64
}
