package file

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/klamm/klamm/connect"
	"github.com/klamm/klamm/connect/connecttls"
	"github.com/klamm/klamm/internal/data/unavailable"
)

// Sink appends the value of each record to a file, as a line.
type Sink struct{}

// Definition implements connect.Connector.
func (Sink) Definition() connect.Definition {
	return connect.Definition{
		Class:          "org.apache.kafka.connect.file.FileStreamSinkConnector",
		CheckUndefined: connecttls.RefuseDemands,
		Keys: append([]connect.Key{
			{Name: "file", Required: true, Importance: connect.High, Doc: "The file to append to. It is created if it does not exist."},
		}, unavailable.Keys()...),
	}
}

// Check implements connect.Checker.
func (Sink) Check(_ context.Context, env connect.Env) error {
	f, err := openRegular(env, os.O_WRONLY)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = os.Open(filepath.Dir(env.Config.String("file")))
	}

	// The path may be a secret, which the worker can hide only as a whole.
	if failed, ok := errors.AsType[*fs.PathError](err); ok {
		failed.Path = env.Config.String("file")
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// OpenSink implements connect.Sink.
func (Sink) OpenSink(_ context.Context, env connect.SinkEnv) (connect.SinkTask, error) {
	f, err := openRegular(env.Env, os.O_RDWR|os.O_CREATE|os.O_APPEND)
	if err != nil {
		return nil, err
	}
	t := &sinkTask{file: f, detector: unavailable.NewDetector(env.Config), reject: env.Reject}
	// A crash can leave half a line. Ending it keeps the next record whole.
	last := []byte{'\n'}
	if info, err := f.Stat(); err == nil && info.Size() > 0 {
		_, _ = f.ReadAt(last, info.Size()-1)
	}
	if last[0] != '\n' {
		t.lines = append(t.lines, '\n')
	}
	return t, nil
}

type sinkTask struct {
	file     *os.File
	detector *unavailable.Detector
	reject   func(connect.Record, error) error
	lines    []byte // not written yet
	dirty    bool   // some lines are not on disk yet
}

// Put implements connect.SinkTask. It writes once, so that the lines of several tasks do not mix.
func (t *sinkTask) Put(_ context.Context, records []connect.Record) error {
	records, err := t.detector.Screen(records, t.reject)
	if err != nil {
		return err
	}

	for _, r := range records {
		t.lines = append(appendValue(t.lines, r.Value), '\n')
	}
	_, err = t.file.Write(t.lines)
	t.lines, t.dirty = t.lines[:0], true
	return err
}

// Flush implements connect.Flusher.
func (t *sinkTask) Flush(_ context.Context, next map[connect.TopicPartition]int64) (map[connect.TopicPartition]int64, error) {
	if !t.dirty {
		return next, nil
	}
	t.dirty = false
	return next, t.file.Sync()
}

// Close implements connect.SinkTask.
func (t *sinkTask) Close() error { return t.file.Close() }

// appendValue writes containers as Java's connector does. For bytes and times, where Java prints an address and a local time, it
// writes base64 and RFC 3339.
func appendValue(b []byte, value any) []byte {
	switch v := value.(type) {
	case nil:
		return append(b, "null"...)
	case string:
		return append(b, v...)
	case []byte:
		return base64.StdEncoding.AppendEncode(b, v)
	case time.Time:
		return v.UTC().AppendFormat(b, time.RFC3339Nano)
	case []any:
		return enclose(b, "[", ", ", "]", len(v), func(i int) []byte { return appendValue(nil, v[i]) })
	case connect.Map:
		return enclose(b, "{", ", ", "}", len(v), func(i int) []byte { return pair(v[i].Key, v[i].Value) })
	case map[string]any:
		keys := slices.Sorted(maps.Keys(v))
		return enclose(b, "{", ", ", "}", len(v), func(i int) []byte { return pair(keys[i], v[keys[i]]) })
	case *connect.Struct:
		var fields [][]byte
		for i, field := range v.Schema.Fields {
			if v.Values[i] != nil {
				fields = append(fields, pair(field.Name, v.Values[i]))
			}
		}
		return enclose(b, "Struct{", ",", "}", len(fields), func(i int) []byte { return fields[i] })
	}
	return fmt.Append(b, value)
}

func pair(key, value any) []byte { return appendValue(append(appendValue(nil, key), '='), value) }

func enclose(b []byte, open, separator, end string, count int, element func(int) []byte) []byte {
	elements := make([][]byte, count)
	for i := range elements {
		elements[i] = element(i)
	}
	return append(append(append(b, open...), bytes.Join(elements, []byte(separator))...), end...)
}
