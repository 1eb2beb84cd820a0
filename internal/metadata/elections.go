package metadata

import (
	"encoding/binary"
	"slices"

	"github.com/klamm/klamm/internal/wire"
)

// ReportsFeature is the name by which nodes say in their registration that they send and use wire.ReplicaReport, and
// keep Partition.UncleanEpoch. It is never finalized.
const ReportsFeature = "klamm.replica.reports"

// uncleanEpochTag is the tagged field of a PartitionRecord that holds Partition.UncleanEpoch. Release 0.3 ignores it.
const uncleanEpochTag = 0x6b75

// Reports reports whether the broker's release has ReportsFeature.
func (b *Broker) Reports() bool {
	return slices.ContainsFunc(b.Features, func(f FeatureRange) bool { return f.Name == ReportsFeature })
}

// TracksUncleanElections reports whether all nodes keep Partition.UncleanEpoch. Otherwise it may miss an election.
func (i *Image) TracksUncleanElections() bool {
	for b := range i.brokers.all() {
		if !b.Reports() {
			return false
		}
	}
	isReports := func(f wire.RegisterControllerRecordControllerFeature) bool { return f.Name == ReportsFeature }
	for c := range i.controllers.all() {
		if !slices.ContainsFunc(c.Features, isReports) {
			return false
		}
	}
	return true
}

// tags returns the fields of a partition that Kafka's PartitionRecord lacks, or nil if they have their zero values.
func (p *Partition) tags() *wire.Tags {
	if p.UncleanEpoch == 0 {
		return nil
	}
	return wire.OneTag(uncleanEpochTag, binary.BigEndian.AppendUint32(nil, uint32(p.UncleanEpoch)))
}

// readTags is the reverse of tags.
func (p *Partition) readTags(tags *wire.Tags) {
	if data, _ := tags.Field(uncleanEpochTag); len(data) == 4 {
		p.UncleanEpoch = int32(binary.BigEndian.Uint32(data))
	}
}
