package bulk

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/offsetmap"
	"github.com/klamm/klamm/internal/client/records"
)

// progressStep is how many records the preview reads between two updates of its progress line.
const progressStep = 1024

// importCommand returns klamm topic import.
func importCommand(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "import TOPIC", Short: "Import records that topic export wrote", Args: app.Exactly("TOPIC"),
		Example: `  klamm topic import copy < orders.jsonl
  klamm topic import orders --file orders.klamm
  klamm topic import orders --file orders.klamm --resume    # continue an interrupted import
  klamm topic import orders --file orders.klamm -c retention.ms=-1
  klamm topic import orders --file orders.klamm --keep-offsets
  klamm topic import orders -p 12 --repartition < orders.jsonl
  klamm topic import orders --file orders.klamm --dry-run`,
		Long: `Import records that klamm topic export wrote, in either format. Partitions, timestamps, keys,
values and headers stay the same; offsets are new. If the topic does not exist, the command
creates it with the partitions and settings of the export. A topic that exists keeps its settings.

The command saves the old and new offsets in topic _klamm-imports, so that klamm group import can
move groups to the right records.

With --file, the command saves its starting point in FILE.klamm-import. After an interruption or a
crash, --resume imports the rest, so that each record is in the topic exactly once. This works as
long as nothing else writes to the topic in the meantime. If you always use --resume, a repeated
import of the same file writes only the records that were added to it.

` + keepOffsetsHelp,
	}
	f := c.Flags()
	i := importing{app: a, runs: map[int32]*offsetRun{}}
	f.StringVar(&i.file, "file", "", "input file (default: standard input)")
	f.Int32VarP(&i.partitions, "partitions", "p", 0, "number of partitions if the topic is created (default: as in the export)")
	f.BoolVar(&i.repartition, "repartition", false, "choose partitions by key instead of keeping those of the export")
	f.BoolVar(&i.keepOffsets, "keep-offsets", false, "keep the records' offsets; needs a new or unused topic")
	f.BoolVar(&i.resume, "resume", false, "continue an interrupted import of the same input")
	f.StringVar(&i.state, "state", "", "file for the starting point (default: FILE.klamm-import)")
	f.BoolVar(&i.allowExpiry, "allow-expiry", false, "import even if the topic's retention will delete records")
	pairs := f.StringArrayP("config", "c", nil, "setting as key=value if the topic is created (repeatable)")
	_ = c.RegisterFlagCompletionFunc("config", a.CompleteTopicConfigs(false))
	a.RegistryFlag(c)
	i.dry = app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		i.topic = args[0]
		if i.state == "" && i.file != "" && !i.keepOffsets {
			i.state = i.file + ".klamm-import"
		}
		switch {
		case i.keepOffsets && i.repartition:
			return app.Usage(c, "--keep-offsets and --repartition cannot be combined")
		case i.keepOffsets && (i.resume || i.state != ""):
			return app.Usage(c, "--keep-offsets needs neither --resume nor --state: the same command continues")
		case i.resume && i.state == "":
			return app.Usage(c, "--resume with standard input needs --state FILE")
		case f.Changed("partitions") && i.partitions < 1:
			return app.Usage(c, "-p %d: a topic needs at least one partition", i.partitions)
		}

		i.configs = configs{}
		for _, pair := range *pairs {
			key, value, ok := strings.Cut(pair, "=")
			if !ok || key == "" {
				return app.Usage(c, "-c %s: expected key=value", pair)
			}
			i.configs[key] = value
		}

		if err := i.run(c); err != nil {
			return err
		}
		return i.checkSchemas(c)
	}
	return c
}

// importing is one run of import.
type importing struct {
	app         *app.App
	topic       string
	file, state string
	partitions  int32
	repartition bool
	keepOffsets bool
	resume      bool
	allowExpiry bool
	configs     configs // from -c
	dry         *bool

	// previewed says that the input was read before the import. Otherwise these fields are set after it.
	previewed   bool
	description description
	summary     summary
	// onlyNotes says that the input is one of the files beside an export.
	onlyNotes bool
	// sameStart says that the input begins with the records of the completed import in begun.
	sameStart bool
	// registrations are the schemas in the input, if it goes to a registryTopic that exists.
	registrations []registration

	cl      *client.Client
	detail  kadm.TopicDetail
	size    int32 // partitions of the topic
	offsets offsetmap.Builder
	runs    map[int32]*offsetRun // the last of each partition
	route   router
	begun   began
	resumed bool                  // begun is from an earlier run
	next    map[int32]int64       // the offset of the next record that is skipped
	skip    map[int32]int64       // number of records that each partition already has
	last    map[int32]*kgo.Record // the last of them in the topic
}

// router chooses partitions. The choice depends only on the records and their order, so that a continued import makes the
// same one.
type router struct {
	keep  bool
	size  int32
	turn  int32
	byKey kgo.TopicPartitioner
}

// to returns the partition for a record, or -1 if the record's own partition does not exist.
func (o *router) to(r *records.JSONRecord) int32 {
	switch {
	case o.keep && r.HasPartition && r.Partition >= o.size:
		return -1
	case o.keep && r.HasPartition:
		return r.Partition
	case r.Key != nil:
		return int32(o.byKey.Partition(&r.Record, int(o.size)))
	}
	o.turn = (o.turn + 1) % o.size
	return o.turn
}

// run imports.
func (i *importing) run(c *cobra.Command) error {
	a, ctx := i.app, c.Context()
	in, where := a.In, "standard input"
	if i.file != "" {
		f, err := os.Open(i.file)
		if errors.Is(err, fs.ErrNotExist) {
			return failure.NotFound("file", i.file, "")
		}
		if err != nil {
			return failure.Input(err, "could not read %s", i.file)
		}
		defer func() { _ = f.Close() }()
		in, where = f, i.file
	} else if !canSeek(in) {
		in = recordcmd.Interruptible(ctx, in)
	}
	cl, err := a.Client(ctx, c, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	i.cl = cl
	there, err := i.look(ctx)
	if err != nil {
		return err
	}
	if err := i.loadState(there); err != nil {
		return err
	}

	// A pipe is only copied to a file if necessary, because it may be large or endless.
	i.previewed = canSeek(in) || *i.dry || i.begun.Done || i.topic == registryTopic || i.keepOffsets
	if !i.previewed && !there {
		buffered := bufio.NewReader(in)
		in = buffered
		i.previewed = i.partitions == 0 || isBinary(buffered) || beginsLikeNote(buffered)
	}
	if i.previewed {
		twice, remove, err := seekable(in)
		if err != nil {
			return failure.Input(err, "could not read %s", where)
		}
		defer remove()

		if err := i.preview(ctx, twice, where, there); err != nil {
			return err
		}
		in = twice
	}
	if i.onlyNotes {
		a.Say("skipped %s, which describes an export or an import and has no records", where)
		return nil
	}

	if over, err := i.isComplete(ctx); err != nil || over {
		return err
	}
	if err := i.checkRegistrations(ctx); err != nil {
		return err
	}
	if i.keepOffsets {
		return i.importKept(ctx, in, where, there)
	}
	if err := i.prepareTopic(ctx, there); err != nil || *i.dry {
		return err
	}
	if err := i.begin(ctx); err != nil {
		return err
	}

	i.route = router{keep: !i.repartition, size: i.size, byKey: kgo.StickyKeyPartitioner(nil).ForTopic("")}
	return i.write(ctx, in, where)
}

// look reports whether the topic exists.
func (i *importing) look(ctx context.Context) (there bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()
	found, err := i.cl.Admin.ListTopicsWithInternal(ctx, i.topic)
	if err != nil {
		return false, failure.Wrap(err, "could not look up topic %s", i.topic)
	}
	i.detail = found[i.topic]
	switch err := i.detail.Err; {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return false, nil
	case err != nil:
		return false, failure.Wrap(err, "could not write to topic %s", i.topic)
	}
	i.size = int32(len(i.detail.Partitions))
	return true, nil
}

// newInput opens the input. Only an import that can be repeated compares checksums.
func (i *importing) newInput(r io.Reader, note func(format string, args ...any)) (*input, error) {
	in, err := newInput(r, note)
	if err == nil {
		in.skipsChecksum = !i.resume && !i.keepOffsets
	}
	return in, err
}

// preview reads the input without importing it, and rewinds it.
func (i *importing) preview(ctx context.Context, r io.ReadSeeker, where string, there bool) error {
	from, err := r.Seek(0, io.SeekCurrent)
	if err != nil {
		return failure.Input(err, "could not read %s", where)
	}

	// The other imports need to see the records in their order.
	if !i.keepOffsets && i.begun.Records == 0 && i.topic != registryTopic {
		bar := i.app.Progress("checked", 0)
		in := i.readSections(ctx, r, from, bar.Add)
		bar.Done()

		if _, err := r.Seek(from, io.SeekStart); err != nil {
			return failure.Input(err, "could not read %s again", where)
		}
		if in != nil {
			i.sameStart = true
			return i.describeInput(in)
		}
	}

	in, err := i.newInput(r, nil)
	if err != nil {
		return failure.Input(err, "%s is not an export", where)
	}

	bar := i.app.Progress("checked", 0)
	for err == nil && ctx.Err() == nil {
		if in.records == i.begun.Records {
			i.sameStart = in.checksum == i.begun.Checksum
		}

		var rec *records.JSONRecord
		if rec, err = in.next(); err == nil && there && i.topic == registryTopic {
			i.registrations = appendRegistration(i.registrations, &rec.Record)
		}
		if in.records%progressStep == 0 {
			bar.Add(progressStep, 0)
		}
	}
	bar.Done()

	// If the number of partitions is known, the records before an error are imported. They may be all that is left.
	salvages := !*i.dry && (there || i.partitions > 0 || in.blocks != nil)
	switch {
	case ctx.Err() != nil:
		return failure.From(ctx.Err())
	case !errors.Is(err, io.EOF) && !salvages:
		return failure.Input(err, "could not import %s; nothing was written", where)
	}

	i.onlyNotes = errors.Is(err, io.EOF) && in.records == 0 && in.notes.skipped > 0
	if _, err := r.Seek(from, io.SeekStart); err != nil {
		return failure.Input(err, "could not read %s again", where)
	}
	return i.describeInput(in)
}

// describeInput takes the summary and the description from an input that has been read.
func (i *importing) describeInput(in *input) (err error) {
	i.summary = in.summary
	if i.description, err = in.describe(i.file); err != nil {
		return err
	}

	for _, loss := range i.description.Losses {
		i.app.Say("warning: %s", loss)
	}
	if in.records < i.description.Records {
		i.app.Say("warning: the input has only %d of the %d records that were exported",
			in.records, i.description.Records)
	}
	return nil
}

// prepareTopic checks the topic, or creates it. A dry run prints what would be written instead.
func (i *importing) prepareTopic(ctx context.Context, there bool) (err error) {
	if !there {
		i.size = cmp.Or(i.partitions, max(i.description.Partitions, i.summary.partitions()))
	}
	if needed := i.summary.partitions(); needed > i.size && !i.repartition {
		return i.noPartition(needed - 1)
	}
	if *i.dry {
		i.printDryRun(there)
	}

	switch {
	case there && i.previewed:
		return i.checkExisting(ctx)
	case there:
		return nil
	}

	plan, err := i.planTopic(ctx)
	if err != nil && *i.dry { // a user who may not create the topic can still check a file
		i.app.Say("warning: %v", err)
		return nil
	}
	if err != nil {
		return err
	}

	if *i.dry && len(plan.configs) > 0 {
		i.app.Say("it would have the settings %s", plan.configs)
	}
	if err := i.checkRetention(plan.effective()); err != nil || *i.dry {
		return err
	}

	i.begun.Pending = plan.pending()
	return i.create(ctx, plan)
}

// printDryRun prints what would be written.
func (i *importing) printDryRun(there bool) {
	size := i.size
	what := fmt.Sprintf("would write %s (%s) to topic %s",
		humanize.Count(i.summary.records, "record"), humanize.Bytes(i.summary.bytes), i.topic)
	switch {
	case there:
		what += fmt.Sprintf(", which has %s", humanize.Count(size, "partition"))
	case size > 0:
		what += fmt.Sprintf(", which would be created with %s", humanize.Count(size, "partition"))
	default:
		what += ", which would be created with the broker's num.partitions"
	}
	var parts []string
	for _, p := range slices.Sorted(maps.Keys(i.summary.parts)) {
		if p >= 0 {
			parts = append(parts, fmt.Sprintf("%d: %d", p, i.summary.parts[p].count))
		}
	}
	if len(parts) > 0 && !i.repartition {
		what += " (" + strings.Join(parts, ", ") + ")"
	}
	i.app.Say("%s", what)
}

// noPartition returns the failure for a partition that the topic does not have.
func (i *importing) noPartition(p int32) *failure.Error {
	f := failure.NotFound("partition", fmt.Sprintf("%d of topic %s", p, i.topic), fmt.Sprintf("--repartition, or klamm topic add-partitions %s --to %d", i.topic, p+1))
	f.Why = fmt.Sprintf("the export has this partition, but the topic has only %d", i.size)
	return f
}

// write imports the records that are not in the topic yet.
func (i *importing) write(ctx context.Context, r io.Reader, where string) error {
	a := i.app
	in, err := i.newInput(r, a.Say)
	if err != nil {
		return failure.Input(err, "%s is not an export", where)
	}
	bar := a.Progress("imported", max(i.summary.records-i.begun.Records, 0))
	start := time.Now()
	w := records.NewWriter(ctx, i.cl, bar.Add, a.Say)
	w.FitBatchesTo(ctx, i.topic)
	var fail, unreadable error
	for fail == nil && w.Err() == nil && ctx.Err() == nil {
		rec, err := in.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			unreadable = failure.Input(err, "could not read the rest of %s", where)
			break
		}
		if in.records > i.begun.Records {
			fail = i.one(w, rec)
		}
	}
	w.Flush()
	w.Close()
	bar.Done()
	n, bytes := w.Written()
	if f := w.Failure(i.topic); f != nil {
		fail = f
	}
	if fail == nil && ctx.Err() != nil {
		fail = failure.Wrap(ctx.Err(), "stopped after %s", humanize.Count(n, "record"))
	}
	for p, left := range i.skip {
		if fail == nil && unreadable == nil && left > 0 {
			fail = i.other(p)
		}
	}

	if fail == nil && !i.previewed {
		fail = i.describeInput(in)
	}
	if fail == nil { // the groups of a damaged export can be restored too
		i.saveOffsets(ctx)
	}
	if err := cmp.Or(fail, unreadable); err != nil {
		return i.incomplete(err, n)
	}

	// A crash between these two steps must leave the import unfinished, so that --resume applies the settings.
	pendingErr := i.applyPending(ctx)
	if err := i.finishState(in.summary); err != nil {
		return err
	}

	a.Say("imported into %s: %s", i.topic, app.Summary(n, bytes, "", time.Since(start)))
	if pendingErr != nil || i.previewed {
		return pendingErr
	}
	if err := i.checkExisting(ctx); err != nil {
		f := failure.Wrap(err, "the records were imported, but topic %s will delete some of them", i.topic)
		f.Code = failure.CodePartly
		return f
	}
	return nil
}

// incomplete returns the failure of an import that has stopped after some records.
func (i *importing) incomplete(err error, written int64) error {
	if written > 0 {
		i.app.Say("imported %s into %s before the error", humanize.Count(written, "record"), i.topic)
	}
	if len(i.begun.Pending) > 0 {
		i.app.Say("warning: the topic has temporary settings; unless you resume the import, run: %s", i.pendingCommand())
	}

	f := failure.From(err)
	if f.Try == "" && i.state != "" {
		f.Try = "--resume, which imports the rest"
	}
	return f
}

// one writes a record unless the topic already has it.
func (i *importing) one(w *records.Writer, rec *records.JSONRecord) error {
	named := rec.Partition
	p := i.route.to(rec)
	if p < 0 {
		return i.noPartition(named)
	}
	rec.Partition = p
	written := i.noteOffset(rec)
	if left := i.skip[p]; left > 0 {
		i.skip[p]--
		if last := i.last[p]; left == 1 && last != nil && !sameRecord(last, &rec.Record, rec.HasTime) {
			return i.other(p)
		}
		if written != nil {
			written(p, i.next[p])
		}
		i.next[p]++
		return nil
	}
	rec.Topic = i.topic
	w.Write(&rec.Record, written)
	return nil
}

// other returns the failure for a topic that has other records than the input.
func (i *importing) other(p int32) *failure.Error {
	return &failure.Error{
		Code: failure.CodeRefused, What: fmt.Sprintf("partition %d of topic %s does not match the input", p, i.topic),
		Why: "something else wrote to it during the import, or the input is a different one", Try: fmt.Sprintf("klamm topic export %s to see its records; remove %s to import everything again", i.topic, i.state),
	}
}

// sameRecord reports whether two records have the same content and, with timed, the same timestamp.
func sameRecord(x, y *kgo.Record, timed bool) bool {
	same := func(a, b []byte) bool { return (a == nil) == (b == nil) && bytes.Equal(a, b) }
	if timed && x.Attrs.TimestampType() == 0 && x.Timestamp.UnixMilli() != y.Timestamp.UnixMilli() {
		return false
	}
	return same(x.Key, y.Key) && same(x.Value, y.Value) && slices.EqualFunc(x.Headers, y.Headers, func(a, b kgo.RecordHeader) bool { return a.Key == b.Key && same(a.Value, b.Value) })
}
