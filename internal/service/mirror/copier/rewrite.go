package copier

import (
	"bytes"
	"context"
	"math"
	"time"

	"github.com/klamm/klamm/internal/kafka/fetch"
	"github.com/klamm/klamm/internal/protocol/record"
	"github.com/klamm/klamm/internal/service/mirror/shift"
)

const (
	// maxRewritten limits a rewritten batch before compression.
	maxRewritten = 1 << 20
	// confirmedTime is how long after a look at the copy's end its shifts may be stored. No instance takes over sooner.
	confirmedTime = 5 * time.Second
)

// rewriter puts committed records into the batches of an idempotent producer. Kafka takes one batch of a partition in each
// request, so it joins the original's.
type rewriter struct {
	load    *load
	codecs  *record.Codecs
	limit   int
	shifts  *shift.Run
	builder record.Builder
	open    part // without its data
	codec   record.Codec
}

// rewrite fills the load of a copy that cannot keep offsets. next is the offset after the answer. It returns the shifts to store,
// or nil.
func (l *lane) rewrite(ctx context.Context, load *load, a answer, next int64) (*shift.Run, error) {
	p := a.partition
	if next == p.position {
		return nil, nil
	}

	config, err := l.configs.of(ctx, l.To, p.id.Topic)
	if err != nil {
		return nil, writing(err)
	}

	// The margin is for a codec that makes records larger.
	w := &rewriter{
		load:   load,
		codecs: l.Codecs,
		limit:  min(config.maxBatch*7/8, maxRewritten),
		shifts: shift.Begin(p.end, p.position),
	}
	if err := w.addAll(a); err != nil {
		return nil, reading(err)
	}
	w.shifts.Reach(next)

	// A shift that an earlier attempt has stored may lie within these records, so the stored state is compared in any case.
	p.end, p.position = w.shifts.End(), next
	return w.shifts, nil
}

func (w *rewriter) addAll(a answer) error {
	committed, err := fetch.BatchesOf(a.FetchResponseTopicPartition)
	if err != nil {
		return err
	}

	for {
		batch, err := committed.Take()
		if err != nil {
			return err
		}
		if batch == nil {
			return w.finish()
		}

		err = batch.Each(w.codecs, maxDecompressed, func(r record.Record) error {
			if r.Offset < a.partition.next {
				return nil
			}
			return w.add(r, batch.Codec())
		})
		if err != nil {
			return err
		}
	}
}

func (w *rewriter) add(r record.Record, codec record.Codec) error {
	if w.open.records > 0 && (codec != w.codec || w.builder.SizeWith(r.Key, r.Value, len(r.Headers)) > w.limit) {
		if err := w.finish(); err != nil {
			return err
		}
	}

	if w.open.records == 0 {
		p := w.load.partition
		w.open.end, w.codec = w.shifts.End(), codec
		producer := &record.Producer{ID: p.topic.Producer.ID, Sequence: p.sequence(w.open.end)}
		w.builder.Reset(w.codecs, record.BuilderOptions{LeaderEpoch: record.NoLeaderEpoch, Codec: codec, Producer: producer})
	}

	w.shifts.Add(r.Offset)
	r.Offset = int64(w.open.records)
	w.builder.AppendRecord(r)
	w.open.records++
	return nil
}

func (w *rewriter) finish() error {
	if w.open.records == 0 {
		return nil
	}

	batch, err := w.builder.Finish()
	w.open.data = bytes.Clone(batch)
	w.load.parts = append(w.load.parts, w.open)
	w.open = part{}
	return err
}

// sequence returns the sequence number of the record at an offset of the copy.
func (p *partition) sequence(offset int64) int32 {
	return int32((offset - shift.Base(p.topic.Producer, p.id.Index)[0]) & math.MaxInt32)
}

// checkSequence stops a partition unless the mirror has written the copy's last batch, and everything before it.
func (p *partition) checkSequence(last record.Batch) error {
	if last.ProducerID() == p.topic.Producer.ID && last.BaseSequence() == p.sequence(last.BaseOffset()) {
		return nil
	}
	return stop("another producer has written to the copy, at offset %d or before", last.BaseOffset())
}

// confirmEnds fails the rewritten partitions that another instance has continued. Compaction may have changed the original since,
// so this one's shifts would not describe the records that the copy has.
func (l *lane) confirmEnds(ctx context.Context, answers []answer) {
	var continuing []*partition
	for _, a := range answers {
		if p := a.partition; p.rewrites() && !p.leaves() && (len(a.RecordBatches) > 0 || p.next > p.position) {
			p.endConfirmed = time.Now()
			continuing = append(continuing, p)
		}
	}

	for p, err := range l.overtaken(ctx, continuing) {
		p.fail(err)
	}
}
