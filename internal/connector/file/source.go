// Package file has the connectors that copy the lines of a file into a topic, and records into a file.
package file

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/connector/tail"
)

const (
	// maxLineBytes limits a line, and so the memory of a task.
	maxLineBytes = 16 << 20
	// chunkBytes is the size of a read, unless a line is longer.
	chunkBytes = 256 << 10
	// maxBatchBytes ends a batch early.
	maxBatchBytes = 4 << 20
	// idleDelay is the pause at the end of the file.
	idleDelay = 100 * time.Millisecond
)

// Source reads the lines of a file as it grows. It fails if the file no longer has the lines before its offset.
type Source struct{}

// Definition implements connect.Connector.
func (Source) Definition() connect.Definition {
	return connect.Definition{
		Class:          "org.apache.kafka.connect.file.FileStreamSourceConnector",
		CheckUndefined: connecttls.RefuseDemands,
		Keys: []connect.Key{
			{Name: "file", Required: true, Importance: connect.High, Doc: "The file to read. It need not exist yet."},
			{Name: "topic", Required: true, Importance: connect.High, Doc: "The topic to write to."},
			{
				Name: "batch.size", Type: connect.KeyInt, Default: "2000", Importance: connect.Low, Validate: connect.AtLeast(1),
				Doc: "The most lines in one transaction.",
			},
		},
	}
}

// CanReplay implements connect.Replayer.
func (Source) CanReplay(connect.Config) bool { return true }

// CheckOffset implements connect.OffsetChecker.
func (Source) CheckOffset(_ connect.Config, partition, offset map[string]any) error {
	if offset == nil {
		return nil
	}
	if _, ok := partition["filename"].(string); !ok {
		return errors.New(`the partition needs a "filename"`)
	}
	_, err := parseOffset(offset)
	return err
}

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	f, err := openRegular(env, os.O_RDONLY)
	if err != nil {
		return fmt.Errorf("%w%s", err, patternHint(env.Config.String("file")))
	}

	tail.WarnIfUnterminated(env, f)
	return f.Close()
}

// OpenSource implements connect.Source.
func (Source) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	path := env.Config.String("file")
	t := &sourceTask{
		env:       env,
		path:      path,
		partition: map[string]any{"filename": path},
		schema:    &connect.Schema{Type: connect.TypeString},
	}

	var err error
	if stored := env.Offset(t.partition); stored != nil {
		t.offset, err = parseOffset(stored)
	}
	if err = errors.Join(err, env.CheckPath(path)); err != nil {
		return nil, err
	}
	return t, nil
}

type sourceTask struct {
	env       connect.SourceEnv
	path      string
	partition map[string]any
	schema    *connect.Schema

	offset  offset   // the last one that Poll has returned
	file    *os.File // nil until it exists
	info    fs.FileInfo
	reader  *tail.Reader
	waiting tail.Waiting
	buffer  []byte
	records []connect.Record
}

// Poll implements connect.SourceTask.
func (t *sourceTask) Poll(ctx context.Context) ([]connect.Record, error) {
	for {
		t.records = t.records[:0]
		if err := t.read(); err != nil || len(t.records) > 0 {
			return t.records, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(idleDelay):
		}
	}
}

// Close implements connect.SourceTask.
func (t *sourceTask) Close() error {
	if t.file == nil {
		return nil
	}
	return t.file.Close()
}

// read fills t.records.
func (t *sourceTask) read() error {
	if err := t.open(); err != nil {
		return err
	}
	if t.file == nil {
		t.waiting.Set(t.env, "the file "+t.path+", which does not exist"+patternHint(t.path))
		return nil
	}

	// The lines before a bad one are committed first. The next call finds it again.
	unterminated, err := t.readLines()
	if err != nil && len(t.records) == 0 {
		return err
	}
	if unterminated && len(t.records) == 0 {
		t.waiting.Set(t.env, "the end of the last line of "+t.path)
	} else {
		t.waiting.Set(t.env, "")
	}

	current := offsetAt(t.reader, t.info)
	if current == t.offset || current.position == 0 {
		return t.closeIfReplaced()
	}

	// An offset from Kafka or from a user gets its checksum at once, so that it is protected even if no line follows.
	if len(t.records) == 0 {
		t.records = append(t.records, connect.Record{SourcePartition: t.partition})
	}
	t.offset = current
	t.records[len(t.records)-1].SourceOffset = current.fields()
	return nil
}

// readLines appends a batch of lines to t.records, and reports whether the file ends within the next line.
func (t *sourceTask) readLines() (unterminated bool, err error) {
	start := t.reader.Position()
	batchSize := int(t.env.Config.Int("batch.size"))

	for size := chunkBytes; len(t.records) < batchSize && t.reader.Position()-start < maxBatchBytes; {
		chunk, err := t.reader.Read(&t.buffer, size)
		if err != nil {
			return false, t.explain(err)
		}

		before := len(t.records)
		if err := t.appendLines(&chunk, batchSize); err != nil {
			return false, err
		}

		switch {
		case chunk.AtEnd:
			return chunk.Rest() > 0, nil
		case len(t.records) > before:
		case size >= maxLineBytes:
			return false, t.badLine(fmt.Sprintf("is longer than %d MiB", maxLineBytes>>20))
		default:
			size *= 2
		}
	}
	return false, nil
}

// appendLines makes records of a chunk's lines, and moves the reader past them.
func (t *sourceTask) appendLines(chunk *tail.Chunk, batchSize int) error {
	topic := t.env.Config.String("topic")
	used := 0
	valid := true

	for len(t.records) < batchSize {
		line, ok := chunk.Next()
		valid = utf8.ValidString(line)
		if !ok || !valid {
			break
		}

		used = chunk.Offset()
		t.records = append(t.records, connect.Record{Topic: topic, ValueSchema: t.schema, Value: line,
			SourcePartition: t.partition})
	}

	t.reader.Advance(chunk.Data[:used])
	if !valid {
		return t.badLine("is not UTF-8")
	}
	return nil
}

func (t *sourceTask) badLine(problem string) error {
	return fmt.Errorf("the line at byte %d of %s %s; correct it, or stop the connector and move its offset past the line",
		t.reader.Position(), t.path, problem)
}

// explain adds the place and the remedy to tail.ErrChanged.
func (t *sourceTask) explain(err error) error {
	if !errors.Is(err, tail.ErrChanged) {
		return err
	}
	return fmt.Errorf("%s no longer continues at byte %d: it was truncated or replaced, "+
		"or the offset is not at the start of a line; "+
		"stop the connector, and reset or change its offsets; to follow rotation, use LogSource", t.path, t.offset.position)
}

// closeIfReplaced makes the next read open and check the file that has the path now.
func (t *sourceTask) closeIfReplaced() error {
	info, err := os.Stat(t.path)
	if err == nil && os.SameFile(info, t.info) {
		return nil
	}

	err = t.file.Close()
	t.file = nil
	return err
}

// open opens the file if it exists, and checks that the offset belongs to it.
func (t *sourceTask) open() error {
	if t.file != nil {
		return nil
	}

	f, err := openRegular(t.env.Env, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}

	if err := t.resume(f); err != nil {
		return errors.Join(t.explain(err), f.Close())
	}
	t.file = f
	return nil
}

func (t *sourceTask) resume(f *os.File) (err error) {
	if t.info, err = f.Stat(); err != nil {
		return err
	}
	if t.reader, err = tail.Open(f, t.offset.position); err != nil {
		return err
	}

	found := offsetAt(t.reader, t.info)
	if !t.reader.AtLineStart() || t.offset.checksum != "" && found.checksum != t.offset.checksum {
		return tail.ErrChanged
	}

	// An editor or another worker has the same lines in another file. So has a new file whose lines only repeat the old ones.
	if t.offset.checksum != "" && found.inode != t.offset.inode {
		t.env.Warn("the file was replaced by one with the same lines before the offset, so the task continues there",
			"event", "connect_file_replaced", "path", t.path, "position", t.offset.position)
	}
	return nil
}

// patternHint returns a remark about a path that looks like a pattern.
func patternHint(path string) string {
	if !strings.ContainsAny(path, "*?[") {
		return ""
	}
	return "; the key file takes no pattern, but LogSource does"
}

// openRegular opens the configured file. It refuses pipes and devices, on which a task could block for ever.
func openRegular(env connect.Env, flag int) (*os.File, error) {
	path := env.Config.String("file")
	if err := env.CheckPath(path); err != nil {
		return nil, err
	}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file; name one in the key file", path)
	}
	return os.OpenFile(path, flag, 0o644)
}
