package bulk

import (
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
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/kafka/backoff"
)

// importCommand returns klamm topic import.
func importCommand(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "import TOPIC", Short: "Import records that topic export wrote", Args: app.Exactly("TOPIC"),
		Example: `  klamm topic import copy < orders.jsonl
  klamm topic import orders --file orders.klamm
  klamm topic import orders --file orders.klamm --resume    # continue an interrupted import
  klamm topic import orders -p 12 --repartition < orders.jsonl
  klamm topic import orders --file orders.klamm --dry-run`,
		Long: `Import records that klamm topic export wrote, in either format. Partitions, timestamps, keys,
values and headers stay the same; offsets are new. If the topic does not exist, the command
creates it with the partitions of the export.

With --file, the command saves its starting point in FILE.klamm-import. After an interruption or a
crash, --resume imports the rest, so that each record is in the topic exactly once. This works as
long as nothing else writes to the topic in the meantime. If you always use --resume, a repeated
import of the same file writes nothing.`,
	}
	f := c.Flags()
	i := importing{app: a}
	f.StringVar(&i.file, "file", "", "input file (default: standard input)")
	f.Int32VarP(&i.partitions, "partitions", "p", 0, "number of partitions if the topic is created (default: as in the export)")
	f.BoolVar(&i.repartition, "repartition", false, "choose partitions by key instead of keeping those of the export")
	f.BoolVar(&i.resume, "resume", false, "continue an interrupted import of the same input")
	f.StringVar(&i.state, "state", "", "file for the starting point (default: FILE.klamm-import)")
	i.dry = app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		i.topic = args[0]
		if i.state == "" && i.file != "" {
			i.state = i.file + ".klamm-import"
		}
		switch {
		case i.resume && i.state == "":
			return app.Usage(c, "--resume with standard input needs --state FILE")
		case f.Changed("partitions") && i.partitions < 1:
			return app.Usage(c, "-p %d: a topic needs at least one partition", i.partitions)
		}
		return i.run(c)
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
	resume      bool
	dry         *bool

	cl     *client.Client
	detail kadm.TopicDetail
	size   int32 // partitions of the topic
	total  int64 // records of the input, 0 if unknown
	route  router
	begun  began
	skip   map[int32]int64       // number of records that each partition already has
	last   map[int32]*kgo.Record // the last of them in the topic
}

// began is the saved starting point of an import. Its JSON names must not change, because a newer klamm can continue the
// import.
type began struct {
	Version     int             `json:"version"`
	Topic       string          `json:"topic"`
	TopicID     string          `json:"topic_id"`
	Repartition bool            `json:"repartition"`
	Partitions  int32           `json:"partitions"`
	Ends        map[int32]int64 `json:"ends"` // end offsets before the import
	Done        bool            `json:"done"`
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
	cl, err := a.Client(ctx, c, append(records.WriterOptions(), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	if err != nil {
		return err
	}
	defer cl.Close()
	i.cl = cl
	there, err := i.look(ctx)
	if err != nil {
		return err
	}
	if !there && i.partitions == 0 || *i.dry {
		twice, remove, err := seekable(in)
		if err != nil {
			return failure.Input(err, "could not read %s", where)
		}
		defer remove()
		from, err := twice.Seek(0, io.SeekCurrent)
		if err != nil {
			return failure.Input(err, "could not read %s", where)
		}
		if err := i.survey(ctx, twice, where, there); err != nil || *i.dry {
			return err
		}
		if _, err := twice.Seek(from, io.SeekStart); err != nil {
			return failure.Input(err, "could not read %s again", where)
		}
		in = twice
	}
	if !there {
		if err := i.create(ctx); err != nil {
			return err
		}
	}
	i.route = router{keep: !i.repartition, size: i.size, byKey: kgo.StickyKeyPartitioner(nil).ForTopic("")}
	over, err := i.begin(ctx, there)
	if err != nil || over {
		return err
	}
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

// survey finds out how many partitions the input has. For a dry run, it also prints what would be written.
func (i *importing) survey(ctx context.Context, r io.Reader, where string, there bool) error {
	in, err := newInput(r, nil)
	if err != nil {
		return failure.Input(err, "%s is not an export", where)
	}
	size, bytes := in.of.partitions, int64(0)
	if size > 0 && !*i.dry {
		i.size = size
		return nil
	}
	counts := map[int32]int64{}
	for ctx.Err() == nil {
		rec, err := in.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return failure.Input(err, "could not import %s; nothing was written", where)
		}
		if rec.HasPartition {
			size = max(size, rec.Partition+1)
			counts[rec.Partition]++
		}
		bytes += int64(len(rec.Key) + len(rec.Value))
	}
	if ctx.Err() != nil {
		return failure.From(ctx.Err())
	}
	switch {
	case i.partitions > 0:
		size = i.partitions
	case there:
		size = i.size
	}
	i.total = in.read
	if i.size = size; !*i.dry {
		return nil
	}
	what := fmt.Sprintf("would write %s (%s) to topic %s", humanize.Count(in.read, "record"), humanize.Bytes(bytes), i.topic)
	switch {
	case there:
		what += fmt.Sprintf(", which has %s", humanize.Count(size, "partition"))
	case size > 0:
		what += fmt.Sprintf(", which would be created with %s", humanize.Count(size, "partition"))
	default:
		what += ", which would be created with the broker's num.partitions"
	}
	var parts []string
	for _, p := range slices.Sorted(maps.Keys(counts)) {
		if p >= size && size > 0 && !i.repartition {
			return i.noPartition(p)
		}
		parts = append(parts, fmt.Sprintf("%d: %d", p, counts[p]))
	}
	if len(parts) > 0 && !i.repartition {
		what += " (" + strings.Join(parts, ", ") + ")"
	}
	i.app.Say("%s", what)
	return nil
}

// noPartition returns the failure for a partition that the topic does not have.
func (i *importing) noPartition(p int32) *failure.Error {
	f := failure.NotFound("partition", fmt.Sprintf("%d of topic %s", p, i.topic), fmt.Sprintf("--repartition, or klamm topic add-partitions %s --to %d", i.topic, p+1))
	f.Why = fmt.Sprintf("the export has this partition, but the topic has only %d", i.size)
	return f
}

// create creates the topic, and waits until the brokers know it.
func (i *importing) create(ctx context.Context) error {
	size := cmp.Or(i.partitions, i.size, -1)
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()
	res, err := i.cl.Admin.CreateTopic(ctx, size, -1, nil, i.topic)
	if err != nil {
		return failure.Refusal(err, res.ErrMessage, "could not create topic %s", i.topic)
	}
	err = i.app.Wait(ctx, "the new topic "+i.topic+" has not reached every broker", func(ctx context.Context) (bool, error) {
		there, err := i.look(ctx)
		return there && i.size > 0 && !slices.ContainsFunc(i.detail.Partitions.Sorted(), func(p kadm.PartitionDetail) bool { return p.Leader < 0 }), err
	})
	if err != nil {
		return err
	}
	i.app.Say("created topic %s with %s", i.topic, humanize.Count(i.size, "partition"))
	return nil
}

// begin saves the starting point of the import, or continues an interrupted one. over reports whether the import is already
// complete.
func (i *importing) begin(ctx context.Context, there bool) (over bool, err error) {
	if i.state == "" {
		return false, nil
	}
	noted, err := readNote(i.state, &i.begun)
	if err != nil {
		return false, err
	}
	if noted && !i.resume && !i.begun.Done {
		return false, &failure.Error{
			Code: failure.CodeExists, What: fmt.Sprintf("an import of this file into topic %s was interrupted", i.begun.Topic),
			Why: i.state + " has its starting point", Try: "--resume, which continues it, or remove that file to start again",
		}
	}
	if noted && i.resume {
		return i.goOn(ctx, there)
	}
	ends, err := i.ends(ctx)
	if err != nil {
		return false, err
	}
	if i.resume {
		if err := i.mustBeEmpty(ctx, ends); err != nil {
			return false, err
		}
	}
	i.begun = began{Version: 1, Topic: i.topic, TopicID: i.detail.ID.String(), Repartition: i.repartition, Partitions: i.size, Ends: ends}
	return false, writeNote(i.state, i.begun)
}

// mustBeEmpty refuses --resume without a saved starting point if the topic has records, because they may be from the input.
func (i *importing) mustBeEmpty(ctx context.Context, ends map[int32]int64) error {
	firsts, err := i.offsets(ctx, i.cl.Admin.ListStartOffsets)
	if err != nil {
		return failure.Wrap(err, "could not read the start offsets of topic %s", i.topic)
	}
	for p, end := range ends {
		if first, ok := firsts[p]; ok && first < end {
			return &failure.Error{
				Code: failure.CodeRefused, What: fmt.Sprintf("cannot tell which records of the input topic %s already has", i.topic),
				Why: fmt.Sprintf("the topic has records, and %s does not exist", i.state), Try: "the command without --resume, which imports everything",
			}
		}
	}
	return nil
}

// ends returns the end offsets of the topic's partitions.
func (i *importing) ends(ctx context.Context) (map[int32]int64, error) {
	ends, err := i.offsets(ctx, i.cl.Admin.ListEndOffsets)
	if err != nil {
		return nil, failure.Wrap(err, "could not read the end offsets of topic %s", i.topic)
	}
	return ends, nil
}

// offsets lists an offset of each of the topic's partitions. The leaders of a new topic may need a moment until they know
// that they lead, although the brokers name them already.
func (i *importing) offsets(ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error)) (map[int32]int64, error) {
	ctx, cancel := context.WithTimeout(ctx, i.app.Timeout())
	defer cancel()
	delays := backoff.New(20*time.Millisecond, time.Second)
	for {
		listed, err := list(ctx, i.topic)
		if err = cmp.Or(err, listed.Error()); err == nil {
			all := map[int32]int64{}
			listed.Each(func(o kadm.ListedOffset) { all[o.Partition] = o.Offset })
			return all, nil
		}
		if !kerr.IsRetriable(err) || !delays.Wait(ctx) {
			return nil, err
		}
	}
}

// goOn finds out which records an interrupted import has written.
func (i *importing) goOn(ctx context.Context, there bool) (over bool, err error) {
	n := i.begun
	refuse := func(format string, args ...any) (bool, error) {
		return false, &failure.Error{Code: failure.CodeExists, What: fmt.Sprintf("cannot continue the import in %s", i.state), Why: fmt.Sprintf(format, args...), Try: "remove that file to start again"}
	}
	switch {
	case n.Version != 1:
		return refuse("the file has the unknown version %d", n.Version)
	case n.Topic != i.topic:
		return refuse("it was an import into topic %s", n.Topic)
	case !there || n.TopicID != i.detail.ID.String():
		return refuse("topic %s was deleted in the meantime", i.topic)
	case n.Repartition != i.repartition:
		return refuse("it was started with another --repartition")
	case n.Partitions != i.size:
		return refuse("topic %s had %s, and now has %d", i.topic, humanize.Count(n.Partitions, "partition"), i.size)
	case n.Done:
		i.app.Say("this file was already imported into %s; nothing to do", i.topic)
		return true, nil
	}
	// Records from the interrupted run can still arrive.
	ends, err := i.ends(ctx)
	for err == nil && client.Sleep(ctx, time.Second) {
		var again map[int32]int64
		if again, err = i.ends(ctx); err == nil && maps.Equal(ends, again) {
			break
		}
		ends = again
	}
	if err != nil {
		return false, err
	}
	i.skip, i.last = map[int32]int64{}, map[int32]*kgo.Record{}
	var spans []records.Span
	total := int64(0)
	for p, end := range ends {
		begun := n.Ends[p]
		if end < begun {
			return refuse("partition %d now ends before the starting point", p)
		}
		if end > begun {
			i.skip[p] = end - begun
			total += end - begun
			spans = append(spans, records.Span{Topic: i.topic, Partition: p, Start: end - 1, End: end, Next: end})
		}
	}
	err = records.Read(ctx, i.cl, spans, records.ReadOptions{PartitionBytes: 1}, func(r *kgo.Record) error {
		i.last[r.Partition] = r
		return nil
	})
	if err != nil {
		return false, failure.Wrap(err, "could not read the last records of topic %s", i.topic)
	}
	i.app.Say("continuing after %s", humanize.Count(total, "record"))
	return false, nil
}

// write imports the records that are not in the topic yet.
func (i *importing) write(ctx context.Context, r io.Reader, where string) error {
	a := i.app
	in, err := newInput(r, a.Say)
	if err != nil {
		return failure.Input(err, "%s is not an export", where)
	}
	bar := a.Progress("imported", i.total)
	start := time.Now()
	w := records.NewWriter(ctx, i.cl, bar.Add, a.Say)
	w.FitBatchesTo(ctx, i.topic)
	var fail error
	for fail == nil && w.Err() == nil && ctx.Err() == nil {
		rec, err := in.next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			fail = failure.Input(err, "could not read the rest of %s", where)
			break
		}
		fail = i.one(w, rec)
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
		if fail == nil && left > 0 {
			fail = i.other(p)
		}
	}
	if fail != nil {
		f := failure.From(fail)
		if f.Try == "" && i.state != "" {
			f.Try = "--resume, which imports the rest"
		}
		return f
	}
	if i.state != "" {
		if i.begun.Done = true; i.resume {
			err = writeNote(i.state, i.begun)
		} else {
			err = os.Remove(i.state)
		}
		if err != nil {
			return failure.Input(err, "the import is complete, but %s could not be updated", i.state)
		}
	}
	a.Say("imported into %s: %s", i.topic, app.Summary(n, bytes, "", time.Since(start)))
	return nil
}

// one writes a record unless the topic already has it.
func (i *importing) one(w *records.Writer, rec *records.JSONRecord) error {
	named := rec.Partition
	p := i.route.to(rec)
	if p < 0 {
		return i.noPartition(named)
	}
	rec.Partition = p
	if left := i.skip[p]; left > 0 {
		i.skip[p]--
		if last := i.last[p]; left == 1 && last != nil && !sameRecord(last, &rec.Record, rec.HasTime) {
			return i.other(p)
		}
		return nil
	}
	rec.Topic = i.topic
	w.Write(&rec.Record, nil)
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
