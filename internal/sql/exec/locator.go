package exec

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/data/schema"
	"github.com/klamm/klamm/internal/sql/format"
	"github.com/klamm/klamm/internal/sql/plan"
	"github.com/klamm/klamm/internal/sql/types"
	"github.com/klamm/klamm/serde"
	"github.com/klamm/klamm/streams"
)

// partitioners are the ones that SQL can recognize and follow.
var partitioners = [...]struct {
	name      plan.Partitioner
	partition streams.Partitioner
}{{plan.Murmur2, streams.Murmur2}, {plan.CRC32, streams.CRC32}, {plan.FNV1a, streams.FNV1a}}

// PartitionerOf returns a partitioner by its name, or nil.
func PartitionerOf(name plan.Partitioner) streams.Partitioner {
	for _, p := range partitioners {
		if p.name == name {
			return p.partition
		}
	}
	return nil
}

// partitionerSet has a bit for each of partitioners.
type partitionerSet = uint32

const allPartitioners partitionerSet = 1<<len(partitioners) - 1

func setOf(names ...plan.Partitioner) (set partitionerSet) {
	for i, p := range partitioners {
		if slices.Contains(names, p.name) {
			set |= 1 << i
		}
	}
	return set
}

// locator finds out which partitioners explain the partitions of a source's records. If one explains them all, each key is in one
// partition. It is not safe for concurrent use.
type locator struct {
	format     format.Format
	keys       *KeyCodec
	partitions int32
	// hasUUID says that equal keys can differ in case.
	hasUUID bool
	// schema is the first key's schema, in a format with a registry.
	schema  *schema.Header
	encoded []byte
}

func newLocator(s *plan.Source, partitions int) *locator {
	columns, _ := s.Part(plan.KeyRole)

	return &locator{
		format:     s.Key.Format,
		keys:       NewKeyCodec(s, nil),
		partitions: int32(partitions),
		hasUUID:    types.StructOf(columns...).Has(types.KindUUID),
	}
}

// narrow returns the candidates that put the key of a record into its partition.
func (l *locator) narrow(ctx context.Context, candidates partitionerSet, record *kgo.Record, k *Key) partitionerSet {
	if l.partitions <= 1 || candidates == 0 {
		return candidates
	}

	data, ok := l.bytesOf(ctx, record, k)
	if !ok {
		return 0
	}

	for i := range partitioners {
		if candidates&(1<<i) != 0 && partitioners[i].partition(data, l.partitions) != record.Partition {
			candidates &^= 1 << i
		}
	}
	return candidates
}

// hasOneSpelling reports whether equal keys always have equal bytes.
func (l *locator) hasOneSpelling() bool { return l.format == format.Kafka && !l.hasUUID }

// bytesOf returns the bytes that all records with an equal key have. It reports false if that cannot be known.
func (l *locator) bytesOf(ctx context.Context, record *kgo.Record, k *Key) (data []byte, ok bool) {
	data, _, _, _ = l.keys.Cut(record.Key)
	switch {
	case l.hasOneSpelling():
		return data, true
	case l.format == format.Debezium: // a key has its schema, which can change
		return nil, false
	case l.format.UsesRegistry():
		h, _, err := schema.Split(LastHeader(record.Headers, schema.KeyHeader), data)
		if l.schema == nil {
			l.schema = new(h)
		}
		return data, err == nil && h == *l.schema
	}

	// Producers can spell the same JSON, CSV or UUID in several ways.
	var err error
	l.encoded, err = l.keys.Append(ctx, l.encoded[:0], serde.Field{}, *k)
	data, _, _, _ = l.keys.Cut(l.encoded)
	return data, err == nil
}

// PlacementOf returns where some records of a source have their keys. The format of the keys must need no registry.
func PlacementOf(ctx context.Context, s *plan.Source, partitions int, sample []*kgo.Record) plan.Placement {
	placement := plan.Placement{Keys: map[string]int32{}}
	l := newLocator(s, partitions)
	candidates := allPartitioners
	for _, record := range sample {
		if record.Key == nil {
			continue
		}
		k, err := l.keys.Decode(ctx, serde.Field{}, record.Key)
		if err != nil || k.hasNull() {
			continue
		}

		id := string(types.AppendRow(nil, k.Values))
		if partition, seen := placement.Keys[id]; seen && partition != record.Partition {
			placement.Scattered = true
		}
		placement.Keys[id] = record.Partition
		candidates = l.narrow(ctx, candidates, record, &k)
	}
	if len(placement.Keys) == 0 {
		return plan.Placement{}
	}

	placement.Custom = candidates == 0
	for i, p := range partitioners {
		if candidates&(1<<i) != 0 {
			placement.Partitioners = append(placement.Partitioners, p.name)
		}
	}
	return placement
}
