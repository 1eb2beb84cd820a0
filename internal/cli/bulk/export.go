package bulk

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/foundation/text"
	"github.com/klamm/klamm/internal/protocol/confidential"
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
			"A binary export also has the topic's settings. " +
			"With JSON lines, --file saves them in\nFILE.klamm-topic.\n\n" +
			"With --file, the export is named FILE.part until it is complete. " +
			"--resume continues such a file,\nor adds new records to a complete one. " +
			"If records were deleted before it could add them, the exit\ncode is 7.\n\n" +
			"If a partition has no leader, the others are exported, and the exit code is 7.\n\n" + recordcmd.RangeHelp,
	}
	f := c.Flags()
	e := exporting{scan: newScan(a, c, "exported", "offset", "range to export")}
	e.partial = true
	f.BoolVar(&e.binary, "binary", false, "use the binary format")
	f.StringVar(&e.file, "file", "", "output file (default: standard output)")
	f.BoolVar(&e.resume, "resume", false, "continue the export in --file")
	a.RegistryFlag(c)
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
		e.described = e.binary || e.file != "" && layout == "json"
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
	// described says that the output has a place for the description.
	described bool

	of          source
	description description
	losses      []string // those that this run has found
	schemaIDs   schemaIDs
	deleted     map[int32]*deletedKeys
	tombstones  int // how many were added for those keys

	out    *exportFile // nil for standard output
	w      *bufio.Writer
	blocks *binaryWriter // with --binary
	line   []byte
	n      int64

	current records.Decoded // a field, so that no record allocates one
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
	if err := e.open(ctx); err != nil {
		return err
	}

	began := time.Now()
	err := e.copy(ctx)
	whole := err == nil && len(e.offline) == 0
	if whole && e.described {
		e.describeSchemas(c)
	}
	if e.blocks != nil && whole {
		err = e.blocks.end(e.description)
	} else if e.blocks != nil {
		err = errors.Join(err, e.blocks.flush())
	}
	if ferr := e.w.Flush(); err == nil {
		err = ferr
	}
	if app.ClosedPipe(err) {
		return nil
	}
	if e.out != nil {
		err = e.close(whole && err == nil, err)
	}
	if err != nil {
		return e.resumable(c, failure.Wrap(err, "the export of topic %s is incomplete", topic))
	}

	to := ""
	if whole && e.file != "" {
		to = " to " + e.file
	} else if e.out != nil {
		to = " to " + e.out.Name()
	}
	e.Say("exported %s%s: %s", topic, to, app.Summary(e.n, e.bytes, "", time.Since(began)))
	if lacking := e.offline.Failure(); lacking != nil {
		return e.resumable(c, failure.Wrap(lacking, "the export of topic %s is incomplete", topic))
	}
	if len(e.losses) > 0 {
		return &failure.Error{
			Code: failure.CodePartly,
			What: fmt.Sprintf("%s is up to date, but has missed changes of topic %s", e.file, topic),
			Why:  humanize.Some(e.losses, 3, "and more"),
			Try:  "export more often, or let the topic keep records for longer",
		}
	}
	return e.Skips.Failure()
}

// resumable gives a failure the command that continues the file, if there is one.
func (e *exporting) resumable(c *cobra.Command, f *failure.Error) error {
	if e.file == "" {
		return f
	}

	f.Try = c.CommandPath() + " " + e.of.topic + " --file " + e.file + " --resume"
	if e.ShowSecrets || f.Why == confidential.Reason {
		f.Try += " --show-secrets"
	}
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

	e.description = e.of.describe()
	e.description.ExportedAt = time.Now().UTC().Truncate(time.Second)
	e.description.Starts = map[int32]int64{}
	e.description.Ends = map[int32]int64{}
	e.description.Replicas = math.MaxInt16
	for _, p := range d.Partitions { // one that is being moved has more
		e.description.Replicas = min(e.description.Replicas, int16(len(p.Replicas)))
	}
	if !e.described {
		return nil
	}

	own, all, err := describeConfigs(ctx, e.cl, topic)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		e.Say("warning: the settings of topic %s are not exported, because that needs the right DescribeConfigs", topic)
	} else if err != nil {
		return failure.Wrap(err, "could not read the settings of topic %s", topic)
	}
	e.description.Configs = own
	e.description.Inherited = all.differing(own)
	return nil
}

// open opens the output.
func (e *exporting) open(ctx context.Context) (err error) {
	if e.file == "" {
		e.HearClosedPipe()
		e.w = bufio.NewWriterSize(e.Out, 1<<20)
		return nil
	}

	if e.out, err = e.openExportFile(); err != nil {
		return err
	}
	if err := e.continueFile(ctx, e.out); err != nil {
		_ = e.out.Close()
		return failure.Wrap(err, "could not continue the export in %s", e.out.Name())
	}

	e.w = bufio.NewWriterSize(e.out, 1<<20)
	return nil
}

// copy writes the records of the spans, and completes the description.
func (e *exporting) copy(ctx context.Context) (err error) {
	if e.binary {
		continues := e.out != nil && e.out.whole > 0
		if e.blocks, err = newBinaryWriter(e.w, e.of, continues); err != nil {
			return err
		}
	}

	err = e.scan.run(ctx, func(r *kgo.Record) error {
		if err := e.addTombstones(r.Partition, r.Offset); err != nil {
			return err
		}
		return e.write(r)
	})
	if err != nil {
		return err
	}

	for _, span := range e.spans {
		if _, known := e.description.Starts[span.Partition]; !known {
			e.description.Starts[span.Partition] = span.Start
		}
		e.description.Ends[span.Partition] = max(e.description.Ends[span.Partition], span.End)
	}
	return e.finishTombstones()
}

// write writes one record.
func (e *exporting) write(r *kgo.Record) error {
	e.description.Records++
	e.n++
	e.schemaIDs.add(r)
	if e.blocks != nil {
		return e.blocks.record(r)
	}
	var err error
	e.current.Record = *r
	if e.line, err = e.form.Format(e.line[:0], &e.current); err != nil {
		return err
	}
	if len(e.line) > records.MaxLine { // it could not be imported
		return fmt.Errorf("offset %d of partition %d: its line is %w; use --binary", r.Offset, r.Partition, &text.LimitError{Limit: records.MaxLine})
	}
	_, err = e.w.Write(e.line)
	return err
}

// close closes the file, and gives it its final name if it is complete. err is the error that stopped the export.
func (e *exporting) close(whole bool, err error) error {
	err = errors.Join(err, e.out.Sync())
	if err == nil && whole && e.described && !e.binary { // after the sync, so that it is never ahead of the records
		err = writeNote(e.file+descriptionSuffix, e.description)
	}

	err = errors.Join(err, e.out.Close())
	if err != nil || !whole || e.out.Name() == e.file {
		return err
	}
	if err := os.Rename(e.out.Name(), e.file); err != nil {
		return err
	}
	return syncDir(filepath.Dir(e.file))
}
