package bulk

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// maxSample is the maximum number of records, because each needs its own request.
const maxSample = 10_000

// sample returns klamm topic sample.
func sample(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "sample TOPIC", Short: "Show a random sample of records", Args: app.Exactly("TOPIC"),
		Example: `  klamm topic sample orders -n 5
  klamm topic sample orders -n 20 -o @-1h:now -f json
  klamm topic sample orders --seed 7             # the same records every time`,
		Long: "Show a random sample of records from all partitions and the whole range. The command is fast even\nfor large topics, because it reads only these records.\n\n" + recordcmd.RangeHelp + "\n\n" + recordcmd.FormHelp,
	}
	f := c.Flags()
	s := newScan(a, c, "read", "offset", "range to choose from")
	s.partial = true
	n := f.IntP("num", "n", 10, "number of records")
	seed := f.Uint64("seed", 0, "random seed; the same seed gives the same records while the topic does not change")
	flags, decoding := recordcmd.NewFormFlags(c, placed), recordcmd.NewDecoding(a, c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error {
		form, err := flags.Form(c, a.Pretty())
		if err != nil {
			return err
		}
		if *n < 1 || *n > maxSample {
			return app.Usage(c, "-n %d: must be from 1 to %d", *n, maxSample)
		}
		if err := s.begin(c, args); err != nil {
			return err
		}
		defer s.cl.Close()
		s.noteHeld()

		if !f.Changed("seed") {
			*seed = rand.Uint64()
		}
		total := records.Total(s.spans)
		got, err := s.pick(c.Context(), min(int64(*n), total), rand.New(rand.NewPCG(*seed, 0)))
		if err != nil {
			return err
		}
		sink := recordcmd.NewSink(a, form)
		if err := decoding.Start(c.Context(), c, sink); err != nil {
			return err
		}
		for _, r := range got {
			if err = sink.Print(r); err != nil {
				break
			}
		}
		if err := cmp.Or(err, sink.Flush()); err != nil && !app.ClosedPipe(err) {
			return err
		}
		a.Say("%d of up to %s", len(got), humanize.Count(total, "record"))
		return cmp.Or(s.incomplete(), decoding.Failure())
	}
	return c
}

// pick reads n random records, and returns them in order. If an offset has no record, it takes the next one.
func (s *scan) pick(ctx context.Context, n int64, random *rand.Rand) ([]*kgo.Record, error) {
	total := records.Total(s.spans)
	var places []records.Span
	for i := range n { // one in each n-th part of the range
		lo, hi := part(total, n, i), part(total, n, i+1)
		at := lo + random.Int64N(max(hi-lo, 1))
		for _, span := range s.spans {
			if at < span.Len() {
				span.Start, span.Most = span.Start+at, 1
				places = append(places, span)
				break
			}
			at -= span.Len()
		}
	}
	s.spans, s.o.PartitionBytes = places, 1
	s.o.SkipDeleted = true
	var got []*kgo.Record
	err := s.run(ctx, func(r *kgo.Record) error { got = append(got, r); return nil })
	slices.SortFunc(got, func(x, y *kgo.Record) int {
		return cmp.Or(cmp.Compare(x.Partition, y.Partition), cmp.Compare(x.Offset, y.Offset))
	})
	return got, err
}

// part returns the start of the i-th of n equal parts of total.
func part(total, n, i int64) int64 {
	return total/n*i + total%n*i/n
}
