package bulk

import (
	"cmp"
	"context"
	"errors"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/failure"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/records"
)

// scan reads a range with a progress line.
type scan struct {
	*app.App
	label  string
	prints bool // prints records while it reads
	// partial leaves out partitions without a leader, and names them in offline. A replay must not do that, because it
	// cannot be resumed.
	partial bool
	offline records.Offline

	flag, text string // the flag of the range, and its value
	recordcmd.Selection

	topics      []string
	cl          *client.Client
	spans       []records.Span
	o           records.ReadOptions
	read, bytes int64    // set by run
	missed      []string // what was deleted since an earlier run
}

// newScan adds the flags for a range to a command. flag is the name of the flag for the range itself, and label is the
// label of the progress line.
func newScan(a *app.App, c *cobra.Command, label, flag, usage string) *scan {
	s := &scan{App: a, label: label, flag: flag}
	c.Flags().StringVarP(&s.text, flag, map[string]string{"offset": "o"}[flag], "start:end", usage)
	s.Selection.Flags(c)
	return s
}

// begin connects and resolves the range in each partition of topics. The caller must close the client.
func (s *scan) begin(c *cobra.Command, topics []string) error {
	span, err := records.ParseRange(s.text, s.Time())
	if err != nil {
		return app.Usage(c, "--%s %s: %s", s.flag, s.text, err)
	}
	if s.o.Committed, err = s.Committed(c); err != nil {
		return err
	}
	s.o.NoSecrets = !s.ShowSecrets
	if span.To == nil { // ignore records that arrive later
		span.To = records.Whole().To
	}
	if s.cl, err = s.Client(c.Context(), c); err != nil {
		return err
	}
	s.topics = topics
	if s.partial {
		s.spans, s.offline, err = records.ResolveOnline(c.Context(), s.cl, topics, s.Partitions, span, s.o.Committed)
	} else {
		s.spans, err = records.Resolve(c.Context(), s.cl, topics, s.Partitions, span, s.o.Committed)
	}
	if err != nil {
		s.cl.Close()
	}
	return err
}

// noteHeld says once what open transactions hold back, for a command that may not read all of its spans.
func (s *scan) noteHeld() {
	records.NoteHeld(s.spans, s.Say)
	for i := range s.spans {
		s.spans[i].Held = 0
	}
}

// continues says that an earlier run has read a span's partition up to next, and was to stop at end.
func (s *scan) continues(span *records.Span, next, end int64) {
	span.Pinned = true

	if start := min(span.First, end); next < start {
		gap := records.DeletedError{Topic: span.Topic, Partition: span.Partition, First: next, Last: start - 1}
		s.missed = append(s.missed, gap.Error())
	}
}

// missedFailure returns the failure for the records that were deleted between two runs, or nil.
func (s *scan) missedFailure() error {
	if len(s.missed) == 0 {
		return nil
	}

	return &failure.Error{
		Code: failure.CodePartly,
		What: "the copy lacks records",
		Why:  humanize.Some(s.missed, 3, "and more"),
		Try:  "if retention deleted them, let the topic keep records for longer",
	}
}

// incomplete returns the failure for the records that were left out, or nil. Call it after run.
func (s *scan) incomplete() error {
	return cmp.Or(s.offline.Failure(), s.missedFailure(), s.Skips.Failure())
}

// run reads the spans. An interrupt is a failure, because the result is incomplete.
func (s *scan) run(ctx context.Context, each func(*kgo.Record) error) error {
	bar := s.Progress(s.label, records.Total(s.spans))
	if s.prints && s.Pretty() {
		bar.Hide()
	}
	s.o.Progress, s.o.Note, s.o.Skips = bar.Add, s.Say, &s.Skips
	err := records.Read(ctx, s.cl, s.spans, s.o, each)
	s.read, s.bytes, _ = bar.Done()
	var f *failure.Error
	if err == nil || errors.As(err, &f) || app.ClosedPipe(err) {
		return err
	}
	return failure.Wrap(err, "stopped after %s", humanize.Count(s.read, "record"))
}
