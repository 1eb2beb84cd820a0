package bulk

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/protocol/text"
)

// export returns klamm topic export.
func export(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "export TOPIC", Short: "Export records as JSON lines or in a compact binary format", Args: app.Exactly("TOPIC"),
		Example: `  klamm topic export orders > orders.jsonl
  klamm topic export orders --file orders.klamm --binary
  klamm topic export orders --file orders.klamm --binary --resume    # continue an interrupted export
  klamm topic export orders -o @-1d:now | gzip > yesterday.jsonl.gz`,
		Long: "Export the records of a topic for klamm topic import: as JSON lines, or with --binary in\ncompressed blocks with checksums. Both formats keep partition, offset, timestamp, key, value and\nheaders.\n\n" +
			"With --file, the export is named FILE.part until it is complete. " +
			"--resume continues such a file,\nor adds new records to a complete one.\n\n" +
			"If a partition has no leader, the others are exported, and the exit code is 7.\n\n" + recordcmd.RangeHelp,
	}
	f := c.Flags()
	e := exporting{scan: newScan(a, c, "exported", "offset", "range to export", "read_committed")}
	e.partial = true
	f.BoolVar(&e.binary, "binary", false, "use the binary format")
	f.StringVar(&e.file, "file", "", "output file (default: standard output)")
	f.BoolVar(&e.resume, "resume", false, "continue the export in --file")
	flags := recordcmd.NewFormFlags(c, "json")
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		var err error
		if e.form, err = flags.Form(c, false); err != nil {
			return err
		}
		layout := f.Lookup("format").Value.String()
		switch {
		case e.binary && f.Changed("format"):
			return app.Usage(c, "--binary and -f cannot be combined")
		case e.resume && e.file == "":
			return app.Usage(c, "--resume needs --file")
		case e.resume && !e.binary && layout != "json":
			return app.Usage(c, "-f %s: --resume needs JSON or --binary", layout)
		case e.binary && e.file == "" && a.Pretty():
			return app.Usage(c, "--binary does not write to a terminal; use --file FILE")
		}
		return e.run(c, args[0])
	}
	return c
}

// exporting is one run of export.
type exporting struct {
	*scan
	form   *records.Form
	binary bool
	file   string
	resume bool

	of     source
	done   map[int32]int64 // by partition: the offset after the last one in the file
	w      *bufio.Writer
	blocks *binaryWriter // with --binary
	line   []byte
	n      int64
}

// run exports.
func (e *exporting) run(c *cobra.Command, topic string) error {
	ctx := c.Context()
	e.prints = e.file == ""
	if err := e.begin(c, []string{topic}); err != nil {
		return err
	}
	defer e.cl.Close()
	if err := e.look(ctx, topic); err != nil {
		return err
	}
	out, path, err := e.open()
	if err != nil {
		return err
	}
	for i := range e.spans {
		span := &e.spans[i]
		span.Start = min(max(span.Start, e.done[span.Partition]), span.End)
	}
	began := time.Now()
	err = e.write(out)
	if err == nil {
		err = e.scan.run(ctx, e.record)
	}
	whole := err == nil && len(e.offline) == 0
	if e.blocks != nil && whole {
		err = e.blocks.end()
	} else if e.blocks != nil {
		err = errors.Join(err, e.blocks.flush())
	}
	if ferr := e.w.Flush(); err == nil {
		err = ferr
	}
	if app.ClosedPipe(err) {
		return nil
	}
	if path != "" {
		err = e.close(out.(*os.File), path, whole && err == nil, err)
	}
	if err != nil {
		return e.resumable(c, failure.Wrap(err, "the export of topic %s is incomplete", topic))
	}

	to := ""
	if whole && e.file != "" {
		to = " to " + e.file
	} else if path != "" {
		to = " to " + path
	}
	e.Say("exported %s%s: %s", topic, to, app.Summary(e.n, e.bytes, "", time.Since(began)))
	if lacking := e.offline.Failure(); lacking != nil {
		return e.resumable(c, failure.Wrap(lacking, "the export of topic %s is incomplete", topic))
	}
	return e.Skips.Failure()
}

// resumable gives a failure the command that continues the file, if there is one.
func (e *exporting) resumable(c *cobra.Command, f *failure.Error) error {
	if e.file == "" {
		return f
	}

	f.Try = c.CommandPath() + " " + e.of.topic + " --file " + e.file + " --resume"
	if e.Skips.Needed() {
		f.Try += " --skip-unreadable"
	}
	if e.binary {
		f.Try += " --binary"
	}
	return f
}

// look looks up the topic.
func (e *exporting) look(ctx context.Context, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout())
	defer cancel()
	found, err := e.cl.Admin.ListTopicsWithInternal(ctx, topic)
	d := found[topic]
	if err := cmp.Or(err, d.Err); err != nil {
		return failure.Wrap(err, "could not look up topic %s", topic)
	}
	e.of = source{topic: d.Topic, id: d.ID, partitions: int32(len(d.Partitions))}
	return nil
}

// open opens the output. path is the name of the incomplete file, or "" for standard output.
func (e *exporting) open() (w io.Writer, path string, err error) {
	if e.file == "" {
		e.HearClosedPipe()
		return e.Out, "", nil
	}
	path = e.file + ".part"
	exists := func(name string) bool { _, err := os.Stat(name); return err == nil }
	if !e.resume {
		for _, name := range []string{e.file, path} {
			if exists(name) {
				return nil, "", &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("file %s exists already", name), Try: "--resume, which continues it, or another --file"}
			}
		}
	} else if !exists(path) && exists(e.file) {
		path = e.file
	}
	f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return nil, "", failure.Input(err, "could not write %s", path)
	}
	if err := e.goOn(f); err != nil {
		_ = f.Close()
		return nil, "", failure.Input(err, "could not continue the export in %s", path)
	}
	return f, path, nil
}

// goOn finds out which records a file has, and removes an incomplete record or block from its end.
func (e *exporting) goOn(f *os.File) error {
	st, err := f.Stat()
	if err != nil {
		return err
	}
	e.done = map[int32]int64{}
	have := func(r *kgo.Record) error {
		e.done[r.Partition] = max(e.done[r.Partition], r.Offset+1)
		return nil
	}
	whole := int64(0)
	switch {
	case st.Size() == 0:
	case e.binary:
		whole, err = e.readBinary(f, have)
	default:
		whole, err = e.readLines(f, st.Size(), have)
	}
	if err != nil {
		return err
	}
	if torn := st.Size() - whole; torn > 0 {
		e.Say("removed %s of incomplete data from the end of %s", humanize.Count(torn, "byte"), f.Name())
		if err := f.Truncate(whole); err != nil {
			return err
		}
	}
	_, err = f.Seek(whole, io.SeekStart)
	return err
}

// readBinary reads a binary export, and returns the position after its last complete block.
func (e *exporting) readBinary(f *os.File, have func(*kgo.Record) error) (int64, error) {
	r, err := newBinaryReader(bufio.NewReaderSize(f, 1<<20))
	if errors.Is(err, errTorn) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	switch {
	case r.of.topic != e.of.topic:
		return 0, fmt.Errorf("the file has records of topic %s", r.of.topic)
	case r.of.id != e.of.id && r.of.id != [16]byte{} && e.of.id != [16]byte{}:
		return 0, fmt.Errorf("the file has records of an older topic %s, which was deleted", e.of.topic)
	}
	for {
		err := r.records(have)
		switch {
		case err == nil:
		case errors.Is(err, io.EOF), errors.Is(err, errTorn):
			return r.whole, nil
		case r.atEnd():
			return r.whole, nil // the last block is incomplete
		default:
			return 0, err
		}
	}
}

// readLines reads a JSON export, and returns the position after its last complete line.
func (e *exporting) readLines(f *os.File, size int64, have func(*kgo.Record) error) (int64, error) {
	lines := text.NewByteLines(f, records.MaxLine)
	for whole, next := int64(0), int64(0); ; whole = next {
		line, err := lines.Next()
		if errors.Is(err, io.EOF) {
			return whole, nil
		}
		if err != nil {
			return 0, err
		}
		next = whole + int64(len(line)) + 1
		r, err := records.ParseJSON(line)
		switch {
		case !lines.Terminated(), err != nil && next == size:
			return whole, nil
		case err != nil:
			return 0, fmt.Errorf("byte %d: %w", whole, err)
		case !r.HasOffset || !r.HasPartition:
			return 0, fmt.Errorf("byte %d: the record has no partition or offset", whole)
		case r.Topic != e.of.topic:
			return 0, fmt.Errorf("the file has records of topic %s", r.Topic)
		}
		if err := have(&r.Record); err != nil {
			return 0, err
		}
	}
}

// write creates the writers for the format.
func (e *exporting) write(w io.Writer) error {
	e.w = bufio.NewWriterSize(w, 1<<20)
	if !e.binary {
		return nil
	}
	more := false
	if f, ok := w.(*os.File); ok && e.file != "" {
		at, err := f.Seek(0, io.SeekCurrent)
		if err != nil {
			return err
		}
		more = at > 0
	}
	var err error
	e.blocks, err = newBinaryWriter(e.w, e.of, more)
	return err
}

// record writes one record.
func (e *exporting) record(r *kgo.Record) error {
	e.n++
	if e.blocks != nil {
		return e.blocks.record(r)
	}
	var err error
	if e.line, err = e.form.Format(e.line[:0], &records.Decoded{Record: *r}); err != nil {
		return err
	}
	if len(e.line) > records.MaxLine { // it could not be imported
		return fmt.Errorf("offset %d of partition %d: its line is %w; use --binary", r.Offset, r.Partition, &text.LimitError{Limit: records.MaxLine})
	}
	_, err = e.w.Write(e.line)
	return err
}

// close closes the file, and gives it its final name if it is complete. err is the error that stopped the export.
func (e *exporting) close(f *os.File, path string, whole bool, err error) error {
	err = errors.Join(err, f.Sync(), f.Close())
	if err != nil || !whole || path == e.file {
		return err
	}
	if err := os.Rename(path, e.file); err != nil {
		return err
	}
	return syncDir(filepath.Dir(e.file))
}
