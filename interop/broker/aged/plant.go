//go:build linux

package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/klamm/klamm/internal/protocol/record"
)

// plant gives the empty topics their history. Producing it would take hours, so it kills the nodes, and writes the files that
// docs/reference/format/segments.md describes. The nodes then start without a journal, and read everything once.
func (r *run) plant(ctx context.Context) error {
	c := r.production
	placed, err := c.describeTopics(ctx)
	if err != nil {
		return err
	}

	for _, id := range c.IDs() {
		if err := errors.Join(c.kill(ctx, id), removeJournal(c.DataDir(id))); err != nil {
			return err
		}
	}

	for _, t := range r.model.all {
		written, err := c.plantTopic(t, placed[t.name])
		if err != nil {
			return err
		}
		r.model.bytes += written
	}

	// Nodes of 0.6 elect no leaders if all of them start with more than about 1,450 replicas each. The step rollback goes back.
	c.Release = r.klamm
	return c.start(ctx, c.IDs()...)
}

// removeJournal removes the files that describe the logs of a log directory.
func removeJournal(dataDir string) error {
	for _, name := range []string{"klamm.journal", "klamm.recent", "klamm.watermarks"} {
		if err := os.Remove(filepath.Join(dataDir, name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	return nil
}

// plantTopic writes the same files for each replica, and returns the size of one copy.
func (c *cluster) plantTopic(t *topic, placed kadm.TopicDetail) (bytes int64, err error) {
	start := fmt.Sprintf("%020d.0.%s.start", 0, base64.RawURLEncoding.EncodeToString(placed.ID[:]))
	files := map[string][]byte{start: nil}

	for s := range t.history() {
		var w batchWriter
		for offset := s.base; offset < s.committed; offset += 2 {
			w.addAborted(t, offset, record.Producer{ID: producerAt(offset)})
		}
		w.addCommitted(t, s)

		files[fmt.Sprintf("%020d.log", s.base)] = w.bytes
		bytes += int64(len(w.bytes))
	}

	for _, id := range placed.Partitions[0].Replicas {
		dir := c.partitionDir(int(id), t)
		if err := os.Mkdir(dir, 0o700); err != nil {
			return 0, err
		}

		for name, content := range files {
			if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
				return 0, err
			}
		}
	}

	return bytes, nil
}

// plantUnreplicated appends an aborted transaction to the planted log of a leader that was killed, as if it had died before its
// followers could fetch it. The node has to truncate that when it returns. The log must have had no append since it was planted.
func (c *cluster) plantUnreplicated(t *topic, leader int, leaderEpoch int32) error {
	var last segment
	for last = range t.history() {
	}

	segments := c.partitionFiles(leader, t, ".log")
	if len(segments) == 0 {
		return fmt.Errorf("node %d has no segment of %s", leader, t.name)
	}

	file, err := os.OpenFile(segments[len(segments)-1], os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}

	// The producer has an earlier transaction, so the node must restore its earlier state, and cannot just forget it.
	w := batchWriter{leaderEpoch: leaderEpoch}
	w.addAborted(t, last.end, record.Producer{ID: producerAt(last.base), Sequence: 1})
	_, err = file.Write(w.bytes)

	return errors.Join(err, file.Close())
}

// batchWriter encodes batches as a leader stores them. Their timestamps are the present, so that neither records nor producers
// expire during a run.
type batchWriter struct {
	leaderEpoch int32
	builder     record.Builder
	bytes       []byte
}

// addAborted adds a transaction with one record, and its marker.
func (w *batchWriter) addAborted(t *topic, offset int64, producer record.Producer) {
	now := time.Now().UnixMilli()
	options := record.BuilderOptions{
		BaseOffset:    offset,
		LeaderEpoch:   w.leaderEpoch,
		Producer:      &producer,
		Transactional: true,
	}
	w.builder.Reset(nil, options)
	w.builder.Append(now, nil, make([]byte, t.abortedBytes))
	w.finish()

	options.BaseOffset++
	options.Producer.Sequence = record.NoSequence
	options.Control = true
	w.builder.Reset(nil, options)
	w.builder.AppendEndTxn(now, record.ControlAbort, 0)
	w.finish()
}

// addCommitted adds the batch that ends a segment.
func (w *batchWriter) addCommitted(t *topic, s segment) {
	w.builder.Reset(nil, record.BuilderOptions{
		BaseOffset:  s.committed,
		LeaderEpoch: w.leaderEpoch,
		Producer:    &record.Producer{ID: producerAt(s.committed)},
	})
	for offset := s.committed; offset < s.end; offset++ {
		w.builder.Append(time.Now().UnixMilli(), nil, t.value(offset))
	}
	w.finish()
}

func (w *batchWriter) finish() {
	batch, _ := w.builder.Finish() // only compression can fail
	w.bytes = append(w.bytes, batch...)
}
