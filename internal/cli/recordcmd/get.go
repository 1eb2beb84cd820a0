package recordcmd

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/klamm/klamm/internal/cli/app"
	"github.com/klamm/klamm/internal/client"
	"github.com/klamm/klamm/internal/client/humanize"
	"github.com/klamm/klamm/internal/client/keys"
	"github.com/klamm/klamm/internal/client/subjects"
)

// Get returns klamm topic get.
func Get(a *app.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get NAME KEY...", Short: "Print the current value of some keys", Args: app.AtLeast("NAME", "KEY"),
		Long: `Print the last committed record of each key, as klamm consume does. A key that is missing or
deleted prints nothing, and the exit code is 8. A key in several partitions prints a record for each.

A key with a schema is given as JSON. With --key, such as hex or int64, keys are given as they are
printed. Klamm answers from an index; on Apache Kafka, the command scans the topic backwards.

` + FormHelp,
		Example: `  klamm topic get customers c-17
  klamm topic get customers c-17 c-18 -f '%k %v\n'
  klamm topic get shop.orders '{"id": 1001}' --decode
  klamm topic get counts 42 --key int64 -f json`,
	}

	g := getting{app: a, form: NewFormFlags(c, `%v\n`), decoding: NewDecoding(a, c)}
	f := c.Flags()
	f.Int32SliceVarP(&g.partitions, "partitions", "p", nil, "only these partitions, such as 0,1")
	f.Lookup("partitions").DefValue = ""
	f.StringVar(&g.keys.Subject, "key-schema", "", "the subject with the schemas of the keys (default: NAME-key)")
	f.StringVar(&g.keys.Message, "key-message", "", "the Protobuf message of the keys (default: the first)")
	f.BoolVar(&g.showSecrets, "show-secrets", false, "also print Connect's configuration, with its passwords")
	_ = c.RegisterFlagCompletionFunc("key-schema", a.CompleteSubjects())

	c.ValidArgsFunction = app.CompleteOnce(a.CompleteTopics())
	c.RunE = func(c *cobra.Command, args []string) error { return g.run(c, args[0], args[1:]) }
	return c
}

// getting is one run of klamm topic get.
type getting struct {
	app         *app.App
	form        *FormFlags
	decoding    *Decoding
	keys        keys.EncoderOptions
	partitions  []int32
	showSecrets bool
}

func (g *getting) run(c *cobra.Command, topic string, texts []string) error {
	a := g.app
	form, err := g.form.Form(c, a.Pretty())
	if err != nil {
		return err
	}

	if c.Flags().Changed("key") {
		g.keys.Format = g.form.key
	}
	if g.keys.Format != "" && g.keys.Subject+g.keys.Message != "" {
		return app.Usage(c, "--key cannot be combined with --key-schema or --key-message")
	}
	g.keys.Registry = func() (*subjects.Registry, error) { return a.Registry(c) }

	ctx, cancel := a.Limit(c.Context())
	defer cancel()

	sink := NewSink(a, form)
	if err := g.decoding.Start(ctx, c, sink); err != nil {
		return err
	}
	g.decoding.hintAtSchemas(sink)

	results, err := g.find(ctx, c, topic, texts)
	if err != nil {
		return app.Misuse(c, err)
	}

	var missing error
	for _, result := range results {
		live := result.Live()
		if len(live) == 0 {
			missing = app.Said(app.ExitNoValue)
		}
		if note := g.note(result, len(results) > 1); note != "" {
			err = cmp.Or(err, sink.Flush()) // so that the message has its place among the records
			a.Say("%s", note)
		}

		for _, r := range live {
			err = cmp.Or(err, sink.Print(r))
		}
	}

	if err = cmp.Or(err, sink.Flush()); app.ClosedPipe(err) {
		return nil
	}
	return cmp.Or(err, g.decoding.Failure(), missing)
}

func (g *getting) find(ctx context.Context, c *cobra.Command, topic string, texts []string) ([]keys.Result, error) {
	cl, err := g.app.Client(ctx, c)
	if err != nil {
		return nil, err
	}
	defer cl.Close()

	asked, err := keys.Parse(ctx, cl, topic, texts, g.keys)
	if err != nil {
		return nil, err
	}

	progress := g.app.Progress("", 0)
	defer progress.Done()

	o := keys.Options{Partitions: g.partitions, NoSecrets: !g.showSecrets, Progress: SearchProgress(progress)}
	o.Note = func(format string, args ...any) {
		progress.Done()
		g.app.Say(format, args...)
	}
	return keys.Last(ctx, cl, topic, asked, o)
}

// note returns what the output does not show about a key, or "". A script that asks for one key has the exit code.
func (g *getting) note(result keys.Result, isOneOfMany bool) string {
	key := strconv.Quote(result.Key.Text)
	isQuiet := !isOneOfMany && !g.app.Talking()

	switch {
	case len(result.Records) > 1:
		places := client.Map(result.Records, func(r *kgo.Record) string {
			if r.Value == nil {
				return fmt.Sprintf("%d (deleted)", r.Partition)
			}
			return fmt.Sprint(r.Partition)
		})
		return fmt.Sprintf("key %s is in partitions %s, which have no order; the newest timestamp comes last",
			key, humanize.List(places))
	case isQuiet:
		return ""
	case len(result.Records) == 0:
		return fmt.Sprintf("key %s not found", key)
	case result.Records[0].Value == nil:
		return fmt.Sprintf("key %s is deleted", key)
	}
	return ""
}

// SearchProgress returns a keys.Options.Progress that draws a bar.
func SearchProgress(p *app.Progress) func(searched, total int64) {
	const width = 20

	return func(searched, total int64) {
		part := min(float64(searched)/float64(max(total, 1)), 1)
		bar := strings.Repeat("#", int(part*width)) + strings.Repeat(".", width-int(part*width))
		p.Show(fmt.Sprintf("searching [%s] %3.0f%% of %s", bar, 100*part, humanize.Count(total, "offset")))
	}
}
