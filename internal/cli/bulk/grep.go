// Package bulk holds the subcommands of klamm topic that process many records: grep, sample, count, export, import and
// replay.
package bulk

import (
	"cmp"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/cli/recordcmd"
	"github.com/klamm/klamm/internal/client/match"
)

// Commands returns the subcommands of klamm topic that this package has.
func Commands(a *app.App) []*cobra.Command {
	return []*cobra.Command{grep(a), sample(a), count(a), export(a), importCommand(a), replay(a)}
}

// placed is the default format of commands that pick records: partition, offset, key and value.
const placed = `%p@%o\t%k\t%v\n`

// grep returns klamm topic grep.
func grep(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "grep TOPIC [PATTERN]", Short: "Search records for text, a regular expression or a CEL expression",
		Example: `  klamm topic grep orders 777
  klamm topic grep orders -e '^(GET|PUT) ' --in value -o @-1h:now
  klamm topic grep orders --cel 'json.total > 100.0 && headers["source"] == "shop"'
  klamm topic grep orders --decode --cel 'json.customer == "ada"'
  klamm topic grep orders error -i -n 10 -f json
  klamm topic grep orders error -c`,
		Long: "Search the keys, values and headers of a topic. Like grep, the command exits with 0 if it finds a\nrecord and with 1 if it finds none.\n\n" +
			recordcmd.CELHelp + "\n\n" + recordcmd.RangeHelp + "\n\n" + recordcmd.FormHelp,
	}
	f := c.Flags()
	s := newScan(a, c, "searched", "offset", "range to search")
	s.partial = true
	count := f.BoolP("count", "c", false, "print only the number of matching records")
	limit := f.Int64P("num", "n", 0, "stop after this many matching records")
	raw := f.Bool("raw", false, "print the stored bytes of the records, also if the search decodes them")
	var m match.Pattern
	addPatternFlags(&m, c)
	flags, decoding := recordcmd.NewFormFlags(c, placed), recordcmd.NewDecoding(a, c)
	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.Args = func(c *cobra.Command, args []string) error {
		if m.CEL != "" {
			return app.Exactly("TOPIC")(c, args)
		}
		return app.Exactly("TOPIC", "PATTERN")(c, args)
	}
	c.RunE = func(c *cobra.Command, args []string) error {
		if m.CEL == "" {
			m.Text = args[1]
		}
		w, err := m.Compile()
		if err != nil {
			return app.Misuse(c, err)
		}
		form, err := flags.Form(c, a.Pretty())
		if err != nil {
			return err
		}
		if *limit < 0 {
			return app.Usage(c, "-n %d: must be 1 or more", *limit)
		}
		if err := s.begin(c, args[:1]); err != nil {
			return err
		}
		defer s.cl.Close()
		sink := recordcmd.NewSink(a, form)
		if err := decoding.Start(c.Context(), c, sink); err != nil {
			return err
		}
		if *raw {
			decoding.KeepBytes()
		}
		print := sink.Print
		if *count {
			print = func(*kgo.Record) error { sink.Records++; return decoding.Err() }
		}
		began := time.Now()
		s.prints, s.o.Filter, s.o.Limit, s.o.Idle = !*count, decoding.Filter(w), *limit, sink.Flush
		err = s.run(c.Context(), print)
		if ferr := sink.Flush(); err == nil {
			err = ferr
		}
		switch {
		case app.ClosedPipe(err):
			return nil
		case err != nil:
			return err
		}
		if *count {
			fmt.Fprintln(a.Out, sink.Records)
		}
		recordcmd.SayFailures(a, w)
		decoding.SayEncoded()
		if *limit > 0 && sink.Records >= *limit {
			a.Say("found %d, and stopped there", sink.Records) // records that were fetched but not searched do not count
		} else {
			a.Say("found %d in %s", sink.Records, app.Summary(s.read, s.bytes, "", time.Since(began)))
		}
		if err := cmp.Or(s.incomplete(), decoding.Failure()); err != nil || sink.Records > 0 {
			return err
		}
		return app.Said(app.ExitFailed)
	}
	return c
}

// addPatternFlags adds the flags to a command.
func addPatternFlags(m *match.Pattern, c *cobra.Command) {
	f := c.Flags()
	f.BoolVarP(&m.Regex, "regex", "e", false, "treat PATTERN as a regular expression")
	f.BoolVarP(&m.IgnoreCase, "ignore-case", "i", false, "ignore case")
	f.BoolVar(&m.Invert, "invert", false, "select records that do not match")
	f.StringVar(&m.CEL, "cel", "", "search with a CEL expression instead of PATTERN")
	f.StringSliceVar(&m.In, "in", nil, "search only in key, value or headers")
	_ = c.RegisterFlagCompletionFunc("in", app.CompleteValues(match.Places()...))
}
