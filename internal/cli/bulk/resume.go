package bulk

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// continueFile finds out what has happened to the topic since the file was written, and limits the spans to what the
// file lacks. It changes the file only if it can be continued.
func (e *exporting) continueFile(ctx context.Context, f *exportFile) error {
	if err := f.inspect(e.of.topic, e.file+descriptionSuffix); err != nil {
		return err
	}
	if err := e.checkSameLog(ctx, f); err != nil {
		return err
	}

	e.inherit(f)
	for i := range e.spans {
		span := &e.spans[i]
		e.checkStart(f, *span)
		span.Start = min(max(span.Start, f.next(span.Partition)), span.End)
		span.Pinned = f.whole > 0 || f.earlier.Partitions > 0
	}

	if e.description.effective().compacts() || f.earlier.effective().compacts() {
		if err := e.findDeletedKeys(ctx, f); err != nil {
			return err
		}
	}

	if torn := f.size - f.whole; torn > 0 {
		e.Say("removed %s of incomplete data from the end of %s", humanize.Count(torn, "byte"), f.Name())
	}
	return f.prepareToAppend()
}

// checkSameLog refuses a file whose records come from another log. Its offsets would skip records of the topic.
func (e *exporting) checkSameLog(ctx context.Context, f *exportFile) error {
	now, earlier := e.description, f.earlier
	switch {
	case earlier.Topic != "" && earlier.Topic != now.Topic:
		return otherLog("the file has records of topic %s", earlier.Topic)
	case earlier.TopicID != "" && now.TopicID != "" && earlier.TopicID != now.TopicID:
		return otherLog("the file has records of an older topic %s, which was deleted, or of another cluster", now.Topic)
	}

	for p := range f.last {
		if p >= now.Partitions {
			return otherLog("the file has records of partition %d, which the topic lacks", p)
		}
	}

	// An id does not reveal a truncated log. Open transactions do not matter here, so this reads uncommitted records.
	logs, _, err := records.ResolveOnline(ctx, e.cl, e.topics, e.Partitions, records.Whole(), false)
	if err != nil {
		return err
	}

	var spans []records.Span
	for _, span := range logs {
		next := f.next(span.Partition)
		if next > span.Next {
			return diverged(f.last[span.Partition])
		}
		if next > span.First {
			span.Start, span.End = next-1, next
			spans = append(spans, span)
		}
	}

	o := records.ReadOptions{Control: true, PartitionBytes: 1, Skips: &records.Skips{Allowed: true}}
	return records.Read(ctx, e.cl, spans, o, func(r *kgo.Record) error { return checkExported(f.last[r.Partition], r) })
}

// checkExported compares a record of the file with the one at its offset in the topic.
func checkExported(exported, stored *kgo.Record) error {
	// --key json and --value json remove spaces.
	same := func(exported, stored []byte) bool {
		var compact bytes.Buffer
		return bytes.Equal(exported, stored) ||
			json.Compact(&compact, stored) == nil && compact.String() == string(exported)
	}

	// An added tombstone may have the offset of a marker or an aborted record.
	added := exported.Value == nil && stored.Attrs.IsTransactional()
	sameTime := exported.Timestamp.UnixMilli() == stored.Timestamp.UnixMilli()
	if added || sameTime && same(exported.Key, stored.Key) && same(exported.Value, stored.Value) {
		return nil
	}
	return diverged(exported)
}

func diverged(exported *kgo.Record) error {
	return otherLog("partition %d does not have the file's record at offset %d: its log was truncated, "+
		"the topic was deleted and created again, or this is another cluster", exported.Partition, exported.Offset)
}

func otherLog(format string, args ...any) error {
	return &failure.Error{
		Code: failure.CodeInput,
		Why:  fmt.Sprintf(format, args...),
		Try:  "keep the file, which is unchanged, and export to another --file",
	}
}

// inherit continues the description of the earlier runs.
func (e *exporting) inherit(f *exportFile) {
	now, earlier := &e.description, f.earlier
	now.Records = f.records
	now.Schemas = earlier.Schemas
	now.Losses = earlier.Losses
	maps.Copy(now.Starts, earlier.Starts)
	maps.Copy(now.Ends, earlier.Ends)

	if earlier.Partitions > 0 && now.Partitions > earlier.Partitions {
		e.Say("topic %s has grown from %d to %d partitions", now.Topic, earlier.Partitions, now.Partitions)
	}

	if len(now.effective()) == 0 {
		now.Configs = earlier.Configs
		now.Inherited = earlier.Inherited
	}
	if changed := now.effective().differing(earlier.effective()); len(changed) > 0 && len(earlier.effective()) > 0 {
		e.Say("topic %s has new settings, which an import will use: %s", now.Topic, changed)
	}
}

// checkStart notes records that were written after the last run, and deleted before this one.
func (e *exporting) checkStart(f *exportFile, span records.Span) {
	end, wasRead := f.earlier.Ends[span.Partition]
	end = max(end, f.next(span.Partition))
	isNew := f.earlier.Partitions > 0 && span.Partition >= f.earlier.Partitions

	if (wasRead || isNew || end > 0) && span.First > end {
		e.noteLoss("offsets %d to %d of partition %d were deleted before they could be exported",
			end, span.First-1, span.Partition)
	}
}

// noteLoss adds to what the export has missed, unless an earlier run has reported the same.
func (e *exporting) noteLoss(format string, args ...any) {
	if loss := fmt.Sprintf(format, args...); !slices.Contains(e.description.Losses, loss) {
		e.Say("warning: %s", loss)
		e.description.Losses = append(e.description.Losses, loss)
		e.losses = append(e.losses, loss)
	}
}
