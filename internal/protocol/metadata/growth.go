package metadata

import (
	"encoding/json"
	"reflect"
	"slices"

	"github.com/klamm/klamm/internal/protocol/tagged"
	"github.com/klamm/klamm/internal/protocol/wire"
)

// Growth is what remains to be done after a topic has got more partitions. internal/broker/grow describes the steps.
// The methods accept nil, which stands for a topic that does not grow.
type Growth struct {
	// Sequence is the metadata offset of the last change, or a little less. The next change names it.
	Sequence int64 `json:"sequence"`
	// Unannounced is the first partition in which some group that reads the topic may still lack an offset, or 0.
	Unannounced int32 `json:"unannounced,omitempty"`

	// From and To are the old and the new number of partitions. To is a multiple of From. They and the fields below
	// are zero unless the growth keeps the order of keys.
	From int32 `json:"from,omitempty"`
	To   int32 `json:"to,omitempty"`
	// Began is when the partitions were added, in ms since 1970.
	Began int64 `json:"began,omitempty"`
	// Line has an offset for each old partition. No key that has moved has a record from there on. It is nil until
	// the producers have switched to the new number.
	Line []int64 `json:"line,omitempty"`
	// Held are the new partitions that show no record to consumers, in ascending order.
	Held []int32 `json:"held,omitempty"`
}

// KeepsOrder reports whether the growth holds partitions, or may hold them again.
func (g *Growth) KeepsOrder() bool { return g != nil && g.To > 0 }

// HoldsAny reports whether some partition is held.
func (g *Growth) HoldsAny() bool { return g != nil && len(g.Held) > 0 }

// Holds reports whether a partition is held.
func (g *Growth) Holds(partition int32) bool {
	if g == nil {
		return false
	}

	_, held := slices.BinarySearch(g.Held, partition)
	return held
}

// IsUnannounced reports whether a group may still lack its first offset in a new partition.
func (g *Growth) IsUnannounced(partition int32) bool {
	return g != nil && g.Unannounced > 0 && partition >= g.Unannounced
}

// Parent returns the old partition that a new one takes its keys from. That holds for every partitioner that takes a
// hash modulo the number of partitions, because (h mod To) mod From is h mod From.
func (g *Growth) Parent(partition int32) int32 { return partition % g.From }

// NewPartitions returns the partitions from From to To.
func (g *Growth) NewPartitions() (all []int32) {
	for partition := g.From; partition < g.To; partition++ {
		all = append(all, partition)
	}
	return all
}

// FirstLeader returns the leader of the first partition that has one. It does what one broker has to do for the whole topic.
func (t *Topic) FirstLeader() int32 {
	i := slices.IndexFunc(t.Partitions, func(p Partition) bool { return p.Leader != NoLeader })
	if i < 0 {
		return NoLeader
	}

	return t.Partitions[i].Leader
}

// storedGrowth is the value of tagged.Growth in a record.
type storedGrowth struct {
	Version int     `json:"version"`
	Topic   []byte  `json:"topic"`
	Growth  *Growth `json:"growth"`
}

const growthVersion = 1

// GrowthRecord returns the record that sets the growth of a topic. With nil, it ends the growth.
func GrowthRecord(topic wire.UUID, g *Growth) Record {
	data, _ := json.Marshal(storedGrowth{Version: growthVersion, Topic: topic[:], Growth: g}) // it has only numbers and bytes
	return &wire.NoOpRecord{Tags: wire.OneTag(tagged.Growth, data)}
}

// changeGrowth applies the field tagged.Growth of a record, if it has one.
func (b *builder) changeGrowth(r *wire.NoOpRecord) error {
	data, ok := r.Tags.Field(tagged.Growth)
	if !ok {
		return nil
	}

	var stored storedGrowth
	if json.Unmarshal(data, &stored) != nil || stored.Version != growthVersion || len(stored.Topic) != len(wire.UUID{}) {
		return corrupt("the growth of a topic is damaged, or a newer release wrote it; start that release")
	}

	t, err := b.topic(wire.UUID(stored.Topic), r)
	if err != nil {
		return err
	}
	if !stored.Growth.fits(len(t.after.Partitions)) {
		return corrupt("the growth of topic %q does not fit its %d partitions", t.after.Name, len(t.after.Partitions))
	}

	t.after.Growth = stored.Growth
	b.delta.Growths = append(b.delta.Growths, t.after.ID)
	return nil
}

// fits reports whether all numbers are possible in a topic with so many partitions.
func (g *Growth) fits(partitions int) bool {
	switch {
	case g == nil:
		return true
	case g.To == 0:
		return g.From == 0 && len(g.Line)+len(g.Held) == 0
	case g.From <= 0, g.To <= g.From, int(g.To) > partitions, g.Line != nil && len(g.Line) != int(g.From):
		return false
	}

	return len(g.Held) == 0 || slices.IsSorted(g.Held) && g.Held[0] >= g.From && g.Held[len(g.Held)-1] < g.To
}

// compareGrowths returns the topics of the second image whose growth differs from that in the first.
func compareGrowths(before, after *Image) (changed []wire.UUID) {
	for t := range after.Topics() {
		var old *Growth
		if was := before.TopicByID(t.ID); was != nil {
			old = was.Growth
		}

		if old != t.Growth && !reflect.DeepEqual(old, t.Growth) {
			changed = append(changed, t.ID)
		}
	}
	return changed
}
