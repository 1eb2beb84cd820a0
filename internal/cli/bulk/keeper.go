package bulk

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/mirrors"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/foundation/backoff"
	"github.com/klamm/klamm/internal/kafka/produce"
	"github.com/klamm/klamm/internal/protocol/mirroring"
	"github.com/klamm/klamm/internal/protocol/record"
)

// keeper writes records to an empty topic at the offsets that they have. Meanwhile the topic is a mirror topic, whose mirror
// is named after the input. So nobody else writes to it, and its log says where an interrupted run continues.
type keeper struct {
	to       *importing // its client and topic
	name     string
	progress func(records, bytes int64)

	parts   map[int32]*keptPartition
	codecs  *record.Codecs
	waiting int // bytes
	flushed time.Time

	records, bytes int64 // that this run has written
}

// keptPartition is a keeper's position in one partition.
type keptPartition struct {
	// start and final are the bounds that the log gets. Records may lie beyond final.
	start, final int64
	end          int64 // of the log
	// unsure says that the log may have more than end, from an earlier run or a request without an answer.
	unsure  bool
	last    *kgo.Record // the last one that an earlier run has written, or nil
	waiting []*kgo.Record
}

// A keeper sends what it has collected after flushBytes or flushAfter.
const (
	flushBytes = 8 << 20
	flushAfter = time.Second
)

// newKeeper returns a keeper for the input that identity describes.
func newKeeper(to *importing, identity ...any) *keeper {
	sum := sha256.Sum256(fmt.Appendln(nil, identity...))
	return &keeper{
		to:       to,
		name:     fmt.Sprintf("%s%x", mirroring.ImportPrefix, sum[:8]),
		progress: func(int64, int64) {},
		parts:    map[int32]*keptPartition{},
		codecs:   record.NewCodecs(1),
	}
}

// bound says that the input has a partition, and where that begins and ends.
func (k *keeper) bound(partition int32, start, end int64) {
	k.parts[partition] = &keptPartition{start: start, final: end}
}

// check returns an error unless the cluster can keep offsets, and the topic is missing, empty, or has an interrupted run.
func (k *keeper) check(ctx context.Context, there bool) (interrupted bool, err error) {
	topic := k.to.topic
	switch ok, err := mirrors.KeepsOffsets(ctx, k.to.cl); {
	case err != nil:
		return false, failure.Wrap(err, "could not find out whether the cluster can keep offsets")
	case !ok:
		return false, k.refuse("klamm cluster upgrade if it is Klamm, or the command without --keep-offsets",
			"the cluster is not Klamm, or lacks the feature level %s=1", mirroring.Feature)
	case !there:
		return false, nil
	}

	own, _, err := describeConfigs(ctx, k.to.cl, topic)
	switch name := mirroring.Name(own); {
	case err != nil:
		return false, failure.Wrap(err, "could not read the configuration of topic %s", topic)
	case name == k.name:
		return true, nil
	case mirroring.IsImport(name):
		return false, k.refuse("the command that began it, or a topic that does not exist yet",
			"it has an unfinished import or replay of other records")
	case name != "":
		return false, k.refuse("a topic that does not exist yet", "mirror %s writes it", name)
	}

	ends, err := k.to.ends(ctx)
	for _, p := range slices.Sorted(maps.Keys(ends)) {
		if ends[p] > 0 {
			return false, k.refuse("a topic that does not exist yet",
				"its partition %d has used the offsets below %d", p, ends[p])
		}
	}
	return false, err
}

func (k *keeper) refuse(try, why string, args ...any) *failure.Error {
	return &failure.Error{
		Code: failure.CodeRefused,
		What: "cannot keep offsets in topic " + k.to.topic,
		Why:  fmt.Sprintf(why, args...),
		Try:  try,
	}
}

func (k *keeper) mismatch(partition int32) *failure.Error {
	return k.refuse("a topic that does not exist yet",
		"its partition %d does not match the input; something else wrote to it, or the input has lost records", partition)
}

// begin makes the topic accept only this keeper's records, or finds out how far an interrupted run has got.
func (k *keeper) begin(ctx context.Context) error {
	interrupted, err := k.check(ctx, true)
	if err != nil {
		return err
	}

	k.flushed = time.Now()
	if !interrupted {
		return k.alter(ctx, settings.Change{Key: mirroring.KeyName, Op: kmsg.IncrementalAlterConfigOpSet, Value: &k.name})
	}

	starts, err := k.to.listOffsets(ctx, k.to.cl.Admin.ListStartOffsets)
	if err != nil {
		return failure.Wrap(err, "could not read the start offsets of topic %s", k.to.topic)
	}
	ends, err := k.to.ends(ctx)
	if err != nil {
		return err
	}

	var spans []records.Span
	for index, p := range k.parts {
		p.end, p.unsure = ends[index], true
		if p.end > starts[index] {
			spans = append(spans, records.Span{Topic: k.to.topic, Partition: index, Start: p.end - 1, End: p.end, Next: p.end})
		}
	}

	k.to.app.Say("continuing after the records that topic %s has", k.to.topic)
	return records.Read(ctx, k.to.cl, spans, records.ReadOptions{PartitionBytes: 1}, func(r *kgo.Record) error {
		p := k.parts[r.Partition]
		if p.start > p.end {
			return k.mismatch(r.Partition)
		}

		p.last = r
		return nil
	})
}

func (k *keeper) alter(ctx context.Context, change settings.Change) error {
	ctx, cancel := context.WithTimeout(ctx, k.to.cl.Timeout)
	defer cancel()

	changes := []settings.Change{change}
	outcome := settings.Alter(ctx, k.to.cl, kmsg.ConfigResourceTypeTopic, []string{k.to.topic}, changes, false)[0]
	if f := outcome.Failure("could not change %s of topic %s", change.Key, k.to.topic); f != nil {
		return f
	}
	return nil
}

// write adds a record unless the topic has it, and keeps it. Offsets must increase in each partition.
func (k *keeper) write(ctx context.Context, r *kgo.Record, timed bool) error {
	p := k.parts[r.Partition]
	if p.last != nil && p.last.Offset == r.Offset && !sameRecord(p.last, r, timed) {
		return k.mismatch(r.Partition)
	}
	if r.Offset < p.end {
		return nil
	}

	if !timed {
		r.Timestamp = k.to.app.Time()
	}
	p.waiting = append(p.waiting, r)

	const overhead = 256 // of a record in memory
	k.waiting += overhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		k.waiting += len(h.Key) + len(h.Value)
	}

	if k.waiting < flushBytes && time.Since(k.flushed) < flushAfter {
		return nil
	}
	return k.flush(ctx)
}

// flush writes the records that wait.
func (k *keeper) flush(ctx context.Context) error {
	due := maps.Clone(k.parts)
	maps.DeleteFunc(due, func(_ int32, p *keptPartition) bool { return len(p.waiting) == 0 })

	err := k.append(ctx, due, k.batches)
	k.waiting, k.flushed = 0, time.Now()
	return err
}

// finish gives the partitions their bounds, so that every position in the original is valid, and lets producers write.
func (k *keeper) finish(ctx context.Context) error {
	if err := k.flush(ctx); err != nil {
		return err
	}

	err := k.append(ctx, maps.Clone(k.parts), func(p *keptPartition) ([]byte, int64, error) {
		if p.final <= p.end {
			return nil, p.end, nil
		}
		return record.EmptyBatch(p.final-1, record.NoLeaderEpoch), p.final, nil
	})
	if err != nil {
		return err
	}

	if err := k.alter(ctx, settings.Change{Key: mirroring.KeyName, Op: kmsg.IncrementalAlterConfigOpDelete}); err != nil {
		return err
	}
	k.awaitRelease(ctx)
	return nil
}

// awaitRelease gives the leaders time to learn that the key is gone. Until then they refuse producers, which do not retry that.
func (k *keeper) awaitRelease(ctx context.Context) {
	nothing := func(p *keptPartition) ([]byte, int64, error) { return nil, p.end, nil }
	_ = k.to.app.Wait(ctx, "", func(ctx context.Context) (bool, error) { // the records are complete in any case
		refusing := maps.Clone(k.parts)
		_ = k.attempt(ctx, refusing, nothing)
		return len(refusing) == len(k.parts), nil
	})
}

// stopped returns the failure of a run that has begun and not finished.
func (k *keeper) stopped(err error) *failure.Error {
	k.to.app.Say("warning: topic %s refuses producers until this is complete; "+
		"to use it as it is: klamm topic alter %[1]s --unset %s", k.to.topic, mirroring.KeyName)

	f := failure.From(err)
	f.Try = cmp.Or(f.Try, "the same command, which continues there")
	return f
}

// batches returns a partition's waiting records as batches, and the offset after them.
func (k *keeper) batches(p *keptPartition) (all []byte, end int64, err error) {
	const batchBytes, batchOffsets = 256 << 10, 1 << 30

	var b record.Builder
	end = p.end
	for rest := p.waiting; len(rest) > 0; {
		base := rest[0].Offset
		b.Reset(k.codecs, record.BuilderOptions{BaseOffset: base, Codec: record.Snappy})
		for ; len(rest) > 0 && b.Size() < batchBytes && rest[0].Offset-base < batchOffsets; rest = rest[1:] {
			r := rest[0]
			headers := client.Map(r.Headers, func(h kgo.RecordHeader) record.Header {
				return record.Header{Key: []byte(h.Key), Value: h.Value}
			})
			b.AppendRecord(record.Record{
				Offset: r.Offset, Timestamp: r.Timestamp.UnixMilli(), Key: r.Key, Value: r.Value,
				Headers: record.AppendHeaders(nil, headers...),
			})
		}

		batch, err := b.Finish()
		if err != nil {
			return nil, 0, err
		}
		all, end = append(all, batch...), batch.NextOffset()
	}
	return all, end, nil
}

// builder returns the batches that a partition gets next, and the log's end after them.
type builder func(p *keptPartition) (batches []byte, end int64, err error)

// append writes to some partitions, and removes each from due once it has succeeded. It gives up when none has for the client's
// timeout.
func (k *keeper) append(ctx context.Context, due map[int32]*keptPartition, build builder) error {
	delays, progressed := backoff.New(20*time.Millisecond, time.Second), time.Now()
	for len(due) > 0 {
		left := len(due)
		err := k.attempt(ctx, due, build)
		if len(due) < left {
			progressed = time.Now()
		}

		switch f, explained := errors.AsType[*failure.Error](err); {
		case err == nil:
		case explained:
			return f
		case ctx.Err() != nil:
			return failure.From(ctx.Err())
		case isFinal(err) || time.Since(progressed) > k.to.cl.Timeout:
			return failure.Refusal(err, err.Error(), "could not write to topic %s", k.to.topic)
		default:
			delays.Wait(ctx)
		}
	}
	return nil
}

// isFinal reports whether another attempt would get the same answer. A leader may not know the topic's key yet, and the high
// watermark may be behind the end.
func isFinal(err error) bool {
	refusal, ok := errors.AsType[*kerr.Error](err)
	return ok && !refusal.Retriable && refusal != kerr.PolicyViolation && refusal != kerr.OffsetOutOfRange
}

// attempt sends one request to each leader, and returns one of the errors.
func (k *keeper) attempt(ctx context.Context, due map[int32]*keptPartition, build builder) error {
	topics, err := k.to.cl.Admin.ListTopics(ctx, k.to.topic)
	topic := topics[k.to.topic]
	if err = cmp.Or(err, topic.Err); err != nil {
		return err
	}
	if topic.ID != k.to.detail.ID {
		return k.refuse("the same command, which begins again", "it was deleted in the meantime")
	}

	byLeader := map[int32][]produce.Append{}
	ends := map[int32]int64{}
	for index, p := range due {
		part := produce.Append{Topic: topic.Topic, TopicID: topic.ID, Partition: index}
		part.Mirror = &mirroring.Append{Mirror: k.name, End: p.end, Start: p.start}
		if part.Batches, ends[index], err = build(p); err != nil {
			return failure.Wrap(err, "could not compress the records")
		}

		leader := topic.Partitions[index].Leader
		byLeader[leader] = append(byLeader[leader], part)
	}

	for leader, parts := range byLeader {
		request := produce.Request{Appends: parts, Timeout: k.to.cl.Timeout}
		response, failed := request.Send(ctx, k.to.cl.Broker(int(leader)))

		for i, part := range parts {
			index, verdict := part.Partition, failed
			if failed == nil {
				verdict = response.Answers[i].Explained()
			}
			if errors.Is(verdict, produce.ErrNoAnswer) {
				verdict = errors.New("the leader has not confirmed the records; use acks=all")
			}

			p := due[index]
			switch {
			case verdict == nil:
				k.advance(p, ends[index])
				delete(due, index)
			case errors.Is(verdict, kerr.OffsetOutOfRange):
				if err := k.relocate(ctx, index, p); err != nil {
					return err
				}
			case !errors.Is(verdict, kerr.PolicyViolation):
				p.unsure = true
			}
			err = cmp.Or(err, verdict)
		}
	}
	return err
}

// relocate finds the end of a log that does not end where it should.
func (k *keeper) relocate(ctx context.Context, index int32, p *keptPartition) error {
	if !p.unsure {
		return k.mismatch(index)
	}

	ends, err := k.to.ends(ctx)
	if ends[index] > p.end {
		k.advance(p, ends[index])
	}
	return err
}

// advance notes that a log has the records before end.
func (k *keeper) advance(p *keptPartition, end int64) {
	p.end = end
	for len(p.waiting) > 0 && p.waiting[0].Offset < end {
		size := int64(len(p.waiting[0].Key) + len(p.waiting[0].Value))
		k.records++
		k.bytes += size
		k.progress(1, size)

		p.waiting[0] = nil
		p.waiting = p.waiting[1:]
	}
}
