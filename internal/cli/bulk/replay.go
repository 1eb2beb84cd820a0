package bulk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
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
	"github.com/klamm/klamm/internal/client/match"
	"github.com/klamm/klamm/internal/client/records"
)

// replay returns klamm topic replay.
func replay(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "replay TOPIC TO", Short: "Copy records to another topic or cluster", Args: app.Exactly("TOPIC", "TO"),
		Example: `  klamm topic replay orders orders-again --range @-1h:now
  klamm topic replay dead-letters orders --grep timeout --rate 100
  klamm topic replay orders orders --to-brokers other:9092 --state orders.replay
  klamm topic replay orders errors --cel 'json.status >= 500.0' --dry-run`,
		Long: `Copy records to another topic, in the same or another cluster, with keys, values, headers and
timestamps. Records keep their partition if both topics have the same number of partitions, and
are placed by key otherwise. The command creates the target topic if it does not exist.

With --state, the command saves its position, and continues there when you run it again. After a
crash, it can copy the last second's records twice.

` + keepOffsetsHelp + "\n\n" + recordcmd.RangeHelp + "\n\n" + recordcmd.CELHelp,
	}
	f := c.Flags()
	r := replaying{scan: newScan(a, c, "copied", "range", "range to copy")}
	f.StringVar(&r.toBrokers, "to-brokers", "", "brokers of the target cluster, as host:port,...")
	f.StringVar(&r.toProfile, "to-profile", "", "profile of the target cluster")
	f.StringVar(&r.grep, "grep", "", "copy only records with this text in key, value or headers")
	f.StringVar(&r.cel, "cel", "", "copy only records for which this CEL expression is true")
	f.StringVar(&r.rate, "rate", "", "maximum number of records per second")
	f.StringVar(&r.state, "state", "", "file in which to save the position")
	f.BoolVar(&r.keepOffsets, "keep-offsets", false, "keep the records' offsets; needs a new or unused topic")
	r.dry = app.DryRunFlag(c)
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, args []string) error {
		var err error
		r.from, r.to = args[0], args[1]
		if r.perSec, err = recordcmd.ParseRate(r.rate); err != nil {
			return app.Usage(c, "--rate %s: %s", r.rate, err)
		}
		if r.keepOffsets && r.state != "" {
			return app.Usage(c, "--keep-offsets needs no --state: the same command continues an interrupted replay")
		}
		if r.grep != "" && r.cel != "" {
			return app.Usage(c, "--grep and --cel cannot be combined")
		}
		if r.grep != "" || r.cel != "" {
			flags := match.Pattern{CEL: r.cel}
			flags.Text = r.grep
			if r.match, err = flags.Compile(); err != nil {
				return app.Misuse(c, err)
			}
		}
		return r.run(c)
	}
	return c
}

// replaying is one run of replay.
type replaying struct {
	*scan
	from, to                   string
	toBrokers, toProfile       string
	grep, cel, rate, state     string
	perSec                     float64
	match                      *match.Matcher
	dry                        *bool
	source, target             kadm.TopicDetail
	fromCluster, targetCluster string
	there                      bool
	keep                       bool // the partitions
	keepOffsets                bool
	note                       replayed
	mu                         sync.Mutex // guards marks
	marks                      map[int32]*mark
}

// replayed is the saved position of a replay. Its JSON names must not change, because a newer klamm can continue the replay.
type replayed struct {
	Version   int             `json:"version"`
	Topic     string          `json:"topic"`
	TopicID   string          `json:"topic_id"`
	To        string          `json:"to"`
	ToCluster string          `json:"to_cluster"`
	Next      map[int32]int64 `json:"next"` // by partition: the first offset that is not copied
	Ends      map[int32]int64 `json:"ends"` // by partition: the end of the range
	Done      bool            `json:"done"`
}

// mark is the position in one partition.
type mark struct {
	next    int64 // all records before it are written
	pending []int64
	written map[int64]bool // of pending
}

// run copies.
func (r *replaying) run(c *cobra.Command) error {
	ctx, other := c.Context(), r.App
	if err := r.begin(c, []string{r.from}); err != nil {
		return err
	}
	defer r.cl.Close()
	if r.toBrokers != "" || r.toProfile != "" {
		other = r.Other(r.toBrokers, r.toProfile)
	}
	to, err := other.Client(ctx, c, records.FixedPartitioner())
	if err != nil {
		return err
	}
	defer to.Close()
	if err := r.look(ctx, r.cl, to); err != nil {
		return err
	}
	if r.match != nil {
		r.o.Filter = r.match.Match
	}
	if r.keepOffsets {
		return r.replayKept(ctx, other, to)
	}
	over, err := r.goOn()
	if err != nil || over {
		return err
	}
	r.plan()
	if r.there {
		r.checkTimestamps(ctx, to)
	}
	if *r.dry {
		return nil
	}
	if err := r.create(ctx, other, to); err != nil {
		return err
	}
	if !r.there {
		r.checkTimestamps(ctx, to)
	}
	return r.copy(ctx, other, to)
}

// checkTimestamps warns if the target topic replaces them. Whoever may not read its settings can still write to it.
func (r *replaying) checkTimestamps(ctx context.Context, to *client.Client) {
	if _, actual, _ := describeConfigs(ctx, to, r.to); actual[keyTimestampType] == "LogAppendTime" {
		warnOfWindow(r.App, r.to, actual) // a topic with a window has that type
		warnOfAppendTime(r.App, r.to)
	}
}

// look looks up both topics and their clusters.
func (r *replaying) look(ctx context.Context, from, to *client.Client) error {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout())
	defer cancel()
	m, err := from.Admin.Metadata(ctx, r.from)
	if err != nil {
		return failure.Wrap(err, "could not look up topic %s", r.from)
	}
	r.source, r.fromCluster = m.Topics[r.from], m.Cluster
	if m, err = to.Admin.Metadata(ctx, r.to); err != nil {
		return failure.Wrap(err, "could not look up topic %s", r.to)
	}
	r.target, r.targetCluster = m.Topics[r.to], m.Cluster
	switch err := r.target.Err; {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
	case err != nil:
		return failure.Wrap(err, "could not write to topic %s", r.to)
	default:
		r.there = true
	}
	r.keep = !r.there || len(r.target.Partitions) == len(r.source.Partitions)
	return nil
}

// plan prints what will be copied.
func (r *replaying) plan() {
	what := app.Verb(*r.dry, "copying", "would copy")
	n := records.Total(r.spans)
	s := fmt.Sprintf("%s up to %s from %s to %s", what, humanize.Count(n, "record"), r.from, r.to)
	if r.fromCluster != r.targetCluster {
		s += " in cluster " + r.targetCluster
	}
	if !r.there {
		s += ", which does not exist yet"
	}
	if r.keep {
		s += fmt.Sprintf(", with the same %s", humanize.Count(len(r.source.Partitions), "partition"))
	} else {
		s += fmt.Sprintf(", by key, because it has %s instead of %d", humanize.Count(len(r.target.Partitions), "partition"), len(r.source.Partitions))
	}
	if r.fromCluster == r.targetCluster && r.to == r.from {
		s += "; the topic will have them twice"
	}
	r.Say("%s", s)
}

// create creates the target topic with the same number of partitions.
func (r *replaying) create(ctx context.Context, a *app.App, cl *client.Client) error {
	if r.there {
		return nil
	}

	_, original, err := describeConfigs(ctx, r.cl, r.from)
	if err != nil {
		r.Say("warning: topic %s gets the default retention, because that of %s could not be read: %v",
			r.to, r.from, err)
	}

	i := importing{app: a, cl: cl, topic: r.to, size: int32(len(r.source.Partitions))}
	if err := i.createCopy(ctx, original); err != nil {
		return err
	}
	r.target = i.detail
	return nil
}

// goOn continues at the saved position of an earlier run. over reports whether that run copied everything.
func (r *replaying) goOn() (over bool, err error) {
	r.marks = map[int32]*mark{}
	defer func() {
		for _, s := range r.spans {
			r.marks[s.Partition] = &mark{next: s.Start, written: map[int64]bool{}}
		}
	}()
	if r.state == "" {
		return false, nil
	}
	noted, err := readNote(r.state, &r.note)
	if err != nil {
		return false, err
	}
	if !noted {
		r.note = replayed{Version: 1, Topic: r.from, TopicID: r.source.ID.String(), To: r.to, ToCluster: r.targetCluster, Next: map[int32]int64{}, Ends: map[int32]int64{}}
		for _, s := range r.spans {
			r.note.Ends[s.Partition] = s.End
		}
		return false, nil
	}
	if n := r.note; n.Version != 1 || n.Topic != r.from || n.TopicID != r.source.ID.String() || n.To != r.to || n.ToCluster != r.targetCluster {
		return false, &failure.Error{
			Code: failure.CodeExists, What: "cannot continue the replay in " + r.state,
			Why: fmt.Sprintf("it was from topic %s (%s) to %s in cluster %s", n.Topic, n.TopicID, n.To, n.ToCluster), Try: "another --state, or remove that file to start again",
		}
	}
	if r.note.Done {
		r.Say("this replay is already complete; nothing to do")
		return true, nil
	}
	if r.note.Next == nil {
		r.note.Next = map[int32]int64{}
	}
	for i := range r.spans {
		s := &r.spans[i]
		end, ok := r.note.Ends[s.Partition]
		if !ok {
			s.Start = s.End // the partition is newer than the replay
			continue
		}
		s.End = min(max(end, s.First), s.Next)
		if next := r.note.Next[s.Partition]; next > 0 {
			r.continues(s, next, end)
		}
		s.Start = min(max(s.Start, r.note.Next[s.Partition]), s.End)
	}
	r.Say("continuing at the position in %s", r.state)
	return false, nil
}

// copy copies the records.
func (r *replaying) copy(ctx context.Context, other *app.App, to *client.Client) error {
	began := time.Now()
	// The progress line counts records that are read, so the writer has none.
	w := records.NewWriter(ctx, to, nil, other.Say)
	w.FitBatchesTo(ctx, r.to)
	var note <-chan time.Time
	if r.state != "" {
		t := time.NewTicker(time.Second)
		defer t.Stop()
		note = t.C
		if err := r.save(false); err != nil {
			return err
		}
	}
	n := int64(0)
	var out kgo.Record
	err := r.scan.run(ctx, func(rec *kgo.Record) error {
		if err := w.Err(); err != nil {
			return records.ErrStop
		}
		if !recordcmd.Pace(ctx, began, n, r.perSec) {
			return ctx.Err()
		}
		n++
		out = kgo.Record{
			Topic: r.to, Partition: rec.Partition, Timestamp: rec.Timestamp,
			Key: rec.Key, Value: rec.Value, Headers: rec.Headers,
		}
		if !r.keep {
			out.Partition = -1
		}
		if r.state == "" { // only a saved position needs the marks
			w.Write(&out, nil)
			return nil
		}

		partition, offset := rec.Partition, rec.Offset
		r.sent(partition, offset)
		w.Write(&out, func(int32, int64) { r.wrote(partition, offset) })
		select {
		case <-note:
			return r.save(false)
		default:
			return nil
		}
	})
	w.Flush()
	w.Close()
	if f := w.Failure(r.to); f != nil {
		err = f
	}
	if r.state != "" {
		if serr := r.save(err == nil); err == nil {
			err = serr
		}
	}
	records, bytes := w.Written()
	if err != nil {
		f := failure.Wrap(err, "stopped after copying %s", humanize.Count(records, "record"))
		f.Why = cmp.Or(f.Why, failure.From(err).What)
		if r.state != "" {
			f.Try = "the same command, which continues there"
			if r.Skips.Needed() {
				f.Try = "the same command with --skip-unreadable, which continues there"
			}
		}
		return f
	}
	return r.report(records, bytes, began)
}

// report says what a complete run has copied, and returns the failure for what it has skipped.
func (r *replaying) report(records, bytes int64, began time.Time) error {
	if r.match != nil {
		recordcmd.SayFailures(r.App, r.match)
	}
	r.Say("copied to %s: %s", r.to, app.Summary(records, bytes, "", time.Since(began)))
	return r.incomplete()
}

// sent marks a record as sent.
func (r *replaying) sent(partition int32, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.marks[partition]
	m.pending = append(m.pending, offset)
}

// wrote marks a record as written.
func (r *replaying) wrote(partition int32, offset int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.marks[partition]
	if offset == m.pending[0] { // as usual
		m.next = offset + 1
		m.pending = m.pending[1:]
	} else {
		m.written[offset] = true
	}

	for len(m.pending) > 0 && m.written[m.pending[0]] {
		delete(m.written, m.pending[0])
		m.next = m.pending[0] + 1
		m.pending = m.pending[1:]
	}
}

// save saves the position.
func (r *replaying) save(done bool) error {
	r.mu.Lock()
	for p, m := range r.marks {
		r.note.Next[p] = m.next
	}
	r.mu.Unlock()
	r.note.Done = done
	return writeNote(r.state, r.note)
}
