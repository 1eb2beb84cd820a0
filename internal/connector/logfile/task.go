package logfile

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/internal/connector/tail"
)

const (
	// idleDelay is the pause when no file has an event.
	idleDelay = 200 * time.Millisecond
	// activeTime is how long a file is read after a change. A second change may leave its size and its coarse time as they are.
	activeTime = 2 * time.Second
	// abandonTime is how long a rotated file must rest until the end of its last line is no longer expected.
	abandonTime = 30 * time.Second
)

type task struct {
	env     connect.SourceEnv
	tracker *tracker
	batch   *batch
	waiting tail.Waiting
	nextLog string // where the next batch begins, so that a busy log does not starve the others
	buffer  []byte
}

// Poll implements connect.SourceTask.
func (t *task) Poll(ctx context.Context) ([]connect.Record, error) {
	for {
		if err := t.tracker.scan(); err != nil {
			return nil, err
		}

		logs := t.tracker.logs()
		t.batch.reset()
		t.fill(ctx, logs)
		t.waiting.Set(t.env, t.awaited(logs))

		t.batch.records = t.tracker.appendOffsets(t.batch.records)
		if len(t.batch.records) > 0 {
			return t.batch.records, nil
		}

		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(idleDelay):
		}
	}
}

// Close implements connect.SourceTask.
func (t *task) Close() error {
	t.tracker.close()
	return nil
}

// skipToEnd passes all complete lines that the logs have.
func (t *task) skipToEnd(ctx context.Context) error {
	if err := t.tracker.scan(); err != nil {
		return err
	}

	for _, c := range slices.Concat(t.tracker.logs()...) {
		for c.file != nil && c.file.err == nil && c.state == behind && ctx.Err() == nil {
			t.batch.reset()
			t.read(c, eventEnded)
		}
	}
	return ctx.Err()
}

// fill reads the logs in turn until the batch is full.
func (t *task) fill(ctx context.Context, logs [][]*cursor) {
	first := max(0, slices.IndexFunc(logs, func(log []*cursor) bool { return log[0].log >= t.nextLog }))

	for i := range logs {
		log := logs[(first+i)%len(logs)]
		unfinished := t.readLog(ctx, log)
		if !t.batch.full() {
			continue
		}

		// An archive keeps its turn, so that only one holds the memory of a decoder.
		t.nextLog = logs[(first+i+1)%len(logs)][0].log
		if unfinished != nil && unfinished.archive != nil {
			t.nextLog = log[0].log
		}
		return
	}
}

// readLog reads the files of a log, each to its end before the next. It returns the file at which the batch became full.
func (t *task) readLog(ctx context.Context, log []*cursor) *file {
	lastBehind := -1
	for i, c := range log {
		if c.state == behind {
			lastBehind = i
		}
	}

	for i, c := range log {
		f := c.file

		// The next file's events must not overtake the last event of this one.
		least := nothingEnded
		if i < lastBehind {
			least = fileReplaced
		}
		if !needsReading(c, least) {
			continue
		}

		for more := true; more; more = c.state == behind && f.err == nil {
			if t.batch.full() || ctx.Err() != nil {
				return f
			}
			t.read(c, least)
			if c.file == nil {
				return nil
			}
		}
	}
	return nil
}

// read adds the events of a cursor's next chunk to the batch. At the end of the file, at least what least says has ended.
func (t *task) read(c *cursor, least ending) {
	f := c.file
	chunk, err := c.reader.Read(&t.buffer, t.batch.chunkBytes())
	if errors.Is(err, tail.ErrChanged) && f.archive == nil {
		c.detach()
		return
	}

	end := least
	hasGrown := c.position+int64(len(chunk.Data)) != f.info.Size()
	switch {
	case f.archive != nil, !hasGrown && isAbandoned(f):
		end = fileEnded
	case !hasGrown && f.idle() >= t.env.Config.Millis("multiline.timeout.ms"):
		end = max(least, eventEnded)
	}

	var used int
	used, c.state = t.batch.addChunk(c.log, &chunk, end)
	c.advance(chunk.Data[:used])

	// What came before the damage is delivered first.
	if err != nil && used == 0 {
		f.err = err
	}
	if c.state != behind || f.err != nil {
		f.release()
	}
}

// awaited says what keeps the task from reading, if anything.
func (t *task) awaited(logs [][]*cursor) string {
	if len(t.tracker.files) == 0 {
		return "a file that matches " + t.env.Config.String("path")
	}

	for _, log := range logs {
		for _, c := range log {
			if c.state == unterminated && c.file.idle() >= activeTime {
				return "the end of the last line of " + c.file.path
			}
		}
	}
	return ""
}

func needsReading(c *cursor, least ending) bool {
	f := c.file
	switch {
	case f.err != nil || c.reader == nil:
		return false
	case c.state == behind || c.state == holding:
		return true
	case f.archive != nil:
		return false
	}
	return f.idle() < activeTime || c.state == unterminated && (least == fileReplaced || isAbandoned(f))
}

func isAbandoned(f *file) bool { return (f.rotated() || !f.listed) && f.idle() >= abandonTime }
