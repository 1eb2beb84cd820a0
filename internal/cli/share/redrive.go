package share

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
)

// redrive returns klamm share redrive.
func redrive(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "redrive NAME", Short: "Give a share group its dead letters again", Args: app.Exactly("NAME"),
		Long: "Give a share group its dead letters again: the records that it rejected, or that were delivered too\noften. Each is written to the end of the topic and partition that it came from, where other groups get\n" +
			"it again, too. If the dead letter has no copy of the record, it is read from there.\n\nThe command remembers its position as the committed offsets of group klamm-redrive-NAME, so that the\nnext run only takes newer dead letters. A run that is interrupted can write some records twice.",
		Example: "  klamm share redrive resize --dry-run\n  klamm share redrive resize\n  klamm share redrive resize --to images-retry    # a topic that only this group reads\n  klamm share redrive resize --from dlq.images --all",
	}
	var d driving
	f := c.Flags()
	f.StringVar(&d.from, "from", "", "dead letter topic, instead of the one that the group is configured to use")
	f.StringVar(&d.to, "to", "", "write all records to this topic")
	f.BoolVar(&d.all, "all", false, "also take dead letters that earlier runs have taken")
	d.dry = app.DryRunFlag(c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteGroups())
	_ = c.RegisterFlagCompletionFunc("from", a.CompleteTopics())
	_ = c.RegisterFlagCompletionFunc("to", a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		ctx := c.Context()
		cl, err := a.Client(ctx, c, append(records.WriterOptions(), recordcmd.FixedPartitioner())...)
		if err != nil {
			return err
		}
		defer cl.Close()
		d.App, d.cl, d.group = a, cl, args[0]
		return d.run(ctx)
	}
	return c
}

// driving is one run of redrive.
type driving struct {
	*app.App
	cl       *client.Client
	group    string
	from, to string
	all      bool
	dry      *bool

	letters []letter
	next    kadm.Offsets // of the dead letter topic
	written int64
	gone    int64            // records that no longer exist
	sizes   map[string]int32 // the number of partitions of topics
}

// letter is a dead letter: a record, or where it was.
type letter struct {
	topic     string
	partition int32
	offset    int64
	record    *kgo.Record // nil if it has to be read
}

const (
	// letterHeader begins the names of the headers of dead letters (KIP-1191).
	letterHeader = "__dlq.errors."
	// atOnce is how many dead letters are written before the position is committed.
	atOnce = 1000
)

func (d *driving) run(ctx context.Context) error {
	if d.from == "" {
		of := settings.Describe(ctx, d.cl, settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{d.group}})[d.group]
		if f := of.Failure("could not read the configuration of share group %s", d.group); f != nil {
			return f
		}
		if d.from = of.Value("errors.deadletterqueue.topic.name"); d.from == "" {
			return &failure.Error{Code: failure.CodeNotFound, What: fmt.Sprintf("share group %s has no dead letter topic", d.group), Try: "--from TOPIC, if it had one before"}
		}
	}
	spans, err := records.Resolve(ctx, d.cl, []string{d.from}, nil, records.Whole(), true)
	if err != nil {
		return err
	}
	position := "klamm-redrive-" + d.group
	if !d.all {
		done, err := d.cl.Admin.FetchOffsets(ctx, position)
		if err != nil {
			return failure.Wrap(err, "could not read where the last run has ended")
		}
		for i := range spans {
			if o, ok := done.Lookup(d.from, spans[i].Partition); ok && o.At > spans[i].Start {
				spans[i].Start = min(o.At, spans[i].End)
			}
		}
	}
	d.next, d.sizes = kadm.Offsets{}, map[string]int32{}
	found := int64(0)
	mine := func(r *kgo.Record) bool { return header(r, "group") == d.group }
	err = records.Read(ctx, d.cl, spans, records.ReadOptions{Committed: true, Filter: mine, Note: d.Say}, func(r *kgo.Record) error {
		if found++; *d.dry {
			return nil
		}
		l, err := parseLetter(r)
		if err != nil {
			return failure.Input(err, "offset %d of partition %d of topic %s is not a dead letter", r.Offset, r.Partition, r.Topic)
		}
		d.letters = append(d.letters, l)
		d.next.Add(kadm.Offset{Topic: d.from, Partition: r.Partition, At: r.Offset + 1, LeaderEpoch: -1})
		if len(d.letters) < atOnce {
			return nil
		}
		return d.deliver(ctx, position)
	})
	if err == nil && !*d.dry {
		for _, s := range spans { // also past the letters of other groups
			d.next.Add(kadm.Offset{Topic: d.from, Partition: s.Partition, At: s.End, LeaderEpoch: -1})
		}
		err = d.deliver(ctx, position)
	}
	switch {
	case err != nil:
		f := failure.Wrap(err, "stopped after %s", humanize.Count(d.written, "record"))
		f.Why = cmp.Or(f.Why, failure.From(err).What)
		return f
	case *d.dry:
		d.Say("would redrive %s of share group %s from %s", humanize.Count(found, "dead letter"), d.group, d.from)
		return nil
	}
	if d.gone > 0 {
		d.Say("%s no longer exist, because the topic does not keep them so long", humanize.Count(d.gone, "record"))
	}
	d.Say("gave share group %s %s again", d.group, humanize.Count(d.written, "record"))
	return nil
}

// header returns what a dead letter says about its record.
func header(r *kgo.Record, name string) string {
	for _, h := range r.Headers {
		if h.Key == letterHeader+name {
			return string(h.Value)
		}
	}
	return ""
}

func parseLetter(r *kgo.Record) (l letter, err error) {
	l.topic = header(r, "topic")
	partition, err := strconv.ParseInt(header(r, "partition"), 10, 32)
	if err == nil {
		l.offset, err = strconv.ParseInt(header(r, "offset"), 10, 64)
	}
	if l.partition = int32(partition); err == nil && l.topic == "" {
		err = fmt.Errorf("header %stopic is missing", letterHeader)
	}
	if r.Key != nil || r.Value != nil {
		l.record = r
	}
	return l, err
}

// deliver writes the records of the letters, and then commits the position.
func (d *driving) deliver(ctx context.Context, position string) error {
	if err := d.fetch(ctx); err != nil {
		return err
	}
	w := records.NewWriter(ctx, d.cl, nil, d.App.Say)
	defer w.Close()
	for _, l := range d.letters {
		if l.record == nil {
			d.gone++
			continue
		}
		out := &kgo.Record{Topic: cmp.Or(d.to, l.topic), Partition: l.partition, Key: l.record.Key, Value: l.record.Value}
		for _, h := range l.record.Headers {
			if !strings.HasPrefix(h.Key, letterHeader) {
				out.Headers = append(out.Headers, h)
			}
		}
		size, err := d.size(ctx, out.Topic)
		if err != nil {
			return err
		}
		if out.Partition >= size {
			out.Partition = -1 // by key
		}
		w.Write(out, nil)
	}
	w.Flush()
	n, _ := w.Written()
	d.written += n
	if f := w.Failure(cmp.Or(d.to, "the topics that they came from")); f != nil {
		return f
	}
	d.letters = d.letters[:0]
	if _, err := d.cl.Admin.CommitOffsets(ctx, position, d.next); err != nil {
		return failure.Wrap(err, "could not commit the position")
	}
	return nil
}

// size returns the number of partitions of a topic.
func (d *driving) size(ctx context.Context, topic string) (int32, error) {
	if n, ok := d.sizes[topic]; ok {
		return n, nil
	}
	m, err := d.cl.Admin.Metadata(ctx, topic)
	if err != nil {
		return 0, failure.Wrap(err, "could not look up topic %s", topic)
	}
	if len(m.Topics[topic].Partitions) == 0 {
		return 0, client.MissingTopic(ctx, d.cl, topic)
	}
	d.sizes[topic] = int32(len(m.Topics[topic].Partitions))
	return d.sizes[topic], nil
}

// fetch reads the records that the letters only refer to. A record that was deleted stays nil.
func (d *driving) fetch(ctx context.Context) error {
	var topics []string
	for _, l := range d.letters {
		if l.record == nil && !slices.Contains(topics, l.topic) {
			topics = append(topics, l.topic)
		}
	}
	if len(topics) == 0 {
		return nil
	}
	logs, err := records.Resolve(ctx, d.cl, topics, nil, records.Whole(), true)
	if err != nil {
		return err
	}
	type place struct {
		topic     string
		partition int32
		offset    int64
	}
	wanted := map[place][]*letter{}
	var spans []records.Span
	for i := range d.letters {
		l := &d.letters[i]
		if l.record != nil {
			continue
		}
		at := place{l.topic, l.partition, l.offset}
		wanted[at] = append(wanted[at], l)
		for _, log := range logs {
			if log.Topic == l.topic && log.Partition == l.partition && l.offset >= log.First && l.offset < log.End && len(wanted[at]) == 1 {
				log.Start, log.End = l.offset, l.offset+1
				spans = append(spans, log)
			}
		}
	}
	client.Sort(spans, func(x, y records.Span) int {
		return cmp.Or(strings.Compare(x.Topic, y.Topic), cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Start, y.Start))
	})
	merged := spans[:0]
	for _, s := range spans {
		if n := len(merged); n > 0 && merged[n-1].Topic == s.Topic && merged[n-1].Partition == s.Partition && merged[n-1].End == s.Start {
			merged[n-1].End = s.End
			continue
		}
		merged = append(merged, s)
	}
	return records.Read(ctx, d.cl, merged, records.ReadOptions{PartitionBytes: 64 << 10}, func(r *kgo.Record) error {
		for _, l := range wanted[place{r.Topic, r.Partition, r.Offset}] {
			l.record = r
		}
		return nil
	})
}
