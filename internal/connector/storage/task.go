package storage

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/storage/format"
	"github.com/klamm/klamm/internal/data/unavailable"
)

const (
	// fileOverhead is about what an open file takes besides its rows and its path.
	fileOverhead = 256
	maxEncoders  = 100
	// idleSaveInterval is how often a state follows offsets that produce no files, so that a restart does not read them again.
	idleSaveInterval = time.Minute
)

var errTombstone = errors.New("the value is null; skip tombstones with behavior.on.null.values=ignore")

// task collects the records of each partition in a batch of open files.
type task struct {
	env      connect.SinkEnv
	store    store
	client   *http.Client
	layout   *layout
	format   format.Format
	detector *unavailable.Detector

	flushSize, budget  int64
	interval, schedule time.Duration
	projects           bool // older records may join the file of a newer schema
	ignoresTombstones  bool

	partitions map[connect.TopicPartition]*partition
	buffered   int64 // the bytes of all open files
	encoders   map[*connect.Schema]format.Encoder
	row        []byte // for reuse
}

// partition is what a task knows about a partition that it owns.
type partition struct {
	*committer
	next int64  // the offset after the last record that was handled, or -1
	open *batch // nil without open files
}

// batch holds the records of a partition from one offset on. Its files are closed together.
type batch struct {
	files          map[fileKey]*file
	firstOffset    int64
	records, bytes int64
	firstTime      time.Time // of the first record, by timestamp.extractor
	lastPut        time.Time
	closesAt       time.Time // by rotate.schedule.interval.ms
}

type fileKey struct{ topic, subdirectory string }

// file holds records of one directory and one schema.
type file struct {
	stem       string
	lastOffset int64
	schema     *connect.Schema
	encoder    format.Encoder
	rows       format.Rows
	staged     *stagedFile // replaces the rows once they are in the store
}

func (s Sink) newTask(env connect.SinkEnv) (t *task, err error) {
	config := env.Config
	t = &task{
		env:               env,
		format:            newFormat(config),
		detector:          unavailable.NewDetector(config),
		flushSize:         config.Int("flush.size"),
		budget:            config.Int(keyBuffer),
		interval:          config.Millis("rotate.interval.ms"),
		schedule:          config.Millis("rotate.schedule.interval.ms"),
		projects:          !strings.EqualFold(config.String("schema.compatibility"), "NONE"),
		ignoresTombstones: config.String("behavior.on.null.values") == "ignore",
		partitions:        map[connect.TopicPartition]*partition{},
		encoders:          map[*connect.Schema]format.Encoder{},
	}
	if t.layout, err = s.newLayout(config); err != nil {
		return nil, err
	}
	transport, err := s.transport(env.Env)
	if err != nil {
		return nil, err
	}
	t.client = newClient(transport)
	t.store, err = s.openStore(env.Env, t.client)
	return t, err
}

// Assign implements connect.PartitionOwner. It publishes what an earlier task has committed.
func (t *task) Assign(ctx context.Context, partitions []connect.TopicPartition) (map[connect.TopicPartition]int64, error) {
	starts := map[connect.TopicPartition]int64{}
	for _, tp := range partitions {
		c, err := openCommitter(ctx, t.store, t.layout, t.layout.home(t.env.Name, tp))
		if err != nil {
			return nil, err
		}

		restore, err := t.env.Restore(ctx, tp)
		if err != nil {
			return nil, err
		}
		if err := c.continueIn(restore); err != nil {
			return nil, err
		}

		t.partitions[tp] = &partition{committer: c, next: c.state.Next}
		if c.state.Next >= 0 {
			starts[tp] = c.state.Next
		}
	}
	return starts, nil
}

// Revoke implements connect.PartitionOwner.
func (t *task) Revoke(partitions []connect.TopicPartition) {
	for _, tp := range partitions {
		if p := t.partitions[tp]; p != nil && p.open != nil {
			t.buffered -= p.open.bytes
		}
		delete(t.partitions, tp)
	}
}

// Put implements connect.SinkTask. The files that it closes are committed by the next call, or by Flush: the worker writes dead
// letters after Put, and a state must not pass a rejected record before then. An outage thus comes before any record is taken.
func (t *task) Put(ctx context.Context, records []connect.Record) error {
	if err := t.commit(ctx); err != nil {
		return err
	}
	now := time.Now()
	t.closeDue(now)
	for i := range records {
		r := &records[i]
		p := t.partitions[r.Origin.TopicPartition]
		if r.Origin.Offset < p.next {
			return fmt.Errorf("topic %s, partition %d is back at offset %d, and the files reach offset %d; if the topic was created again, "+
				"choose another topics.dir, so that no file is replaced", r.Origin.Topic, r.Origin.Partition, r.Origin.Offset, p.next-1)
		}
		err := t.detector.Check(r)
		if err == nil {
			err = t.add(p, r, now)
		}
		if err != nil {
			if err := t.env.Reject(*r, err); err != nil {
				return err
			}
		}
		p.next = r.Origin.Offset + 1
		if p.open != nil && p.open.records >= t.flushSize {
			t.closeBatch(p)
		}
		for t.buffered > t.budget {
			t.closeBatch(t.largest())
		}
	}
	return nil
}

// Flush implements connect.Flusher.
func (t *task) Flush(ctx context.Context, next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	now := time.Now()
	for tp, p := range t.partitions {
		if offset, ok := next[tp]; ok {
			p.next = max(p.next, offset)
		}
		if p.open == nil && p.state.Next >= 0 && now.Sub(p.saved) >= idleSaveInterval {
			p.enqueue(nil, p.next)
		}
	}
	t.closeDue(now)
	if err := t.commit(ctx); err != nil {
		return nil, err
	}
	stored := map[connect.TopicPartition]int64{}
	for tp, p := range t.partitions {
		if stored[tp] = p.next; p.open != nil {
			stored[tp] = p.open.firstOffset
		}
	}
	return stored, nil
}

// Close implements connect.SinkTask.
func (t *task) Close() error {
	t.client.CloseIdleConnections()
	return nil
}

// add puts a record into a file. An error means that the record is bad, and leaves no trace of it.
func (t *task) add(p *partition, r *connect.Record, now time.Time) (err error) {
	if r.Value == nil {
		if t.ignoresTombstones {
			return nil
		}
		return errTombstone
	}
	at := now
	if t.interval > 0 || t.layout.pattern != nil {
		if at, err = t.layout.recordTime(r, now); err != nil {
			return err
		}
	}
	key := fileKey{topic: r.Topic}
	if key.subdirectory, err = t.layout.subdirectory(r, at); err != nil {
		return err
	}
	var f *file
	value, rotates := r.Value, false
	if p.open != nil {
		f, rotates = p.open.files[key], t.interval > 0 && at.Sub(p.open.firstTime) >= t.interval
	}
	if f != nil && !rotates && f.schema != r.ValueSchema && !reflect.DeepEqual(f.schema, r.ValueSchema) {
		if rotates = !t.projects || !canProject(r.ValueSchema, f.schema); !rotates {
			value = project(value, f.schema)
		}
	}
	if f == nil || rotates {
		if f, err = t.newFile(r, key); err != nil {
			return err
		}
	}
	if t.row, err = f.encoder.AppendRow(t.row[:0], value); err != nil {
		return err
	}
	if rotates {
		t.closeBatch(p)
	}
	if p.open == nil {
		p.open = &batch{files: map[fileKey]*file{}, firstOffset: r.Origin.Offset, firstTime: at}
		if t.schedule > 0 {
			p.open.closesAt = t.layout.nextRotation(now, t.schedule)
		}
	}
	f.lastOffset, p.open.lastPut = r.Origin.Offset, now
	t.buffered += p.open.add(key, f, t.row)
	return nil
}

// add appends a row to a file, which may be new, and returns by how many bytes the batch has grown.
func (b *batch) add(key fileKey, f *file, row []byte) int64 {
	grown := -cap(f.rows)
	if f.rows == nil {
		b.files[key] = f
		grown += fileOverhead + len(f.stem) + len(key.subdirectory)
	}
	f.rows = f.rows.Add(row)
	grown += cap(f.rows)
	b.records++
	b.bytes += int64(grown)
	return int64(grown)
}

func (t *task) newFile(r *connect.Record, key fileKey) (f *file, err error) {
	f = &file{schema: r.ValueSchema, encoder: t.encoders[r.ValueSchema]}
	if f.stem, err = t.layout.stem(r, key.subdirectory); err != nil || f.encoder != nil {
		return f, err
	}
	if f.encoder, err = t.format.Encoder(f.schema); err != nil {
		return nil, err
	}
	if len(t.encoders) >= maxEncoders {
		clear(t.encoders)
	}
	t.encoders[f.schema] = f.encoder
	return f, nil
}

// closeDue closes the batches that the schedule ends, and those that have waited rotate.interval.ms for a later record.
func (t *task) closeDue(now time.Time) {
	for _, p := range t.partitions {
		if b := p.open; b != nil && (t.schedule > 0 && !now.Before(b.closesAt) || t.interval > 0 && now.Sub(b.lastPut) >= t.interval) {
			t.closeBatch(p)
		}
	}
}

func (t *task) closeBatch(p *partition) {
	p.enqueue(p.open.files, p.next)
	t.buffered -= p.open.bytes
	p.open = nil
}

// largest returns the partition whose open files take the most memory. There must be one.
func (t *task) largest() (largest *partition) {
	for _, p := range t.partitions {
		if p.open != nil && (largest == nil || p.open.bytes > largest.open.bytes) {
			largest = p
		}
	}
	return largest
}

func (t *task) commit(ctx context.Context) error {
	var pending []*committer
	for _, p := range t.partitions {
		if p.isPending() {
			pending = append(pending, p.committer)
		}
	}
	return inParallel(pending, func(c *committer) error { return c.commit(ctx) })
}
