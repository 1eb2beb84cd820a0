// Package file has the connectors that copy the lines of a file into a topic, and records into a file.
package file

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
	"unicode/utf8"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
)

const (
	// maxLineBytes limits a line, and so the memory of a task.
	maxLineBytes = 16 << 20
	// maxBatchBytes ends a batch early.
	maxBatchBytes = 4 << 20
	// idleDelay is the pause at the end of the file.
	idleDelay = 100 * time.Millisecond
)

// Source reads the lines of a file as it grows. Its offset is the position in bytes.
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
	_, err := position(offset)
	return err
}

// Check implements connect.Checker.
func (Source) Check(_ context.Context, env connect.Env) error {
	f, err := openRegular(env, os.O_RDONLY)
	if err != nil {
		return err
	}
	return f.Close()
}

// OpenSource implements connect.Source.
func (Source) OpenSource(_ context.Context, env connect.SourceEnv) (connect.SourceTask, error) {
	path := env.Config.String("file")
	t := &sourceTask{
		env:       env.Env,
		partition: map[string]any{"filename": path},
		schema:    &connect.Schema{Type: connect.TypeString},
	}
	var err error
	if offset := env.Offset(t.partition); offset != nil {
		t.position, err = position(offset)
	}
	if err = errors.Join(err, env.CheckPath(path)); err != nil {
		return nil, err
	}
	return t, nil
}

type sourceTask struct {
	env       connect.Env
	partition map[string]any
	schema    *connect.Schema

	file     *os.File // nil until it exists
	reader   *bufio.Reader
	position int64  // after the last complete line
	line     []byte // what has been read of the next one
	records  []connect.Record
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

func (t *sourceTask) read() error {
	if err := t.open(); err != nil || t.file == nil {
		return err
	}
	topic, limit, start := t.env.Config.String("topic"), int(t.env.Config.Int("batch.size")), t.position
	for len(t.records) < limit && t.position-start < maxBatchBytes {
		value, complete, err := t.nextLine()
		if !complete && len(t.records) == 0 {
			return err
		} else if !complete {
			break // the lines before a bad one are committed first
		}
		t.records = append(t.records, connect.Record{Topic: topic, ValueSchema: t.schema, Value: value, SourcePartition: t.partition})
	}
	t.records[len(t.records)-1].SourceOffset = map[string]any{"position": t.position}
	return nil
}

// nextLine returns the same error again if it is called again.
func (t *sourceTask) nextLine() (line string, complete bool, err error) {
	for !bytes.HasSuffix(t.line, []byte("\n")) && len(t.line) <= maxLineBytes {
		chunk, err := t.reader.ReadSlice('\n')
		t.line = append(t.line, chunk...)
		if errors.Is(err, io.EOF) {
			return "", false, t.checkUnchanged()
		} else if err != nil && !errors.Is(err, bufio.ErrBufferFull) {
			return "", false, err
		}
	}
	if len(t.line) > maxLineBytes {
		return "", false, t.badLine(fmt.Sprintf("is longer than %d MiB", maxLineBytes>>20))
	}
	if !utf8.Valid(t.line) {
		return "", false, t.badLine("is not UTF-8")
	}
	line = string(bytes.TrimSuffix(t.line[:len(t.line)-1], []byte("\r")))
	t.position += int64(len(t.line))
	t.line = t.line[:0]
	return line, true, nil
}

func (t *sourceTask) badLine(problem string) error {
	return fmt.Errorf("the line at byte %d of %s %s; correct it, or stop the connector and move its offset past the line",
		t.position, t.file.Name(), problem)
}

// checkUnchanged refuses to continue at a position that no longer means anything.
func (t *sourceTask) checkUnchanged() error {
	info, err := t.file.Stat()
	if err != nil {
		return err
	}
	if info.Size() < t.position+int64(len(t.line)) {
		return t.changed()
	}
	if current, err := os.Stat(t.file.Name()); err == nil && !os.SameFile(info, current) {
		return t.changed()
	}
	return nil
}

func (t *sourceTask) changed() error {
	return fmt.Errorf("%s no longer continues at byte %d: it was truncated or replaced, or the offset is not at the start of a line; "+
		"stop the connector, and reset or change its offsets", t.env.Config.String("file"), t.position)
}

func (t *sourceTask) open() error {
	if t.file != nil {
		return nil
	}
	f, err := openRegular(t.env, os.O_RDONLY)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	t.file, t.reader = f, bufio.NewReaderSize(f, 64<<10)
	if t.position == 0 {
		return nil
	}
	// An offset follows the end of a line, unless the file is another one now.
	if _, err := f.Seek(t.position-1, io.SeekStart); err != nil {
		return err
	}
	if last, _ := t.reader.ReadByte(); last != '\n' {
		return t.changed()
	}
	return nil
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

func position(offset map[string]any) (int64, error) {
	n, ok := offset["position"].(int64)
	if !ok || n < 0 {
		return 0, fmt.Errorf(`the offset needs a "position" of at least 0 bytes, not %v`, offset["position"])
	}
	return n, nil
}
