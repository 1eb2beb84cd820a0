package bulk

import (
	"cmp"
	"context"
	"errors"

	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/offsetmap"
	"github.com/klamm/klamm/internal/client/records"
)

// offsetRun is records of a partition that had consecutive offsets. They are written in order, so they can share one function.
type offsetRun struct {
	topic   string
	end     int64 // the offset that continues it
	written func(partition int32, offset int64)
}

// noteOffset returns the function that notes the new offset of a record, or nil if it had none before.
func (i *importing) noteOffset(rec *records.JSONRecord) func(partition int32, offset int64) {
	if !rec.HasOffset || !rec.HasPartition || i.repartition {
		return nil
	}

	run := i.runs[rec.Partition]
	if run == nil || run.topic != rec.Topic || run.end != rec.Offset {
		topic, old := rec.Topic, rec.Offset
		run = &offsetRun{topic: topic, written: func(partition int32, offset int64) {
			i.offsets.Add(topic, partition, old, offset)
			old++
		}}
		i.runs[rec.Partition] = run
	}

	run.end = rec.Offset + 1
	return run.written
}

// saveOffsets stores the old and new offsets for klamm group import: in the cluster, or else in a file.
func (i *importing) saveOffsets(ctx context.Context) {
	from, id := i.description, offsetmap.ID(i.detail.ID)
	m := i.offsets.Finish()
	if len(m) == 0 && from.Topic != "" {
		m = offsetmap.Map{{Source: from.Topic, Repartitioned: i.repartition}}
	}
	if len(m) == 0 {
		return
	}
	if id != "" && id == from.TopicID && m.Moved() {
		i.app.Say("the records came from this topic, and its groups will read them again; if it has no newer records, " +
			"klamm group import FILE --offsets original moves exported groups to their places among them")
	}

	for n := range m {
		m[n].TopicID = id
		if m[n].Source == from.Topic {
			m[n].SourceID = from.TopicID
		}
	}

	refusal := errors.New("the cluster has no topic ids")
	if id != "" {
		refusal = offsetmap.Save(ctx, i.cl, m)
	}
	if refusal == nil || !m.Moved() {
		return
	}

	i.app.Say("warning: could not save the records' new offsets in topic %s: %v", offsetmap.Topic, refusal)
	name := cmp.Or(i.file, i.topic) + ".klamm-offsets"
	var earlier offsetmap.Map
	_, err := readNote(name, &earlier)
	if err == nil {
		err = writeNote(name, append(earlier, m...))
	}
	if err != nil {
		i.app.Say("warning: %v; restore the topic's groups by time, with klamm group seek", err)
		return
	}
	i.app.Say("to restore the topic's groups, run klamm group import with --offset-map %s", humanize.Quote(name))
}
