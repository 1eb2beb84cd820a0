package shares

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
	"github.com/klamm/klamm/internal/protocol/dedup"
	"github.com/klamm/klamm/internal/protocol/queue"
	"github.com/klamm/klamm/internal/security/auth"
)

// RedriveOptions configure Redrive.
type RedriveOptions struct {
	// From is the dead letter topic; "" means the one in the group's configuration, and queue.DefaultLetterTopic.
	From string
	// To is the topic for all records; "" means the one that each came from.
	To string
	// All also takes the dead letters that earlier runs have taken.
	All bool
	// Remove deletes the dead letters instead of remembering a position. They must be copies, and all be the group's.
	// Those whose records are refused stay, and make the run fail at its end.
	Remove bool
	// DryRun only counts the dead letters.
	DryRun bool
	// Ends is filled by a dry run. With the same one, the real call spares the letters that have arrived since. It may be nil.
	Ends Ends
	// Note receives messages. It may be nil.
	Note func(format string, args ...any)
}

// Ends is where each partition of the dead letter topics ended.
type Ends map[string]map[int32]int64

// Redriven is the result of Redrive.
type Redriven struct {
	From    string `json:"from"`    // the dead letter topic
	Found   int64  `json:"found"`   // dead letters
	Written int64  `json:"written"` // records
	Gone    int64  `json:"gone"`    // records that no longer exist
}

// Redrive writes the records of a share group's dead letters again, and commits its position as group klamm-redrive-NAME. Unless it is a
// dry run, cl needs records.FixedPartitioner.
func Redrive(ctx context.Context, cl *client.Client, group string, o RedriveOptions) (Redriven, error) {
	d := &redrive{cl: cl, group: group, o: o, Redriven: Redriven{From: o.From}}
	err := d.run(ctx)
	return d.Redriven, err
}

// redrive is one run of Redrive.
type redrive struct {
	Redriven
	cl    *client.Client
	group string
	o     RedriveOptions

	letters []letter
	next    kadm.Offsets     // of the dead letter topic
	sizes   map[string]int32 // the number of partitions of topics

	kept    int64          // letters whose records were refused
	refusal *failure.Error // of the first of them
}

// letter is a dead letter: a record, or where it was.
type letter struct {
	topic     string
	partition int32
	offset    int64
	record    *kgo.Record // nil if it has to be read
	source    *kgo.Record // the letter itself
	unwritten *kgo.Record // what was sent for it, until that is acknowledged
}

const (
	// RedrivePrefix and the name of a share group are the group that has the position of Redrive.
	RedrivePrefix = "klamm-redrive-"
	// LetterTopicKey is the key of a share group that names its dead letter topic.
	LetterTopicKey = "errors.deadletterqueue.topic.name"
	// letterHeader begins the names of the headers of dead letters (KIP-1191).
	letterHeader = "__dlq.errors."
	// atOnce is how many dead letters are written before the position is committed.
	atOnce = 1000
)

func (d *redrive) run(ctx context.Context) error {
	if d.From != "" {
		return d.runFrom(ctx)
	}

	query := settings.Query{Kind: kmsg.ConfigResourceTypeGroupConfig, Names: []string{d.group}}
	of := settings.Describe(ctx, d.cl, query)[d.group]
	if f := of.Failure("could not read the configuration of share group %s", d.group); f != nil {
		return f
	}

	own := of.Value(LetterTopicKey)
	_, isKlamm := of.Row(queue.KeyPaused)
	switch {
	case own == "" && (d.o.Remove || !isKlamm):
		return &failure.Error{
			Code: failure.CodeNotFound, What: fmt.Sprintf("share group %s has no dead letter topic", d.group),
			Try: "--from TOPIC, if it had one before",
		}
	case own == "":
		return d.runFromDefault(ctx)
	}

	// The default topic has what the group gave up on before it had its own, and what that has refused.
	mayRead := auth.Right{Operation: auth.Read, Resource: auth.Topic, Name: queue.DefaultLetterTopic}
	if lacks, _ := acls.Lacks(ctx, d.cl, mayRead); isKlamm && !d.o.Remove && !lacks {
		if err := d.runFromDefault(ctx); err != nil {
			return err
		}
	}

	d.From = own
	return d.runFrom(ctx)
}

// runFromDefault is runFrom for queue.DefaultLetterTopic, which exists only once it has a letter.
func (d *redrive) runFromDefault(ctx context.Context) error {
	d.From = queue.DefaultLetterTopic
	if err := client.Forbidden(ctx, auth.Read, auth.Topic, d.From); err != nil {
		return failure.Wrap(err, "could not read topic %s", d.From)
	}

	found, err := d.cl.Admin.ListTopics(ctx, d.From)
	if err == nil && errors.Is(found[d.From].Err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	return d.runFrom(ctx)
}

// runFrom takes the letters of topic From.
func (d *redrive) runFrom(ctx context.Context) error {
	spans, err := records.Resolve(ctx, d.cl, []string{d.From}, nil, records.Whole(), true)
	if err != nil {
		return err
	}

	position := RedrivePrefix + d.group
	if !d.o.All && !d.o.Remove {
		done, err := d.cl.Admin.FetchOffsets(ctx, position)
		if err != nil {
			return failure.Wrap(err, "could not read where the last run has ended")
		}
		for i := range spans {
			if o, ok := done.Lookup(d.From, spans[i].Partition); ok && o.At > spans[i].Start {
				spans[i].Start = min(o.At, spans[i].End)
			}
		}
	}
	d.applyEnds(spans)

	d.next, d.sizes = kadm.Offsets{}, map[string]int32{}
	if d.o.Remove && !d.o.DryRun { // this deletes nothing, but shows a missing right before any record is written twice
		for _, s := range spans {
			d.next.Add(kadm.Offset{Topic: d.From, Partition: s.Partition, At: s.Start, LeaderEpoch: -1})
		}
		if err := d.remove(ctx); err != nil {
			return err
		}
	}
	mine := func(r *kgo.Record) bool { return LetterHeader(r, "group") == d.group || d.o.Remove }
	err = records.Read(ctx, d.cl, spans, records.ReadOptions{Committed: true, Filter: mine, Note: d.o.Note}, func(r *kgo.Record) error {
		if LetterHeader(r, "group") != d.group {
			return fmt.Errorf("offset %d of partition %d of topic %s is not a dead letter of %s, and would be deleted; "+
				"klamm share redrive deletes nothing", r.Offset, r.Partition, r.Topic, d.group)
		}
		if d.Found++; d.o.DryRun {
			return nil
		}
		l, err := parseLetter(r)
		if err != nil {
			return failure.Input(err, "offset %d of partition %d of topic %s is not a dead letter", r.Offset, r.Partition, r.Topic)
		}
		if d.o.Remove && l.topic == d.group { // a queue always copies, also a job without key and value
			l.record = r
		}
		d.letters = append(d.letters, l)
		d.next.Add(kadm.Offset{Topic: d.From, Partition: r.Partition, At: r.Offset + 1, LeaderEpoch: -1})
		if len(d.letters) < atOnce {
			return nil
		}
		return d.deliver(ctx, position)
	})
	if err == nil && !d.o.DryRun {
		for _, s := range spans { // also past the letters of other groups
			d.next.Add(kadm.Offset{Topic: d.From, Partition: s.Partition, At: s.End, LeaderEpoch: -1})
		}
		err = d.deliver(ctx, position)
	}
	if err != nil {
		f := failure.Wrap(err, "stopped after %s", humanize.Count(d.Written, "record"))
		f.Why = cmp.Or(f.Why, failure.From(err).What)
		return f
	}
	return d.keptFailure()
}

// applyEnds notes where the spans end in a dry run, and otherwise ends them there. A span never ends before its start, or the
// position would go back behind letters that another run has taken in between.
func (d *redrive) applyEnds(spans []records.Span) {
	if d.o.Ends == nil {
		return
	}
	if d.o.DryRun {
		d.o.Ends[d.From] = map[int32]int64{}
	}

	for i, s := range spans {
		if d.o.DryRun {
			d.o.Ends[d.From][s.Partition] = s.End
		} else {
			spans[i].End = max(min(s.End, d.o.Ends[d.From][s.Partition]), s.Start)
		}
	}
}

func parseLetter(r *kgo.Record) (l letter, err error) {
	l.source = r
	l.topic = LetterHeader(r, "topic")
	partition, err := strconv.ParseInt(LetterHeader(r, "partition"), 10, 32)
	if err == nil {
		l.offset, err = strconv.ParseInt(LetterHeader(r, "offset"), 10, 64)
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
func (d *redrive) deliver(ctx context.Context, position string) error {
	if err := d.fetch(ctx); err != nil {
		return err
	}
	w := records.NewWriter(ctx, d.cl, nil, d.o.Note)
	defer w.Close()
	if d.o.Remove {
		w.FitBatchesTo(ctx, d.group)
	}
	for i := range d.letters {
		l := &d.letters[i]
		if l.record == nil {
			d.Gone++
			continue
		}
		out := &kgo.Record{Topic: cmp.Or(d.o.To, l.topic), Partition: l.partition, Key: l.record.Key, Value: l.record.Value}
		out.Headers = d.headers(l, out.Topic)
		size, err := d.size(ctx, out.Topic)
		if err != nil {
			return err
		}
		if out.Partition >= size {
			out.Partition = -1 // by key
		}
		l.unwritten = out
		w.Write(out, func(int32, int64) { l.unwritten = nil })
	}
	w.Flush()
	n, _ := w.Written()
	d.Written += n
	if d.o.Remove && isRefusal(w.Err()) {
		if err := d.deliverSingly(ctx); err != nil {
			return err
		}
	} else if f := w.Failure(cmp.Or(d.o.To, "the topics that they came from")); f != nil {
		return f
	}
	d.letters = d.letters[:0]
	if d.o.Remove {
		return d.remove(ctx)
	}
	if err := d.cl.Admin.CommitAllOffsets(ctx, position, d.next); err != nil {
		return failure.Wrap(err, "could not commit the position")
	}
	return nil
}

// headers returns the headers with which a letter's record is written to a topic.
func (d *redrive) headers(l *letter, topic string) []kgo.RecordHeader {
	headers := ownHeaders(l.record)
	if topic == d.group {
		headers = asNewJob(headers, topic)
	}

	// Without its origin, a job would get another id, and a topic with deduplication would drop a record that has one.
	hasID := slices.ContainsFunc(headers, func(h kgo.RecordHeader) bool { return dedup.IsHeader(h.Key) })
	if d.o.Remove || hasID {
		headers = withOrigin(headers, topic, l.source)
	}
	if topic == d.group && hasOrigin(headers, topic) {
		headers = append(headers, kgo.RecordHeader{Key: queue.HeaderResent})
	}
	return headers
}

// remove deletes the dead letters that were written again.
func (d *redrive) remove(ctx context.Context) error {
	deleted, err := d.cl.Admin.DeleteRecords(ctx, d.next)
	if err := cmp.Or(err, deleted.Error()); err != nil {
		return failure.Wrap(err, "could not delete the dead letters of topic %s", d.From)
	}

	return nil
}

// size returns the number of partitions of a topic.
func (d *redrive) size(ctx context.Context, topic string) (int32, error) {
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
func (d *redrive) fetch(ctx context.Context) error {
	var topics []string
	for _, l := range d.letters {
		if l.record == nil && !slices.Contains(topics, l.topic) {
			topics = append(topics, l.topic)
		}
	}
	if len(topics) == 0 {
		return nil
	}

	// The records of a deleted topic are gone, and their letters must not stop every later run.
	if found, err := d.cl.Admin.ListTopics(ctx, topics...); err == nil {
		topics = slices.DeleteFunc(topics, func(t string) bool { return errors.Is(found[t].Err, kerr.UnknownTopicOrPartition) })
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
	slices.SortStableFunc(spans, func(x, y records.Span) int {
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

	o := records.ReadOptions{PartitionBytes: 64 << 10, SkipDeleted: true} // the caller reports each letter without a record
	return records.Read(ctx, d.cl, merged, o, func(r *kgo.Record) error {
		for _, l := range wanted[place{r.Topic, r.Partition, r.Offset}] {
			if l.refersTo(r) {
				l.record = r
			}
		}
		return nil
	})
}

// refersTo reports whether a record at the letter's offset is the one that the group has given up on.
func (l *letter) refersTo(r *kgo.Record) bool {
	timestamp := LetterHeader(l.source, strings.TrimPrefix(queue.HeaderTimestamp, letterHeader))
	return timestamp == "" || timestamp == strconv.FormatInt(r.Timestamp.UnixMilli(), 10)
}
