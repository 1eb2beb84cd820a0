package materialize

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// The entries that a view in a pool has besides its status. Its own offsets would not fit into metadata.
const (
	// readEntry has the sum of the offsets that its state covers.
	readEntry = "klamm>read"
	// cutSumEntry has a checksum of its last cut.
	cutSumEntry = "klamm>cut-sum"
	// statePrefix begins a name that goes on with its changelog. The offset of its result has that entry, because the offset of
	// the changelog disappears with that topic.
	statePrefix = "klamm>state:"
)

// Member names a view in the offsets of its group.
type Member struct {
	Changelog, Result string
	Inputs            []string
	// OwnGroup says that the view's record names no pool. It is then a pool of one, as upgrade.go describes.
	OwnGroup bool
}

// StatusPartition returns the partition whose offset has the view's status.
func (m Member) StatusPartition() Partition {
	if m.OwnGroup {
		return Partition{Topic: m.OwnGroupTopics()[0]}
	}

	return Partition{Topic: m.Changelog}
}

// HadState reports whether the offsets of a pool say that the view has committed to its changelog.
func (m Member) HadState(offsets []Offset) bool {
	if m.OwnGroup {
		return hadStateInOwnGroup(offsets)
	}

	return slices.ContainsFunc(offsets, func(o Offset) bool {
		return o.Topic == m.Result && slices.ContainsFunc(o.Entries, func(e taskmeta.Entry) bool {
			changelog, ok := strings.CutPrefix(e.Name, statePrefix)
			return ok && changelog == m.Changelog
		})
	})
}

// LostChangelog returns the error for a changelog that has had state, and is gone or empty.
func LostChangelog(topic, how string) error {
	return lost("topic %s, which had the state, %s", topic, how)
}

// Progress interprets the offsets of the view's group.
func (m Member) Progress(offsets []Offset) Progress {
	if m.OwnGroup {
		return ProgressOf(offsets)
	}

	own := slices.IndexFunc(offsets, func(o Offset) bool { return o.Topic == m.Changelog })
	if own < 0 {
		p := Progress{IsBehind: true}
		if m.HadState(offsets) {
			p.Failure, p.Lost = LostChangelog(m.Changelog, "was deleted").Error(), true
		}
		return p
	}

	p := Progress{Status: ProgressOf(offsets[own : own+1]).Status, Cut: map[Partition]int64{}}
	var poolSum int64
	for _, o := range offsets {
		if cut, ok := o.entry(cutEntry); ok && slices.Contains(m.Inputs, o.Topic) {
			p.Cut[o.Partition] = cut
			poolSum += cutSumOf(o.Partition, cut)
		}
	}

	p.ReadSum, _ = offsets[own].entry(readEntry)
	if sum, _ := offsets[own].entry(cutSumEntry); sum != poolSum || p.Time == 0 {
		p.Cut, p.IsBehind = nil, true
	}
	return p
}

// pooledOffsets returns the offsets of a view in a pool. The host chooses the Next of the first.
func (v *View) pooledOffsets(status Status) []Offset {
	var read, sum int64
	for _, in := range v.inputs {
		read += max(in.current.Next, in.current.Cut)
		sum += cutSumOf(in.Partition, in.current.Cut)
	}

	entries := []taskmeta.Entry{{Name: readEntry, Value: read}, {Name: cutSumEntry, Value: sum}, status.entry()}
	offsets := []Offset{{Partition: Partition{Topic: v.o.Changelog}, Entries: entries}}

	// The offset of the result has to be committed now and then, or it would expire.
	needsNote := v.outcome == published && v.Written != v.notedWritten || v.Now().Sub(v.lastStateNote).Abs() >= HeartbeatInterval
	if needsNote && !v.o.Withholds {
		v.lastStateNote, v.notedWritten = v.Now(), v.Written
		offsets = append(offsets, v.resultOffset())
	}
	return offsets
}

// resultOffset returns the offset of the view's result, which is also the cut of the views above it.
func (v *View) resultOffset() Offset {
	end := max(v.Result.After, v.Result.Next+v.Result.Markers)
	entries := []taskmeta.Entry{{Name: cutEntry, Value: end}, {Name: statePrefix + v.o.Changelog}}

	return Offset{Partition: v.result.topic.Partition, Next: end, Entries: entries}
}

// cutSumOf returns a partition's share of the checksum of a cut. The shares are added, so their order does not matter.
func cutSumOf(p Partition, offset int64) int64 {
	h := fnv.New64a()
	_, _ = h.Write(binary.AppendVarint(fmt.Appendf(nil, "%s/%d/", p.Topic, p.Number), offset)) // a hash never fails

	// FNV alone is almost linear in its last bytes, so two partitions could make up for each other.
	sum := h.Sum64()
	sum = (sum ^ sum>>32) * 0x9e3779b97f4a7c15
	return int64(sum ^ sum>>29)
}
