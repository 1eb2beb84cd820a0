package erasures

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/topics"
	"github.com/klamm/klamm/internal/protocol/erasure"
)

// This file is about records that a search cannot find, because the topic no longer has them.

// addFormer covers the records of some keys that have expired, or were trimmed or compacted away. Restore points may have them,
// and so may the first segment of a log.
func (f *finder) addFormer(all []keys.Key) {
	isFound := map[string]bool{}
	for in := range f.whole {
		isFound[in.key] = true
	}

	for _, k := range all {
		// In a compacted topic they can be at any offset, so each replica has to read its log. A key that still has a
		// record spares the other partitions that, since compaction works only if a key keeps its partition.
		anywhere := f.target.hasVersions
		for _, form := range k.Forms {
			anywhere = anywhere && !isFound[string(form.Bytes)]
		}

		for _, log := range f.logs {
			before := erasure.Record{Offset: log.Start, Epoch: f.target.Partitions[log.Partition].LeaderEpoch}
			if anywhere {
				before.Offset = log.End
			}
			f.addFormerIn(log.Partition, k, before)
		}
	}
}

func (f *finder) addFormerIn(partition int32, k keys.Key, before erasure.Record) {
	for _, form := range k.Forms {
		if before.Offset > 0 && f.whole[keyIn{partition, string(form.Bytes)}] == nil {
			f.former[partition] = append(f.former[partition], erasure.Key{Digest: erasure.DigestOf(form.Bytes), Before: before})
			f.Former++
		}
	}
}

// addNotes names what the user may take to be covered, and is not.
func (f *finder) addNotes(ctx context.Context) {
	note := func(format string, args ...any) { f.Notes = append(f.Notes, fmt.Sprintf(format, args...)) }

	if f.target.mirror != "" {
		note("topic %s is a copy; the source of mirror %s keeps its records until you erase them there", f.Topic, f.target.mirror)
	}
	if f.selection.Filter != nil && slices.ContainsFunc(f.logs, func(s records.Span) bool { return s.Start > 0 }) {
		note("a filter cannot see what topic %s has deleted already, and a restore point may have that; --key covers it", f.Topic)
	}

	deleted, _ := topics.ListDeleted(ctx, f.cl) // klamm topic erasures says if they cannot be listed
	for _, d := range deleted {
		if d.Name == f.Topic {
			note("a deleted topic %s keeps its records until %s; klamm topic purge %s removes it",
				d.Name, time.UnixMilli(d.UntilMS).Format(time.DateOnly), d.Name)
		}
	}
}
