package metadata

import (
	"encoding/binary"

	"github.com/klamm/klamm/internal/protocol/releases"
	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// SetHandover makes a record set Partition.Handover. Other records keep it, unless they start a new leader epoch.
func SetHandover(r *wire.PartitionChangeRecord, on bool) {
	data := []byte{0}
	if on {
		data[0] = 1
	}
	r.Tags = wire.OneTag(tagged.Handover, data)
}

// tags returns the fields of a partition that Kafka's PartitionRecord lacks, or nil if they have their zero values.
func (p *Partition) tags() *wire.Tags {
	var fields []wire.Tag
	if p.UncleanEpoch != 0 {
		fields = append(fields, wire.Tag{ID: tagged.UncleanEpoch, Data: binary.BigEndian.AppendUint32(nil, uint32(p.UncleanEpoch))})
	}
	if p.Handover {
		fields = append(fields, wire.Tag{ID: tagged.Handover, Data: []byte{1}})
	}
	if p.PlacedBy != PlacedByController {
		fields = append(fields, placedField(p.PlacedBy, p.PlacedAt))
	}
	if p.Truncations != "" {
		fields = append(fields, p.Truncations.Tags().Fields...)
	}
	if p.Wanted != 0 {
		fields = append(fields, wantedField(int(p.Wanted)))
	}
	if fields == nil {
		return nil
	}
	return &wire.Tags{Fields: fields}
}

// readTags is the reverse of tags.
func (p *Partition) readTags(tags *wire.Tags) {
	if data, _ := tags.Field(tagged.UncleanEpoch); len(data) == 4 {
		p.UncleanEpoch = int32(binary.BigEndian.Uint32(data))
	}
	if data, _ := tags.Field(tagged.Handover); len(data) == 1 {
		p.Handover = data[0] != 0
	}
	if data, _ := tags.Field(tagged.Placed); len(data) == 5 {
		p.PlacedAt, p.PlacedBy = binary.BigEndian.Uint32(data), Placer(data[4])
	}
	if wanted, ok := WantedIn(tags); ok {
		p.Wanted = uint8(wanted)
	}
}

// RepairsReplicas reports whether all brokers report damaged replicas, and answer each other's requests for a repair.
func (i *Image) RepairsReplicas() bool { return i.Feature(releases.Feature) >= releases.Level08 }
