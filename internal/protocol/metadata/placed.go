package metadata

import (
	"encoding/binary"
	"time"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Placer is who chose the replicas of a partition.
type Placer int8

// The placers.
const (
	PlacedByController Placer = iota // when it created the partition or grew an internal topic; also if it is unknown
	PlacedByClient
	PlacedByBalancer
)

// WithPlacer returns the tagged fields of a record, with one more that says who places the partition and when.
func WithPlacer(tags *wire.Tags, by Placer, at time.Time) *wire.Tags {
	if tags == nil {
		tags = new(wire.Tags)
	}
	tags.Fields = append(tags.Fields, placedField(by, uint32(at.Unix())))
	return tags
}

func placedField(by Placer, at uint32) wire.Tag {
	return wire.Tag{ID: tagged.Placed, Data: append(binary.BigEndian.AppendUint32(nil, at), byte(by))}
}

// WithWanted returns the tagged fields of a record, with one more that sets Partition.Wanted.
func WithWanted(tags *wire.Tags, replicas int) *wire.Tags {
	if tags == nil {
		tags = new(wire.Tags)
	}
	tags.Fields = append(tags.Fields, wantedField(replicas))
	return tags
}

func wantedField(replicas int) wire.Tag {
	return wire.Tag{ID: tagged.Wanted, Data: tagged.WantedValue(replicas)}
}

// WantedIn returns the number of replicas in the field tagged.Wanted of a record or a request.
func WantedIn(tags *wire.Tags) (replicas int, ok bool) {
	if data, _ := tags.Field(tagged.Wanted); len(data) == 1 {
		return int(data[0]), true
	}
	return 0, false
}

// Moving reports whether a reassignment of the partition is running.
func (p *Placement) Moving() bool { return len(p.Adding)+len(p.Removing) > 0 }
