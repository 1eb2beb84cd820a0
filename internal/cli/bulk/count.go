package bulk

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/acls"
	"github.com/klamm/klamm/internal/client/erasures"
	"github.com/klamm/klamm/internal/client/records"
	"github.com/klamm/klamm/internal/client/settings"
)

// tally is a row of count.
type tally struct {
	Topic     string  `json:"topic"`
	Partition *int32  `json:"partition,omitempty"` // --by partition
	Hour      string  `json:"hour,omitempty"`      // --by hour: its start
	Key       *string `json:"key,omitempty"`       // --by key; missing for records without a key
	KeyBase64 string  `json:"key_base64,omitempty"`
	Records   int64   `json:"records"`
	// AtMost means that Records is the number of offsets, which may have fewer records.
	AtMost bool `json:"at_most"`
	// Bytes is the size of keys and values, if the records were read.
	Bytes *int64 `json:"bytes,omitempty"`
}

// group returns what the row counts, for people.
func (t tally) group() string {
	switch {
	case t.Partition != nil:
		return fmt.Sprint(*t.Partition)
	case t.Hour != "":
		return t.Hour
	case t.Key != nil:
		return *t.Key
	case t.KeyBase64 != "":
		return "base64:" + t.KeyBase64
	}
	return "-"
}

// count returns klamm topic count.
func count(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "count TOPIC...", Short: "Count the records of topics", Args: app.AtLeast("TOPIC"),
		Example: `  klamm topic count orders
  klamm topic count orders --exact
  klamm topic count orders --by hour --range @-1d:now
  klamm topic count orders --by key -n 10        # the 10 keys with the most records`,
		Long: "Count the committed records of topics. If compaction, transactions or erasures may have left gaps\n" +
			"between their offsets, the command reads them. Above 10 million offsets it gives an upper bound\n" +
			"instead, unless you add --exact, --by key or --by hour.\n\n" + recordcmd.RangeHelp,
	}
	form := app.OutputFlag(c)
	f := c.Flags()
	exact := f.Bool("exact", false, "read and count the records")
	by := f.String("by", "topic", "count by topic, partition, hour or key")
	top := f.IntP("num", "n", 0, "show only the rows with the most records")
	s := newScan(a, c, "counted", "range", "range to count")
	s.partial = true
	_ = c.RegisterFlagCompletionFunc("by", app.CompleteValues("topic", "partition", "hour", "key"))
	c.ValidArgsFunction = a.CompleteTopics()
	c.RunE = func(c *cobra.Command, topics []string) error {
		if !slices.Contains([]string{"topic", "partition", "hour", "key"}, *by) {
			return app.Usage(c, "--by %s: must be topic, partition, hour or key", *by)
		}
		if err := s.begin(c, topics); err != nil {
			return err
		}
		defer s.cl.Close()
		s.noteHeld()

		s.o.NoSecrets = false // it shows no values
		count := s.quickly
		if *exact || *by == "hour" || *by == "key" {
			count = s.ofRecords
		}
		rows, err := count(c.Context(), *by)
		if err != nil {
			return err
		}
		if *top > 0 {
			slices.SortStableFunc(rows, func(x, y tally) int { return cmp.Compare(y.Records, x.Records) })
			rows = rows[:min(*top, len(rows))]
		}
		if mayBeHigh(rows) {
			a.Say("the counts may be too high, because compaction, transactions and erasures leave gaps; " +
				"--exact reads the records")
		}
		if err := app.PrintList(a, form, tallies(rows, *by)); err != nil {
			return err
		}
		return s.incomplete()
	}
	return c
}

// tallies returns the list of rows to print.
func tallies(rows []tally, by string) app.List[tally] {
	l := app.List[tally]{
		Items:   rows,
		ID:      func(t tally) string { return fmt.Sprint(t.Records) },
		Columns: []app.Column[tally]{{Name: "topic"}},
	}
	if by != "topic" {
		l.Columns = append(l.Columns, app.Column[tally]{Name: by, Text: tally.group})
	}
	l.Columns = append(l.Columns, app.Column[tally]{Name: "records"})
	if len(rows) > 0 && rows[0].Bytes != nil {
		l.Columns = append(l.Columns, app.Column[tally]{Name: "bytes"})
	}
	return l
}

func mayBeHigh(rows []tally) bool {
	return slices.ContainsFunc(rows, func(t tally) bool { return t.AtMost })
}

// quickly counts offsets. Where that may be wrong, it reads the records, unless they are too many or the user may not.
func (s *scan) quickly(ctx context.Context, by string) ([]tally, error) {
	const mostRead = 10_000_000

	rows, err := s.ofOffsets(ctx, by)
	if err != nil || !mayBeHigh(rows) || records.Total(s.spans) > mostRead {
		return rows, err
	}
	if _, err := records.Readable(client.WithRightsCheck(ctx, acls.RightsCheck(s.cl)), s.spans); err != nil {
		return rows, nil
	}

	rows, err = s.ofRecords(ctx, by)
	for i := range rows {
		rows[i].Bytes = nil // the columns do not depend on how it has counted
	}
	return rows, err
}

// ofOffsets counts offsets.
func (s *scan) ofOffsets(ctx context.Context, by string) ([]tally, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout())
	defer cancel()
	// Offsets can lack a record in compacted topics, and in all topics if transactions are used or records can be erased.
	found, err := s.cl.Admin.ListTopicsWithInternal(ctx, "__transaction_state")
	allHaveGaps := err != nil || found["__transaction_state"].Err == nil || erasures.LeavesGaps(ctx, s.cl)
	configs := settings.Describe(ctx, s.cl, settings.Query{Kind: kmsg.ConfigResourceTypeTopic, Names: s.topics, Keys: []string{"cleanup.policy"}})
	var rows []tally
	for _, span := range s.spans {
		if len(rows) == 0 || by == "partition" || rows[len(rows)-1].Topic != span.Topic {
			rows = append(rows, tally{Topic: span.Topic})
		}
		t := &rows[len(rows)-1]
		if by == "partition" {
			t.Partition = &span.Partition
		}
		t.Records += span.Len()
		t.AtMost = t.Records > 0 && (allHaveGaps || configs[span.Topic].Value("cleanup.policy") != "delete")
	}
	return rows, nil
}

// ofRecords reads and counts the records.
func (s *scan) ofRecords(ctx context.Context, by string) ([]tally, error) {
	numbers := map[string]uint32{} // their positions on the command line
	for i, t := range s.topics {
		numbers[t] = uint32(i)
	}

	// An id is the topic's number, and then what the row counts. Rows are sorted by these bytes.
	rows := map[string]*tally{}
	var id []byte
	add := func(r *kgo.Record, n int64) {
		id = binary.BigEndian.AppendUint32(id[:0], numbers[r.Topic])
		switch {
		case by == "partition":
			id = binary.BigEndian.AppendUint32(id, uint32(r.Partition))
		case by == "hour":
			id = binary.BigEndian.AppendUint64(id, uint64(r.Timestamp.Unix()/3600)^1<<63) // negative ones first
		case by == "key" && r.Key != nil:
			id = append(append(id, 0), r.Key...)
		}

		t := rows[string(id)]
		if t == nil {
			t = newTally(r, by)
			rows[string(id)] = t
		}
		t.Records += n
		*t.Bytes += int64(len(r.Key) + len(r.Value))
	}
	for _, span := range s.spans { // empty ones get a row too
		if by == "topic" || by == "partition" {
			add(&kgo.Record{Topic: span.Topic, Partition: span.Partition}, 0)
		}
	}

	err := s.run(ctx, func(r *kgo.Record) error { add(r, 1); return nil })
	return client.Map(slices.Sorted(maps.Keys(rows)), func(id string) tally { return *rows[id] }), err
}

// newTally returns the empty row in which a record counts.
func newTally(r *kgo.Record, by string) *tally {
	t := &tally{Topic: r.Topic, Bytes: new(int64)}
	switch by {
	case "partition":
		t.Partition = new(r.Partition)
	case "hour":
		t.Hour = r.Timestamp.UTC().Format("2006-01-02T15:00Z")
	case "key":
		t.Key, t.KeyBase64 = records.TextOrBase64(r.Key)
	}
	return t
}
