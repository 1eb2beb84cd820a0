package materialize

import (
	"slices"

	"github.com/klamm/klamm/internal/protocol/taskmeta"
)

// Releases up to 0.7 have created views without a pool. Such a view runs as a pool of one, in its own group and with its own
// changelog, until it is rebuilt. Servers of 0.7 may share that group with this release, and cannot tell which of two statuses
// is the later one. So its offsets keep their layout: one for each input partition, and the status in the first.

// OwnGroupTopics returns the topics that have offsets in a view's own group. The group can only fence a transaction that has
// an offset, so a view without inputs commits one for its result.
func (m Member) OwnGroupTopics() []string {
	if len(m.Inputs) == 0 {
		return []string{m.Result}
	}

	return m.Inputs
}

func (v *View) ownGroupOffsets(status Status) (offsets []Offset) {
	for _, in := range v.inputs {
		entries := []taskmeta.Entry{{Name: cutEntry, Value: in.current.Cut}}
		offsets = append(offsets, Offset{in.Partition, in.current.Next, entries})
	}
	if offsets == nil {
		offsets = []Offset{{Partition: v.result.topic.Partition, Next: v.Result.Next + v.Result.Markers}}
	}

	offsets[0].Entries = append(offsets[0].Entries, status.entry())
	return offsets
}

// hadStateInOwnGroup reports whether the offsets show progress. A failure before the first commit leaves offsets without any.
func hadStateInOwnGroup(offsets []Offset) bool {
	hasRead := func(o Offset) bool {
		_, isOwn := o.entry(cutEntry)
		return isOwn && o.Next > 0
	}

	return slices.ContainsFunc(offsets, hasRead) || ProgressOf(offsets).Time > 0
}
